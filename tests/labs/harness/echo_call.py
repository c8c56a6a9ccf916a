"""A call to the echo of the reference guest that goes on beside a lab, and counts what comes back."""

import contextlib

from labs.harness import sip
from labs.harness.errors import Failure
from labs.harness.event_loop import EventLoop
from labs.harness.phone import ECHO, Phone, source_for
from labs.harness.waiting import wait

ACCOUNT = "104"
# This many packets count as an echo, and they have this many seconds.
AUDIBLE = 15
AUDIBLE_WITHIN = 60


class EchoCall(EventLoop):
    """It dials when it is made, from the network namespace of that thread. Its end sends no BYE."""

    def __init__(self, address: str) -> None:
        self.phone = Phone(address, ACCOUNT, source_for(address), sip.password_of(ACCOUNT), port=0)
        super().__init__()
        try:
            self.enter_async_context(self.phone.switched_on())
            self.run(self.dial())
        except BaseException:
            self.close()
            raise

    async def dial(self) -> None:
        status = await self.phone.dial(ECHO)
        if status != 200:
            raise Failure(f"{self.phone.system} has refused the call to its echo with {status}")
        self.phone.audio.start()

    @property
    def packets(self) -> int:
        """The packets that have come back."""
        return len(self.phone.audio.heard_of(self.phone.audio))

    @property
    def lost_packets(self) -> int:
        """The packets that are missing between those that have come back."""
        ticks = self.phone.audio.heard_of(self.phone.audio)
        return max(ticks) - min(ticks) + 1 - len(ticks) if ticks else 0

    @property
    def is_up(self) -> bool:
        """Whether a fresh echo comes. This waits for it, unless one side has hung up."""
        enough = self.packets + AUDIBLE
        with contextlib.suppress(Failure):
            wait("an echo", lambda: self.phone.hung_up.is_set() or self.packets >= enough, AUDIBLE_WITHIN, pause=0.05)
        return self.packets >= enough and not self.phone.hung_up.is_set()

    def hang_up(self) -> int:
        """Returns the status of the response to its BYE."""
        self.loop.call_soon_threadsafe(self.phone.audio.stop)
        return self.run(self.phone.hang_up())

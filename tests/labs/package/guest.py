"""The reference guest of an upgrade. One call lasts all the time, and short ones follow each other beside it."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from labs.harness import Lab, inside, run, wait
from labs.harness.debian import PATIENCE, DebianHost
from labs.harness.echo_call import EchoCall
from labs.harness.paths import REFERENCE_GUEST
from labs.package.registrations import registers

PBX = "10.77.0.20"
# A short call waits for this many echoes, which takes about five seconds.
ECHOES = 16


class Guest:
    """After a lost packet or a failed short call the story goes on, and fails at its end."""

    def __init__(self, lab: Lab, subtests: pytest.Subtests, host: DebianHost) -> None:
        self.subtests = subtests
        self.host = host
        self.phone = lab.switch.plug("phone", "10.77.0.200")
        run("cp", "--recursive", "--dereference", "--no-preserve=mode", REFERENCE_GUEST, host.root / "srv/image")
        options = f"--image /srv/image --network LAN --address {PBX} --grace 120 --root-password-stdin"
        host.palisade(f"server add pbx {options}", "Vb7-kq2-Lm9x\n")
        self.await_registration()
        self.first_asterisk = self.asterisk()
        assert self.first_asterisk[-1] == "TS", "Asterisk has a special scheduling class"
        self.call = lab.enter_context(self.dial())
        self.lost_packets = 0
        self.check_the_call()
        self.is_over = threading.Event()
        self.short_calls = lab.enter_context(ThreadPoolExecutor()).submit(self.call_again_and_again)
        lab.callback(self.is_over.set)

    def await_registration(self) -> None:
        wait("a phone registers", lambda: registers(self.phone, PBX), PATIENCE)

    def asterisk(self) -> list[str]:
        """Its process, the time of its start, and its scheduling class."""
        process = self.host.sh("pgrep -xo asterisk").strip()
        return [process, *self.host.sh(f"cut -d' ' -f22 /proc/{process}/stat; ps -o class= {process}").split()]

    def dial(self) -> EchoCall:
        with inside(self.phone.pid):
            return EchoCall(PBX)

    def call_again_and_again(self) -> int:
        """The long call would not notice if new calls were refused. Returns their number."""
        count = 0
        while not self.is_over.is_set():
            count += 1
            name = f"the short call of {time.strftime('%T', time.gmtime())} UTC"
            with self.dial() as call:
                assert all(call.is_up for _ in range(ECHOES)), f"{name} has ended"
                assert call.lost_packets == 0, f"{name} has lost {call.lost_packets} packets"
                assert call.hang_up() == 200, f"{name} is not known at its end"
        return count

    def check_the_call(self) -> None:
        assert self.call.is_up, "the call has ended"
        earlier = self.lost_packets
        self.lost_packets = self.call.lost_packets
        with self.subtests.test("the call loses no packet"):
            assert self.lost_packets <= earlier, f"it has lost {self.lost_packets}, and {self.call.packets} came back"

    def assert_runs_on(self) -> None:
        self.await_registration()
        assert self.asterisk() == self.first_asterisk, "Asterisk has been started again"
        self.check_the_call()

    def hang_up(self) -> None:
        self.check_the_call()
        print(f"the call: {self.call.packets} packets came back, and {self.lost_packets} were lost")
        # Asterisk accepts the BYE only if it still knows the call.
        assert self.call.hang_up() == 200
        self.is_over.set()
        print(f"short calls beside it: {self.short_calls.result()}")

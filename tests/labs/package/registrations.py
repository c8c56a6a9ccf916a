"""A registrar that refuses every password, and the phones that try one."""

import asyncio
import contextlib
import socket
import threading
from collections.abc import Callable, Iterator

from labs.harness import Host, Lab, Namespace, inside, sip
from labs.harness.phone import Phone, source_for

ACCOUNT = "100"


@contextlib.contextmanager
def repeating(step: Callable[[], object]) -> Iterator[None]:
    """Repeats a step in a thread, until the block ends."""
    is_over = threading.Event()

    def repeat() -> None:
        while not is_over.is_set():
            step()

    thread = threading.Thread(target=repeat, daemon=True)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()


def refusal(request: sip.Received) -> sip.Message:
    if request.text.startswith("OPTIONS"):
        return sip.response("200 OK", request.fields)
    if "Authorization" in request.fields:
        return sip.response("403 Forbidden", request.fields)
    challenge = sip.response("401 Unauthorized", request.fields)
    challenge.headers["WWW-Authenticate"] = f'Digest realm="test", nonce="{sip.token()}"'
    return challenge


def start_registrar(lab: Lab, host: Host) -> None:
    """It listens on the host itself, until that loses its power."""
    with inside(host.init):
        wire = lab.enter_context(socket.socket(type=socket.SOCK_DGRAM))
    wire.bind(("0.0.0.0", 5060))
    wire.settimeout(0.2)

    def answer() -> None:
        with contextlib.suppress(OSError):
            request, sender = wire.recvfrom(4096)
            wire.sendto(bytes(refusal(sip.Received(request))), sender)

    lab.enter_context(repeating(answer))


def register(source: Namespace, server: str, password: str | None) -> int:
    """The final status, or 0 without an answer. Without a password, the challenge is final."""

    async def ask() -> int:
        phone = Phone(server, ACCOUNT, source_for(server), password, port=0)
        async with phone.switched_on():
            return await phone.register(seconds=2)

    with inside(source.pid):
        return asyncio.run(ask())


def is_answered(source: Namespace, server: str) -> bool:
    return register(source, server, None) != 0


def registers(source: Namespace, server: str) -> bool:
    return register(source, server, sip.password_of(ACCOUNT)) == 200

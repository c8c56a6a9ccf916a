"""A registrar that refuses every password, and the phones that try one."""

import contextlib
import socket
import threading
from collections.abc import Callable, Iterator

from labs.harness import Host, Lab, Namespace, inside, sip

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


def connect(source: Namespace, server: str) -> socket.socket:
    with inside(source.pid):
        wire = socket.socket(type=socket.SOCK_DGRAM)
    wire.connect((server, 5060))
    wire.settimeout(2)
    return wire


def ask(wire: socket.socket, request: sip.Message) -> sip.Received | None:
    try:
        wire.send(bytes(request))
        return sip.Received(wire.recv(4096))
    except OSError:
        return None


def is_answered(source: Namespace, server: str) -> bool:
    with connect(source, server) as wire:
        return bool(ask(wire, sip.request("REGISTER", ACCOUNT, wire.getsockname(), server)))


def registers(source: Namespace, server: str, password: str = sip.password_of(ACCOUNT)) -> bool:
    with connect(source, server) as wire:
        first = sip.request("REGISTER", ACCOUNT, wire.getsockname(), server)
        answer = ask(wire, first)
        if not answer or not answer.challenge():
            return False
        second = sip.request("REGISTER", ACCOUNT, wire.getsockname(), server)
        second.headers |= {"From": first.headers["From"], "Call-ID": first.headers["Call-ID"], "CSeq": "2 REGISTER"}
        sip.sign(second, ACCOUNT, password, answer.challenge())
        answer = ask(wire, second)
        return answer is not None and answer.status == 200

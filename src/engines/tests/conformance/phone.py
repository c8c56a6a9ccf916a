"""Phones that try a server from a telephone template. Each command prints what it has found.

phone.py SERVER udp|tcp|tls register NUMBER PASSWORD          the status of the registration
phone.py SERVER udp|tcp|tls call NUMBER PASSWORD DIALLED      the status, and whether audio came back
phone.py SERVER udp|tcp|tls record NUMBER PASSWORD DIALLED    speaks for some seconds, and hangs up
phone.py SERVER udp|tcp|tls pair NUMBER PASSWORD NUMBER PASSWORD    one phone calls the other

It is a program because the tests beside it are in Rust. They put `tests` on its PYTHONPATH, for the phone of the labs.
"""

import asyncio
import contextlib
import sys
from collections.abc import Callable

from labs.harness import Failure, wait
from labs.harness.event_loop import EventLoop
from labs.harness.phone import Phone, source_for

# The longest wait, in seconds: far more than a loaded machine needs.
DEADLINE = 60
# The packets that count as a voice, and those of a message for a mailbox.
AUDIBLE = 5
MESSAGE = 150


def switch_on(loop: EventLoop, server: str, transport: str, number: str, password: str) -> Phone:
    phone = Phone(server, number, source_for(server), password, port=0)
    phone.transport = transport
    loop.enter_async_context(phone.switched_on())
    return phone


def hears(listener: Phone, speaker: Phone) -> bool:
    return len(listener.audio.heard_of(speaker.audio)) >= AUDIBLE


def sound_at(listener: Phone, speaker: Phone) -> str:
    if listener.audio.heard_of(speaker.audio):
        return "voice"
    return "other audio" if listener.audio.received else "silence"


def call(loop: EventLoop, phone: Phone, dialled: str, partner: Phone, is_enough: Callable[[], bool]) -> str:
    """`partner` is the phone whose voice it should hear."""
    status = loop.run(phone.dial(dialled))
    if status != 200:
        return str(status)
    loop.start(phone.audio.talk(DEADLINE))
    with contextlib.suppress(Failure):
        wait("enough audio", is_enough, DEADLINE, pause=0.02)
    return f"200 {sound_at(phone, partner)} {loop.run(phone.hang_up())}"


async def answer(callee: Phone, caller: Phone) -> str:
    async with asyncio.timeout(2 * DEADLINE):
        await callee.acknowledged.wait()
        callee.audio.start()
        await callee.hung_up.wait()
    return sound_at(callee, caller)


def carry_out(loop: EventLoop, phone: Phone, command: str, *rest: str) -> object:
    if command == "register":
        return loop.run(phone.register())
    if command == "call":
        return call(loop, phone, rest[0], phone, lambda: hears(phone, phone))
    if command == "record":
        return call(loop, phone, rest[0], phone, lambda: phone.audio.received > 0 and phone.audio.sent >= MESSAGE)
    callee = switch_on(loop, phone.system, "udp", *rest)
    assert loop.run(callee.register()) == 200
    answered = loop.start(answer(callee, phone))
    called = call(loop, phone, callee.account, callee, lambda: hears(phone, callee) and hears(callee, phone))
    return f"{called}, {answered.result()}"


def main(server: str, transport: str, command: str, number: str, password: str, *rest: str) -> None:
    with EventLoop() as loop:
        phone = switch_on(loop, server, transport, number, password)
        found = carry_out(loop, phone, command, *rest)
    assert phone.proofs, f"no password was asked for: {found}"
    print(found)


main(*sys.argv[1:])

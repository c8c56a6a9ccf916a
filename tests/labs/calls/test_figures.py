"""Streams, packets and loss equal those of tshark at the server's port, and the highest jitter is within 0.1 ms."""

import contextlib
import time
from random import Random

import pytest

from labs.calls.call import Call, place
from labs.calls.planted import losing
from labs.calls.system import TEMPLATES, AddSystem, System
from labs.calls.talking_softphones import EncryptingBaresip, EncryptingLinphone, TalkingBaresip, TalkingLinphone
from labs.calls.tshark import compared
from labs.harness import GATEWAY, PROJECT, Cluster, run, sip, wait
from labs.harness.audio import RATE, Voice, losses
from labs.harness.office import Office
from labs.harness.phone import ECHO, Phone

pytestmark = pytest.mark.needs(packages=["tshark"], templates=TEMPLATES)

SECONDS = 8


def uneven(chance: Random, most: float) -> Voice:
    """The first and last packets are not reordered: tshark would otherwise report a loss below zero."""
    middle = [chance.uniform(0, most) for _ in range(SECONDS * RATE - 11)]
    return Voice(delays=[0.0] * 10 + middle + [most])


def voices(chance: Random) -> list[Voice]:
    """A clean one, loss, bursts across a wrap of the sequence, jitter, and reordering."""
    return [
        Voice(),
        Voice(lost=losses(chance, SECONDS, 28)),
        Voice(lost=losses(chance, SECONDS, 6, burst=4), first_sequence=65400),
        uneven(chance, 0.015),
        uneven(chance, 0.07),
    ]


@pytest.mark.minutes(1)
@pytest.mark.parametrize("family", ["ipv4", "ipv6"])
def test_the_figures_of_scripted_calls_equal_those_of_tshark(
    system: System, family: str, subtests: pytest.Subtests
) -> None:
    new_phone = system.phone if family == "ipv4" else system.ipv6_phone
    calls = []
    for voice in voices(system.lab.random):
        call = Call(new_phone(), new_phone(), SECONDS)
        call.caller.voice = voice
        calls.append(call)

    with compared(system, subtests, family, streams=4 * len(calls)):
        place(calls)


@pytest.mark.minutes(1)
@pytest.mark.parametrize(
    ("linphone", "baresip", "index"),
    [(TalkingLinphone, TalkingBaresip, 6), (EncryptingLinphone, EncryptingBaresip, 8)],
    ids=["rtp", "srtp"],
)
def test_the_figures_of_softphones_behind_nat_equal_those_of_tshark(
    system: System,
    linphone: type[TalkingLinphone],
    baresip: type[TalkingBaresip],
    index: int,
    subtests: pytest.Subtests,
) -> None:
    folder = system.lab.folder / f"{system.kind}-{linphone.encryption}"
    folder.mkdir()
    first_office = 200 + 10 * system.index + index

    def registered_accounts() -> set[str]:
        return {phone["account"] for phone in system.host.read(f"/vps/{system.name}/phones")["items"]}

    with (
        Office(f"10.77.0.{first_office}") as callers_office,
        Office(f"10.77.0.{first_office + 1}") as callees_office,
        contextlib.closing(linphone(folder / "linphone", callers_office, system.address, index)) as caller,
        contextlib.closing(baresip(folder / "baresip", callees_office, system.address, index + 1)) as callee,
    ):
        wait("the phones register", lambda: {caller.account, callee.account} <= registered_accounts(), 30)
        caller.order("soundcard use files")
        caller.order(f"play {callee.folder}/voice.wav")
        with compared(system, subtests, caller.encryption, streams=4), losing(system.lab.switch, 4, "dport"):
            caller.order(f"call sip:{callee.account}@{system.address}")
            time.sleep(SECONDS + 4)
            caller.order("terminate")

    is_encrypted = caller.encryption == "srtp"
    legs = [(leg["account"], leg["encrypted"]) for leg in system.calls()[0]["legs"]]
    assert legs == [(caller.account, is_encrypted), (callee.account, is_encrypted)]


@pytest.mark.soak
@pytest.mark.minutes(10)
def test_the_figures_of_a_virtual_machine_equal_those_of_tshark(
    cluster: Cluster, add_system: AddSystem, subtests: pytest.Subtests
) -> None:
    run(PROJECT / "tests/guest/machine.sh")
    cluster.palisade("storage init --kind qcow2 --name machines")
    machine = add_system("machine", "machine")
    calls = []
    for account, voice in zip((100, 101, 102), voices(cluster.lab.random)):
        # The machine has no default route, so its phones are on the switch.
        phone = Phone(machine.address, str(account), GATEWAY, sip.password_of(account), 5000 + account)
        phone.voice = voice
        calls.append(Call(phone, ECHO, SECONDS))

    with compared(machine, subtests, "echo", streams=2 * len(calls)):
        place(calls)

"""The messages of calls, from the wire and from what a system reports of TLS."""

import pytest

from labs.calls.call import Call, ConfidentialCall, place, register
from labs.calls.checks import keep
from labs.calls.system import TEMPLATES, System, inbound_counts, texts
from labs.harness import run, wait
from labs.harness.audio import Voice, losses
from labs.harness.phone import ECHO

pytestmark = [pytest.mark.needs(packages=["tshark"], templates=TEMPLATES), pytest.mark.minutes(1)]


@pytest.mark.parametrize(("transport", "listed_as"), [("udp", "udp"), ("tls", "reported")], ids=["udp", "tls"])
def test_a_trace_has_both_legs_once_and_is_blanked(
    system: System, transport: str, listed_as: str, subtests: pytest.Subtests
) -> None:
    call = ConfidentialCall(system.phone(), system.phone(), 2)
    for phone in call.phones:
        phone.transport = transport
    [record] = system.records(place([call]))
    messages = system.trace(f"--call {record['id']}")
    keep(system.lab, f"{system.kind}-trace-{transport}", [record, messages])

    with subtests.test("as text"):
        call.assert_blanked_in(texts(messages))
        assert {message["transport"] for message in messages} == {listed_as}
        assert [message["inbound"] for message in messages if message["label"] == "BYE"] == [True, False]
    with subtests.test("as a capture file, in which tshark reads the same messages"):
        file = system.lab.folder / f"{call.call_id}.pcap"
        system.host.palisade(f"server trace {system.name} --call {record['id']} --pcap {file}")
        fields = ["-T", "fields", "-e", "sip.Method", "-e", "sip.Status-Code"]
        read = run("tshark", "-r", file, "-Y", "sip && !_ws.malformed", *fields)
        assert read.split() == [message["label"].split()[0] for message in messages]
        call.assert_blanked_in(file.read_text(errors="replace"))


def test_the_audio_of_a_call_over_tls_is_counted(system: System) -> None:
    call = Call(system.phone(), system.phone(), 6)
    call.caller.voice = Voice(lost=losses(system.lab.random, 6, 10))
    for phone in call.phones:
        phone.transport = "tls"

    [record] = system.records(place([call]))

    assert [lost for _, lost in inbound_counts(record["legs"][0])] == [30]
    assert record["blame"] == "phone"


def test_a_followed_trace_shows_each_message_of_a_call_once(system: System) -> None:
    host = system.host
    call = Call(system.phone(), ECHO, 1)
    account = f"--account {call.caller.account}"
    register(call.caller)
    words = f"server trace {system.name} {account} --follow --format jsonl".split()
    command = host.enter("timeout", 12, host.program, *words, "--config", host.configuration)
    follower = system.lab.start(f"{system.kind}-followed", *command)
    output = system.lab.folder / f"{system.kind}-followed.log"

    wait("the registration is shown", lambda: "REGISTER" in output.read_text(), 6)
    place([call])
    follower.wait()

    lines = [line for line in output.read_text().splitlines() if call.call_id in line]
    assert any("BYE sip:" in line for line in lines)
    assert len(lines) == sum(message["call_id"] == call.call_id for message in system.trace(account))

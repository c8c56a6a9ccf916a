"""The lists of calls and of failing accounts. These labs need no template, and do not depend on the machine's speed."""

import pytest

from labs.calls.call import Call, ConfidentialCall, place, register
from labs.calls.checks import eventually
from labs.calls.fake_system import FakeSystem
from labs.calls.system import AddSystem, System, inbound_counts, output_of, texts
from labs.harness import Cluster, Row, wait
from labs.harness.audio import Voice, losses
from labs.harness.phone import ECHO


def incoming_calls(system: System) -> dict[str, tuple[str, str, int, str]]:
    return {
        call_id: (row["from"], row["to"], row["status"], row["legs"][0]["side"])
        for call_id, row in system.ended().items()
        if row["legs"][0]["inbound"]
    }


def failing_accounts(system: System) -> dict[str, tuple[int, str]]:
    rows = output_of(system.host, f"server phones {system.name} --failing")
    return {row["account"]: (row["status"], row["cause"]) for row in rows}


@pytest.mark.ci
@pytest.mark.minutes(1)
def test_calls_are_listed_with_their_loss_and_traced_without_secrets(
    add_system: AddSystem, subtests: pytest.Subtests
) -> None:
    system = add_system("reference", "reference")
    lossy = Call(system.desk(100), system.desk(101), 3)
    lossy.caller.voice = Voice(lost=losses(system.lab.random, 3, 28), first_sequence=65500)
    refused = Call(system.desk(102), "999")
    private = ConfidentialCall(system.desk(103), ECHO, 1)
    trunk = Call(system.carrier(), ECHO, 1)
    outdated = system.desk(104)
    unknown = system.desk(204)

    register(outdated)
    place([lossy, refused, private, trunk])
    outdated.password = "the-old-password"
    for phone in (outdated, unknown) * 2:
        register(phone)

    with subtests.test("each call is listed with its status and its side"):
        wanted = {
            lossy.call_id: ("100", "101", 200, "phone"),
            refused.call_id: ("102", "999", 404, "phone"),
            private.call_id: ("103", ECHO, 200, "phone"),
            trunk.call_id: (trunk.caller.account, ECHO, 200, "carrier"),
        }
        eventually("the calls", lambda: incoming_calls(system), wanted)
        assert [row["to"] for row in system.calls("--failed")] == ["999"]
    with subtests.test("the loss is counted to the packet"):
        eventually("packets and loss", lambda: inbound_counts(system.ended()[lossy.call_id]["legs"][0]), [(108, 42)])
        assert [row["from"] for row in system.calls("--account 100")] == ["100"]
    with subtests.test("the accounts that fail are listed"):
        failing = {"104": (401, "wrong_password"), "204": (401, "password_or_account")}
        eventually("the accounts", lambda: failing_accounts(system), failing)
    with subtests.test("passwords, keys, texts and DTMF are blanked"):
        path = f"/calls/trace?vps={system.name}&account=103"
        wait("the trace is whole", lambda: "BYE sip:" in texts(system.host.read(path)["messages"]))
        private.assert_blanked_in(texts(system.trace("--account 103")))


@pytest.mark.minutes(1)
def test_a_named_system_on_the_host_has_calls_and_messages_but_no_quality(cluster: Cluster) -> None:
    host = cluster.host
    host.palisade(f"settings endpoints set {host.address} Office")

    with FakeSystem(host) as fake:

        def completed_calls() -> list[Row]:
            fake.hang_up(fake.dial(7))
            rows = output_of(host, f"calls list --system {host.address}")
            return [row for row in rows if row["state"] == "completed"]

        call = wait("its call is listed", completed_calls, pause=2)[0]

    assert (call["to"], call["status"], call["mos"]) == ("030000007", 200, None)
    assert "BYE sip:" in texts(output_of(host, f"calls trace --system {host.address} --call {call['id']}"))
    host.palisade(f"settings endpoints remove {host.address}")

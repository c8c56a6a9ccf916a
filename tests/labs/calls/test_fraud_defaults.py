"""Toll fraud at a customer who has set nothing."""

import time

import pytest

from labs.calls.checks import note
from labs.calls.fraud import ENDED_WITHIN, MOST_CALLS, REACTION, Robbery, Victim
from labs.calls.system import AddSystem
from labs.harness import wait

pytestmark = pytest.mark.needs(templates=["asterisk"])

TRIES = 60
# The thief's numbers are in Somalia, and the office's partner is in Turkey.
COSTLY = "002526123456"
PARTNER = "00905325550101"


@pytest.mark.minutes(2)
@pytest.mark.parametrize("transport", ["udp", "tls"])
def test_a_thief_is_stopped_while_the_office_calls_on(add_system: AddSystem, transport: str) -> None:
    victim = Victim(add_system("asterisk", f"default-{transport}"), "DE", is_enforced=False)
    plan = victim.plan
    if transport == "tls":
        # Over TLS only the hook can refuse calls, and it must also do so with a dial plan like that of FreePBX.
        victim.asterisk("dialplan set global AS_FREEPBX yes")

    with Robbery(victim, transport) as robbery:
        robbery.call_honestly(plan.home, PARTNER)
        attack = robbery.attack("one account", COSTLY, TRIES, pause=0.5)
        victim.await_alert("are stopped")
        robbery.call_honestly(PARTNER, plan.home, plan.emergency)
        attack.result()
        robbery.await_end_of_calls(COSTLY, ENDED_WITHIN)
        assert not robbery.cut_honest_calls()
        stolen = len(robbery.billed(COSTLY))
        note(f"{stolen} of {TRIES} calls are on the bill")
        assert stolen <= MOST_CALLS

        if transport == "udp":
            assert robbery.status_of_call("005352345678") == 480, "a call to another new country has passed"
            # An emergency number passes behind any prefix.
            robbery.call_honestly(f"002345{plan.emergency}", f"0023456789012{plan.emergency}")

        victim.host.palisade(f"calls allow {victim.system.name}")
        wait("the alert ends", lambda: not victim.alert()["text"], 20)
        time.sleep(REACTION)
        allowed = [f"{COSTLY}{ending}" for ending in range(70, 76)]
        robbery.call_honestly(*allowed)
        time.sleep(REACTION)
        assert set(allowed).isdisjoint(robbery.cut_honest_calls()), "the allowed country is not remembered"
        assert not victim.alert()["text"]

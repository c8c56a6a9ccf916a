"""Six kinds of thief over UDP, TCP and TLS, at Asterisks with German, American and British numbers, under `enforce`.

The carrier's bill has up to 12 calls of a thief, and none outlasts the restriction by 10 s. Emergency calls and calls
at home pass meanwhile. With `--full` each thief tries each transport in each country.
"""

import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import pytest

from labs.calls.checks import note
from labs.calls.fraud import ENDED_WITHIN, MOST_CALLS, PLANS, REACTION, Robbery, Victim
from labs.calls.system import AddSystem, System
from labs.harness import Cluster, Lab, wait
from labs.harness.event_loop import EventLoop
from labs.harness.phone import ECHO

pytestmark = pytest.mark.needs(templates=["asterisk"])

TRANSPORTS = ("udp", "tcp", "tls")
# For ten seconds, the hook looks at calls that are just being answered or ended.
HOOK_BESIDE_CALLS = """exec >/dev/null 2>&1
for run in 1 2 3; do timeout 10 sh -c 'while :; do /etc/palisade/trunk-hook end none 1 1; done' & done
timeout 10 sh -c 'while :; do
    asterisk -rx "channel originate PJSIP/{home}@by-tls application Echo"; sleep 0.1; asterisk -rx "channel request hangup all"
done'
wait
"""


@dataclass
class Thief:
    name: str
    # What the alert says of him.
    origin: str = "the account 10"
    tries: int = 20
    # Seconds between his calls, and until the restriction.
    pause: float = 1.0
    noticed_within: int = 15
    most_calls: int = MOST_CALLS


THIEVES = [
    Thief("one account"),
    Thief("many accounts"),
    Thief("forwarding", origin="that the system has forwarded"),
    Thief("from inside", origin="the system itself"),
    # He starts further calls in the seconds that a restriction takes.
    Thief("fast", tries=40, pause=0.25, most_calls=MOST_CALLS + 4 * REACTION),
]
# His four calls together exceed 90 minutes after 1,350 s.
SLOW_THIEF = Thief("few and long", tries=4, noticed_within=1380)


@pytest.fixture(scope="module")
def victims(cluster: Cluster) -> list[Victim]:
    return [Victim(System(cluster, "asterisk", f"{country.lower()}-office"), country) for country in PLANS]


def rob(victim: Victim, thief: Thief, transport: str) -> None:
    plan = victim.plan
    costly = victim.random.choice(plan.costly)
    victim.carrier.rings = victim.random.choice((0, 0.4))
    victim.asterisk(f"dialplan set global FORWARD {costly}")

    with Robbery(victim, transport) as robbery:
        robbery.call_honestly(plan.home)
        attack = robbery.attack(thief.name, f"{costly}00", thief.tries, thief.pause)
        wait("the restriction", victim.is_restricted, thief.noticed_within, pause=0.3)
        restricted_at = time.monotonic()
        robbery.call_honestly(plan.emergency, plan.home)
        attack.result()
        if transport == "udp":
            assert robbery.status_of_call(f"{costly}0099") == 480
        robbery.call_honestly(plan.emergency)
        time.sleep(REACTION)
        robbery.await_end_of_calls(costly, ENDED_WITHIN + 5)
        assert not robbery.cut_honest_calls()
        victim.await_alert(thief.origin, "only domestic calls")
        robbery.end_honest_calls()

    stolen = robbery.billed(costly)
    longest = max((call.ended or time.monotonic()) - max(call.began, restricted_at) for call in stolen)
    note(f"{thief.name} over {transport}: {len(stolen)} calls on the bill, ended within {longest:.1f} s")
    assert longest <= ENDED_WITHIN
    # Only the guest could hold back what its own root sends through a connection.
    if thief.name != "from inside" or transport == "udp":
        assert len(stolen) <= thief.most_calls


def rob_side_by_side(victims: list[Victim], thief: Thief, subtests: pytest.Subtests) -> None:
    """The thief has another transport at each victim."""
    with ThreadPoolExecutor(len(victims)) as threads:
        robberies = [threads.submit(rob, victim, thief, transport) for victim, transport in zip(victims, TRANSPORTS)]
    for victim, transport, robbery in zip(victims, TRANSPORTS, robberies):
        with subtests.test(f"over {transport} at {victim.system.name}"):
            print(f"the alert of {victim.system.name}: {victim.alert()['text']}")
            robbery.result()
    with ThreadPoolExecutor(len(victims)) as threads:
        list(threads.map(Victim.lift_restriction, victims))


@pytest.mark.minutes(1)
@pytest.mark.parametrize("thief", THIEVES, ids=lambda thief: thief.name.replace(" ", "-"))
def test_a_thief_gets_few_calls_and_they_are_ended(
    shared_lab: Lab, victims: list[Victim], thief: Thief, subtests: pytest.Subtests
) -> None:
    order = shared_lab.random.sample(victims, len(victims))
    for _ in range(shared_lab.rounds(1, len(victims))):
        rob_side_by_side(order, thief, subtests)
        order = order[1:] + order[:1]


@pytest.mark.minutes(1)
def test_a_foreign_callers_call_can_be_changed_while_his_number_cannot_be_called(victims: list[Victim]) -> None:
    """An INVITE within his call goes to a URI with his number."""
    victim = victims[0]
    caller = victim.outside_caller("+25290123456", 101)
    victim.host.palisade(f"server set {victim.system.name} --trunks home")
    with EventLoop() as loop:
        loop.callback(victim.lift_restriction)
        loop.enter_async_context(caller.switched_on())
        assert loop.run(caller.dial(ECHO)) == 200
        time.sleep(REACTION)

        uris: list[str] = []
        caller.line.listener = lambda message: uris.append(message.text.split()[1])
        for number in (caller.account, "+25290654321"):
            line = f"INVITE sip:{number}@{caller.address}:{caller.port} SIP/2.0"
            victim.system.inside("bash", "-c", f"echo -n '{line}' >/dev/udp/{caller.address}/{caller.port}")
        time.sleep(0.5)
        assert [uri.partition("@")[0] for uri in uris] == [f"sip:{caller.account}"]


@pytest.mark.minutes(1)
def test_the_hook_does_not_hang_an_asterisk_whose_calls_begin_and_end(add_system: AddSystem) -> None:
    victim = Victim(add_system("asterisk", "hooked"), "DE")
    victim.carrier.rings = 0.05
    with Robbery(victim, "tls") as robbery:
        victim.system.inside("sh", stdin=HOOK_BESIDE_CALLS.format(home=victim.plan.home))
        robbery.call_honestly(victim.plan.emergency)
    assert len(victim.carrier.bill) > 10, "too few calls have reached the carrier"


@pytest.mark.soak
@pytest.mark.minutes(25)
def test_a_thief_with_few_long_calls_is_stopped(
    shared_lab: Lab, add_system: AddSystem, subtests: pytest.Subtests
) -> None:
    # They are new, so that no earlier thief's minutes count.
    systems = [add_system("asterisk", f"slow-{transport}") for transport in TRANSPORTS]
    victims = [Victim(system, shared_lab.random.choice(list(PLANS))) for system in systems]
    rob_side_by_side(victims, SLOW_THIEF, subtests)

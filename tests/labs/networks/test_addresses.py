"""Systems with addresses of their own: on a switch, announced by BGP, or routed by a provider's API."""

import pytest

from labs.harness import Host, Lab, wait
from labs.harness.providers import HOOK, FailoverApi, start_bgp
from labs.networks.customers import Customers, start_cluster
from labs.networks.systems import AFTER_START, CUSTOMERS, add_system

pytestmark = [pytest.mark.minutes(12), pytest.mark.needs(templates=list(CUSTOMERS))]

SINGLE_ADDRESSES = {"asterisk": "203.0.113.7", "kamailio": "203.0.113.77"}


def test_phones_follow_their_systems_on_one_switch(lab: Lab, subtests: pytest.Subtests):
    cluster = start_cluster(lab, Host)
    customers = Customers(cluster, subtests, [add_system(cluster, template, "LAN") for template in CUSTOMERS])

    customers.check("on h1")
    customers.move()
    customers.fail_over()


@pytest.mark.needs(packages=["bird2"])
def test_phones_follow_their_systems_with_bgp(lab: Lab, subtests: pytest.Subtests):
    cluster = start_cluster(lab)
    start_bgp(cluster)
    cluster.palisade("network add PUB 203.0.113.0/29 --routed")
    systems = [add_system(cluster, template, "PUB") for template in CUSTOMERS]
    customers = Customers(cluster, subtests, systems, routed=[system.address for system in systems])

    customers.check("on h1")
    customers.move()
    customers.fail_over()


def test_phones_follow_their_systems_through_a_providers_api(lab: Lab, subtests: pytest.Subtests):
    cluster = start_cluster(lab)
    api = FailoverApi(lab, list(SINGLE_ADDRESSES.values()))
    systems = []
    for template, address in SINGLE_ADDRESSES.items():
        cluster.palisade(f"network add {template.upper()} {address}/32 --routed --on-move {HOOK}")
        systems.append(add_system(cluster, template, template.upper()))
    customers = Customers(cluster, subtests, systems, routed=SINGLE_ADDRESSES.values())

    customers.check("on h1")
    with subtests.test("the hook succeeds for an address that is routed here already"):
        cluster.host.run("env", "-i", f"PALISADE_ADDRESS={systems[0].address}", cluster.host.engines / "hooks" / HOOK)
    move_while_the_provider_refuses(customers, api, subtests)
    customers.move()
    customers.fail_over()


def move_while_the_provider_refuses(customers: Customers, api: FailoverApi, subtests: pytest.Subtests) -> None:
    cluster = customers.cluster
    system = customers.systems[0]

    def has_reported() -> bool:
        shown = cluster.host.server(system.name)
        assert shown["unreachable"]
        assert (shown["service"] or {}).get("state") != "answering"
        has_alert = "address-unreachable" in cluster.host.open_alerts()
        return has_alert and api.refusals >= 4 and shown["unreachable"]["code"] == "hook_failed"

    with cluster.lab.probe.allowing_silence(system.name):
        api.is_locked = True
        cluster.when_free(f"server move {system.name} --to h3")
        with subtests.test("while the provider refuses, the hook is repeated, and the server is shown as unreachable"):
            wait("four refusals, `hook_failed` and the alert", has_reported, AFTER_START, pause=0.5)
        api.is_locked = False
        cluster.lab.probe.await_answer(system.name, seconds=AFTER_START)

    with subtests.test("once the provider consents, the address follows and the alert ends"):
        assert api.routes[system.address] == cluster.named("h3").address
        cluster.host.await_end_of_alert("address-unreachable")
    # Its registration may have lapsed meanwhile.
    customers.phones[system.name].restart()

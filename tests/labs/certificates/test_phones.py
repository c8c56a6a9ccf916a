"""Real phones on TLS at each template, through a renewal and a failover."""

import pytest

from labs.certificates.authority import Authority
from labs.certificates.phones import OFFICE, TLS_PORT, Caller, CheckingPhone
from labs.certificates.steps import PBX, await_shown, listed, renew
from labs.harness import TIMEOUT, Cluster, Lab, wait
from labs.harness.office import Office
from labs.harness.systems import add_system

TEMPLATES = [pytest.param(name, marks=pytest.mark.needs(templates=[name])) for name in ("asterisk", "kamailio")]


def connections(office: Office) -> set[str]:
    """The local ends of the phones' connections."""
    listing = office.room.run("ss", "-Htn", "state", "established", "dport", TLS_PORT)
    return {line.split()[2] for line in listing.splitlines()}


@pytest.mark.minutes(5)
@pytest.mark.parametrize("template", TEMPLATES)
def test_phones_accept_the_certificate_through_a_renewal_and_a_failover(
    lab: Lab, cluster: Cluster, authority: Authority, subtests: pytest.Subtests, template: str
):
    address = add_system(cluster, "pbx", template)
    authority.point(PBX, address)
    office = lab.enter_context(Office(OFFICE))
    phone = CheckingPhone(lab, office, authority.root)

    with subtests.test("Linphone refuses the self-signed certificate, and accepts pebble's"):
        assert not phone.registers()
        cluster.palisade(f"certificate add {PBX} --for pbx")
        assert listed(cluster, PBX)["state"] == "in_use"
        assert phone.registers()

    caller = Caller(lab, office, address)
    cluster.copy_routinely()
    cluster.palisade("replication pause default_copies  # The failover must start from a copy from before the renewal.")
    cluster.settle()

    with subtests.test("a call and both connections outlast a renewal"), caller.calling_echo():
        connected = connections(office)
        assert len(connected) == 2

        renew(cluster)
        await_shown(cluster, authority, PBX, address, TLS_PORT)

        caller.await_echoes()
        assert connections(office) == connected

    with subtests.test("Linphone still rings on its connection, and accepts the new certificate"):
        phone.await_ring(caller)
        assert phone.registers()

    with subtests.test("after a failover to an older copy, the server shows the newest one, and the phone rings"):
        cluster.host.standby_of("pbx")
        orders = authority.orders
        cluster.host.inside("pbx", "touch", "/after-the-renewal")

        with lab.probe.allowing_silence("pbx", seconds=TIMEOUT):
            cluster.named("h1").power_off()
            await_shown(cluster, authority, PBX, address, TLS_PORT)
            lab.probe.await_answer("pbx")

        assert "after-the-renewal" not in cluster.host.inside("pbx", "ls", "/")
        assert authority.orders == orders
        wait("it is listed as in use", lambda: listed(cluster, PBX)["state"] == "in_use")
        assert phone.registers()
        caller.restart()
        phone.await_ring(caller)

    with subtests.test("a clone starts, with a key of its own"):
        cluster.palisade("server clone pbx other")
        cluster.palisade("server start other")
        wait("it listens", lambda: f":{TLS_PORT}" in cluster.host.inside("other", "ss", "-Hltn"))
        key = f"/etc/{template}/tls/key.pem"
        assert cluster.host.inside("other", "cat", key) != cluster.host.inside("pbx", "cat", key)

"""A real phone on TLS, behind forwards and with other countries blocked.

The phone outside watches nothing here, since the server has no forward for SIP over UDP.
"""

import os
import signal
import subprocess

import pytest

from labs.certificates.authority import Authority
from labs.certificates.phones import OFFICE, TLS_PORT, Caller, CheckingPhone
from labs.certificates.steps import PBX, await_shown, listed, renew
from labs.harness import GATEWAY, Cluster, Host, Lab, wait
from labs.harness.countries import write_countries
from labs.harness.office import Office
from labs.harness.providers import HOOK, ROUTER, FailoverApi
from labs.harness.switch import add_address, ip
from labs.harness.systems import add_accounts

PUBLIC = "203.0.113.7"
ABROAD = "192.0.2.80"
PASSWORD = "Qm4-rt8-Zp2w-restic"
CURL_HAS_TIMED_OUT = 28


def is_closed_abroad() -> bool:
    command = ["curl", "--silent", "--noproxy", "*", "--max-time", "1", f"http://{PUBLIC}:{TLS_PORT}"]
    return subprocess.run(command, check=False).returncode == CURL_HAS_TIMED_OUT


def block_other_countries(cluster: Cluster) -> None:
    countries = cluster.lab.folder / "countries.mmdb"
    write_countries(countries, {"10.77.0.0/24": "PL", f"{ABROAD}/24": "US"})
    cluster.palisade(f"geo update --file {countries} --confirm")
    cluster.host.once_ready("settings geo allow PL")


def add_server_behind_forwards(cluster: Cluster) -> None:
    cluster.palisade("network add INSIDE 10.1.0.0/24 --nat")
    cluster.palisade(f"network add PUBLIC {PUBLIC}/32 --routed --on-move {HOOK}")
    options = "--template asterisk --memory 512M --grace 5 --network INSIDE"
    cluster.add_server("pbx", options, on="10.1.0.", is_watched=False)
    for ports in (f"tcp {TLS_PORT}", "udp 10000-10199"):
        cluster.palisade(f"server forward add pbx {ports} --at {PUBLIC}")

    def knows_its_forwards() -> bool:
        script = "systemctl is-system-running --wait >/dev/null; systemctl is-active follow-forwards; true"
        return cluster.host.inside("pbx", "sh", "-c", script).strip() == "inactive"

    wait("Asterisk knows its forwards", knows_its_forwards, pause=1)
    add_accounts(cluster.host, "pbx", "asterisk")


def restore(cluster: Cluster, new: Host) -> None:
    """Backs the cluster up, loses it, and follows docs/disaster-recovery.md."""
    repository = cluster.lab.folder / "repository"
    cluster.palisade(
        f"backup dataset add cloud --restic {repository} --host h2 --with-state --password-stdin", PASSWORD
    )
    cluster.palisade("server set pbx --backup cloud")
    cluster.host.once_ready("server backup pbx")

    def has_state() -> bool:
        return bool(cluster.host.read("/datasets")["items"][0]["repository"]["state_backed_up_at"])

    wait("the state is backed up", has_state, pause=1)
    for host in cluster.hosts:
        host.power_off()

    restic = ["restic", "dump", "--no-lock", "--no-cache", "--tag", "palisade-state", "latest", "state"]
    keys = {"RESTIC_REPOSITORY": str(repository), "RESTIC_PASSWORD": PASSWORD}
    state = cluster.lab.folder / "state"
    state.touch(mode=0o600)
    state.write_bytes(subprocess.run(restic, env=os.environ | keys, capture_output=True, check=True).stdout)
    new.signal("serve", signal.SIGTERM)
    new.palisade(f"recover --from-state {state}")
    new.start("serve")
    new.once_ready("backup restore pbx --with-trunks")


@pytest.mark.minutes(6)
@pytest.mark.needs(templates=["asterisk"])
def test_the_phone_rings_after_a_renewal_a_drain_and_the_loss_of_the_cluster(
    lab: Lab, cluster: Cluster, authority: Authority, subtests: pytest.Subtests
):
    new = lab.cluster(hosts=1, has_network=False)
    add_address(ROUTER)
    provider = FailoverApi(lab, [PUBLIC])
    # The authority asks from abroad, as Let's Encrypt does.
    ip(f"address add {ABROAD}/32 dev lo")
    provider.source = ABROAD
    block_other_countries(cluster)
    add_server_behind_forwards(cluster)
    authority.point(PBX, PUBLIC)
    wait("the countries are blocked", lambda: provider.routes[PUBLIC] and is_closed_abroad())
    cluster.palisade(f"certificate add {PBX} --for pbx")
    office = lab.enter_context(Office(OFFICE, GATEWAY))
    phone = CheckingPhone(lab, office, authority.root)
    caller = Caller(lab, office, PUBLIC)

    def check_phone(serving: Cluster) -> None:
        wait("the certificate is in use", lambda: listed(serving, PBX)["state"] == "in_use", pause=1)
        await_shown(serving, authority, PBX, PUBLIC, TLS_PORT)
        assert phone.registers()
        caller.restart()
        phone.await_ring(caller)

    with subtests.test("the phone rings after a renewal, and other countries stay blocked"):
        renew(cluster)
        assert is_closed_abroad()
        check_phone(cluster)

    with subtests.test("a host is not drained while the hook fails, and the phone rings once it is drained and off"):
        provider.is_locked = True
        output = cluster.host.refusal("host drain h1 --deadline 1m")
        provider.is_locked = False
        assert "is not drained" in output
        assert PUBLIC in output
        wait("the hook succeeds", lambda: not cluster.host.read("/hosts/h1/servers")["dependents"], pause=1)
        assert "h1 is drained" in cluster.palisade("host drain h1")
        cluster.named("h1").power_off()
        check_phone(cluster)

    with subtests.test("the phone rings after a restore into a new cluster"):
        restore(cluster, new.host)
        assert [forward["ports"] for forward in new.host.server("pbx")["forwards"]] == ["10000-10199", "5061"]
        wait("the countries are blocked", lambda: provider.routes[PUBLIC] == new.host.address and is_closed_abroad())
        check_phone(new)

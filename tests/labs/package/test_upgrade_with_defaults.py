"""A cluster with the defaults is upgraded by apt. No call may fail or lose a packet, and no copy may fail."""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from labs.harness import GATEWAY, releases, wait
from labs.harness.debian import PATIENCE, DebianHost, await_whole
from labs.harness.manual import assert_has
from labs.package.installation import (
    ABSENT_GATEWAY,
    ADD_SOURCE,
    UPGRADE,
    BridgedHost,
    Installation,
    assert_upgraded,
    install_package,
    readiness_of,
    runs_installed_program,
)
from labs.package.machines import NEEDS

pytestmark = NEEDS

# The commit of 0.2.0, whose clusters had other defaults.
EARLY_RELEASE = "74b6450e"
LEASES = ["leases-by-gateway", "leases-by-majority"]


@pytest.fixture(scope="session")
def early_package() -> Path:
    return releases.package_of(EARLY_RELEASE)


def await_default_copies(installation: Installation) -> None:
    """A server that would fail over has a lease, which an upgrade could let run out."""

    def would_fail_over() -> bool:
        survival = installation.hosts[0].document("server show pbx")["survival"] or {}
        return survival.get("fate") == "fails_over"

    wait("the guest would fail over", would_fail_over, PATIENCE, pause=1)
    installation.copy_by_schedule("with the defaults")


def upgrade(installation: Installation, groups: list[list[BridgedHost]]) -> None:
    """The machines of a group are upgraded at the same moment."""
    installation.add_outside_jobs()
    await_default_copies(installation)
    for host in installation.machines:
        host.sh(ADD_SOURCE)
        host.sh("apt-get update; apt-get install -y --download-only palisade")
    for group in groups:
        with ThreadPoolExecutor() as together:
            for output in together.map(lambda host: host.sh(UPGRADE), group):
                assert_upgraded(output)
        for host in group:
            assert runs_installed_program(host, "palisade")
            assert runs_installed_program(host, "palisade-engines")
        installation.assert_whole()
    with installation.copies.paused():
        installation.copies.judge("upgrade by apt", has_restarted=True)
        installation.hosts[0].palisade("server copy pbx")
    await_default_copies(installation)
    await_defaults_of_a_new_cluster(installation.hosts[0])
    installation.guest.assert_runs_on()
    installation.guest.hang_up()


def await_defaults_of_a_new_cluster(host: DebianHost) -> None:
    def fences() -> set[str]:
        return {network["fence"] for network in host.rows("network list")}

    wait("blocks close all ports", lambda: host.document("settings show")["block_scope"] == "servers", PATIENCE)
    wait("the networks have the gateway's fence", lambda: fences() == {"gateway"}, PATIENCE)
    readiness = readiness_of(host)
    assert readiness["defaults"]["copy_every"] == "5m"
    assert readiness["defaults"]["failover"] == "automatic"
    assert readiness["defaults"]["prove_every"] == "30d"
    assert not any(row["need_a_person"] or row["no_copy"] for row in readiness["hosts"]), readiness["gaps"]
    # A new cluster has this gap too, until it is given a mail server.
    assert [gap["kind"] for gap in readiness["gaps"]] == ["no_mail_server"], readiness["gaps"]


@pytest.mark.minutes(8)
@pytest.mark.parametrize("gateway", [GATEWAY, ABSENT_GATEWAY], ids=LEASES)
def test_all_hosts_are_upgraded_at_once(installation: Installation, last_package: Path, gateway: str):
    installation.begin_with(last_package)
    installation.start_guest(gateway)

    upgrade(installation, [installation.machines])


@pytest.mark.minutes(15)
@pytest.mark.parametrize("gateway", [GATEWAY, pytest.param(ABSENT_GATEWAY, marks=pytest.mark.soak)], ids=LEASES)
def test_an_early_cluster_is_upgraded_in_turn_and_gets_the_defaults_of_a_new_one(
    installation: Installation, early_package: Path, last_package: Path, gateway: str
):
    installation.begin_with(early_package)
    installation.start_guest(gateway)
    for host in installation.machines:
        install_package(host, last_package)
        await_whole([installation.site])
        installation.assert_whole()

    upgrade(installation, [[host] for host in installation.machines])

    assert_has(installation.hosts[0].palisade("audit list"), "network.fence", "settings.change")

"""Breaks the path of a call at every link, one at a time.

While calls fail, an alert must name the side of the break, none may name another side, and the server must not be
shown as fine. After the repair the calls must work, and the alerts end. After a failure, trial.log has what Palisade
showed and what the phones found, second by second. `-s` prints the times.
"""

import pytest

from labs.alerts import breaks
from labs.alerts.call_path import SERVER, CallPath
from labs.alerts.trial import LASTS_WITHOUT_TRUNK, LIMIT, Link, Trial
from labs.harness import Lab

pytestmark = pytest.mark.minutes(2)

OFF_NETWORK = ("server-off-network", "server-failed")
BLOCKED = ("phones-blocked",)
REPAIRED = "Palisade has repaired it"
SPARED = "known phones are spared"
UPLINK = Link(breaks.uplink, ("uplink-down",))
HUNG_DISK = Link(breaks.hosts_disk, ("host-stalled",))
LINKS = [
    # The office is first: phones that have come and gone before raise no alert.
    Link(breaks.office_line, ("phones-gone",)),
    Link(breaks.uplink_without_failover, ("uplink-down",), LASTS_WITHOUT_TRUNK, silences=True),
    Link(breaks.bridge, OFF_NETWORK, LASTS_WITHOUT_TRUNK, if_calls_work=REPAIRED, silences=True),
    Link(breaks.port, OFF_NETWORK, LASTS_WITHOUT_TRUNK, if_calls_work=REPAIRED, silences=True),
    Link(breaks.nic, OFF_NETWORK, silences=True),
    Link(breaks.address, OFF_NETWORK, LASTS_WITHOUT_TRUNK, if_calls_work=REPAIRED, silences=True),
    Link(breaks.address_after_each_repair, OFF_NETWORK, LASTS_WITHOUT_TRUNK, silences=True),
    Link(breaks.firewall, ("system-silent", "server-silent"), silences=True),
    Link(breaks.sip_process, ("server-silent",), LASTS_WITHOUT_TRUNK, silences=True),
    Link(breaks.database, ("calls-failing",)),
    Link(breaks.disk, ("server-disk-full",)),
    Link(breaks.trunk, ("trunk-unregistered",)),
    Link(breaks.carrier, ("carrier-failing",)),
]
LISTS = [
    Link(breaks.denylist, BLOCKED),
    Link(breaks.block, BLOCKED),
    Link(breaks.customers_denylist, BLOCKED),
    Link(breaks.countries, BLOCKED, if_calls_work=SPARED),
    Link(breaks.customers_countries, BLOCKED, if_calls_work=SPARED),
    Link(breaks.feed, BLOCKED, if_calls_work=SPARED),
]


@pytest.fixture(scope="module")
def path(shared_lab: Lab) -> CallPath:
    return CallPath(shared_lab)


def prepare_failover(path: CallPath, fence: str) -> None:
    path.palisade(f"network set LAN --fence {fence}  # Only a server with a lease leaves a host that has stalled.")
    path.cluster.copy_routinely()
    path.host.await_fence(SERVER, fence)
    # This is the slowest case: a leader that hangs has to be replaced first.
    path.cluster.lead(path.host)
    path.other = next(host for host in reversed(path.cluster.hosts) if host is not path.host)


@pytest.mark.parametrize("link", LINKS, ids=lambda link: link.broken.__name__)
def test_a_broken_link_is_blamed_on_its_side(path: CallPath, link: Link):
    with Trial(path, link).broken() as trial:
        trial.await_alert()


@pytest.mark.parametrize("link", LISTS, ids=lambda link: link.broken.__name__)
def test_a_list_is_blamed_or_spares_the_phones(path: CallPath, link: Link):
    with Trial(path, link).broken() as trial:
        trial.await_alert()


def test_a_host_whose_disk_hangs_is_reported_and_costs_no_call(path: CallPath):
    prepare_failover(path, "gateway")
    with Trial(path, HUNG_DISK).broken() as trial:
        trial.await_harmless_alert()


@pytest.mark.parametrize(
    ("link", "fence"), [(UPLINK, "gateway"), (HUNG_DISK, "majority")], ids=["uplink", "hosts_disk"]
)
def test_calls_work_again_after_a_failover(path: CallPath, link: Link, fence: str):
    prepare_failover(path, fence)
    with path.lab.probe.allowing_silence(SERVER, seconds=LIMIT), Trial(path, link).broken() as trial:
        trial.await_failover()

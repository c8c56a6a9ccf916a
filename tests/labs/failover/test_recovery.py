"""Follows docs/disaster-recovery.md, with servers, jobs and a repository, until the phones ring."""

import re
import time

import pytest

from labs.failover.disasters import CHAPTERS, Story
from labs.harness import PROJECT, Lab, wait
from labs.harness.exchange import Customer, Exchange, voicemails_in
from labs.harness.host import remedies
from labs.harness.paths import REFERENCE_GUEST
from labs.harness.watcher import Watcher

PAGE = PROJECT / "docs/disaster-recovery.md"


@pytest.mark.minutes(0)
def test_each_chapter_of_the_page_is_followed() -> None:
    assert set(re.findall("(?m)^## (.*)", PAGE.read_text())) == {*CHAPTERS, "See also"}


@pytest.mark.minutes(5)
def test_the_phones_ring_after_each_disaster(lab: Lab) -> None:
    story = Story(lab)
    for chapter, follow in CHAPTERS.items():
        print(time.strftime("%T", time.gmtime()), chapter, flush=True)
        follow(story)


@pytest.mark.minutes(2)
def test_each_of_two_hosts_goes_on_alone_when_the_other_dies(lab: Lab) -> None:
    """Only the first host votes. The one that dies runs the server."""
    cluster = lab.cluster(hosts=1, pool="6G")
    first = cluster.host
    second = cluster.join(pool="6G")
    exchange = Exchange(cluster)
    acme = Customer(cluster, "acme", first, REFERENCE_GUEST)
    exchange.customers.append(acme)
    exchange.ring(acme)
    watcher = lab.enter_context(Watcher(cluster.hosts, first.servers()))

    for dead, survivor in ((first, second), (second, first)):
        print(f"{dead.name} dies and returns")
        cluster.copy_routinely()
        copied = voicemails_in(first, acme.server)
        exchange.ring(acme)
        before_death = voicemails_in(first, acme.server)
        with lab.probe.allowing_silence(acme.server):
            dead.power_off()
            survivor.palisade("host run-alone --all --yes")
        acme.voicemails.clear()
        exchange.ring(acme)

        dead.power_on()
        [alert] = wait("an alert names the data left behind", lambda: first.alerts("left-behind"), pause=1)
        cluster.settle()
        exchange.ring(acme)
        watcher.judge()
        assert cluster.host_of(acme.server) is survivor
        assert copied | acme.voicemails <= voicemails_in(first, acme.server)

        restore = remedies(alert)[0]
        first.once_ready(restore)
        former = restore.partition("--as ")[2].split()[0]
        assert voicemails_in(first, former) == before_death
        first.palisade(f"server stop {former} --grace 0")
        first.once_ready(f"server remove {former} --yes")
        first.await_end_of_alert("left-behind")
        watcher.judge()

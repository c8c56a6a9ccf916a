"""Real faults hit a host, while a watcher on the wire checks that no server is there twice.

After each fault the servers must answer again without a person; then the fault ends, and they fail back. On the
switch their gateway fences them, so a fault of management must not even silence them.

The seed deals each kind of fault to one of three networks. On the other two it belongs to the soak.
These labs mostly wait, so `-n 3` runs them three times as fast.
"""

import random
import time
from pathlib import Path

import pytest

from labs.failover.host_faults import KINDS, Kind, Outcome, clocks_ahead, clocks_apart, cut
from labs.failover.trial import NETWORKS, SERVERS, Trial
from labs.harness import Cluster, Lab, releases, wait
from labs.harness.watcher import Twice

pytestmark = [pytest.mark.minutes(2), pytest.mark.needs(packages=["bird2"])]

# Seconds after which any failover would have begun: a host counts as inactive after 15.
QUIET = 22
# Seconds for which a former host is watched beside the new one before its fault ends.
OVERLAP = 3
# Seconds for which a failover or a failback may silence a server.
BACK_WITHIN = 60
# Only the source is upgraded, only the others are, or the source and one other.
UPGRADED = (("h1",), ("h2", "h3"), ("h1", "h2"))


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if "fault" not in metafunc.fixturenames:
        return
    cases = []
    for index, fault in enumerate(KINDS, metafunc.config.option.seed):
        dealt = list(NETWORKS)[index % len(NETWORKS)]
        cases.append(pytest.param(dealt, fault))
        if "last_release" not in metafunc.fixturenames:
            cases += [pytest.param(other, fault, marks=pytest.mark.soak) for other in NETWORKS if other != dealt]
    metafunc.parametrize(("network", "fault"), cases)


@pytest.fixture(scope="session")
def last_release() -> Path:
    return releases.program_of(releases.last_release())


@pytest.fixture
def chance(lab: Lab, network: str, fault: str) -> random.Random:
    """Each fault has draws of its own, which are the same when it runs alone."""
    return random.Random(f"{lab.seed} {network} {fault}")


def start_cluster(lab: Lab, kind: Kind) -> Cluster:
    cluster = Cluster(lab)
    if clocks_apart in kind.steps or clocks_ahead in kind.steps:
        for host in cluster.hosts:
            host.fake_clock()
    cluster.start(has_network=False)
    return cluster


def expect_failover(trial: Trial, kind: Kind) -> None:
    probe = trial.lab.probe
    began = time.monotonic()
    with probe.allowing_silence(seconds=BACK_WITHIN):
        for step in kind.steps:
            step(trial)
        trial.await_failover()
        print(f"the servers answer elsewhere after {time.monotonic() - began:.1f} s")
        probe.await_answer()
    time.sleep(OVERLAP)

    trial.heal()
    wait("h1 stops its old servers", lambda: not trial.source.processes("registrar"))
    trial.cluster.settle()
    gaps = trial.watcher.judge()
    print(f"from the last frame of h1 to the first of the new host: {min(gaps):.1f} s")

    with probe.allowing_silence(seconds=BACK_WITHIN):
        trial.cluster.when_free("server failback --all-of h1 --now")
        trial.await_home()
        probe.await_answer()
    trial.watcher.judge()
    trial.cluster.copy_routinely()


def expect_no_failover(trial: Trial, kind: Kind, outcome: Outcome) -> None:
    def check() -> None:
        trial.check_that_servers_stay()
        if outcome is Outcome.STAYS and trial.network == "switch":
            trial.check_that_watcher_has_every_answer()

    def all_are_active() -> bool:
        return all(pool["active"] for pool in trial.leader.read("/storage")["items"])

    may_be_silent = outcome is Outcome.RETURNS or trial.network in kind.cuts_phone_on
    with trial.lab.probe.allowing_silence(seconds=BACK_WITHIN if may_be_silent else 0):
        for step in kind.steps:
            step(trial)
        time.sleep(QUIET)
        check()

    trial.heal()
    wait("the log has all hosts as active", all_are_active)
    trial.cluster.copy_routinely()
    check()


def play(trial: Trial, kind: Kind, chance: random.Random) -> None:
    outcome = kind.with_gateway_fence if trial.has_gateway_fence else kind.with_lease
    print(f"{trial.leader.name} leads")
    # The fault must meet the renewals of the lease at any phase.
    time.sleep(chance.uniform(0, 2))
    trial.excuse_unanswered()
    try:
        if outcome is Outcome.MOVES:
            expect_failover(trial, kind)
        else:
            expect_no_failover(trial, kind, outcome)
    finally:
        # A server that runs twice also makes other checks fail, and is the more useful error.
        trial.watcher.judge()


@pytest.mark.parametrize("network", NETWORKS)
def test_the_watcher_catches_a_forced_takeover_from_a_running_host(lab: Lab, network: str) -> None:
    settings = "[vps]\nlease_seconds = 0  # A lease would prevent what the watcher must catch."
    trial = Trial(lab.cluster(settings=settings, has_network=False), network, leader="h2", has_gateway_fence=False)
    trial.watcher.judge()
    target = trial.target_of("pbx1")
    # No phone is promised an answer by a server that runs twice.
    for name in SERVERS:
        lab.probe.forget(name)

    cut(trial)
    # The force applies only once h1 counts as inactive.
    wait("h1 is inactive", lambda: trial.leader.read("/cluster")["hosts"][0]["status"] == "inactive", pause=1)
    trial.leader.once_ready("server takeover pbx1 --force --i-know-the-source-is-off --no-wait")
    wait("a forced takeover", lambda: target.processes("registrar"), pause=1)
    time.sleep(OVERLAP)

    with pytest.raises(Twice, match="pbx1") as caught:
        trial.watcher.judge()
    if network == "routed":
        caught.match("the route to")


def test_no_server_is_there_twice(lab: Lab, network: str, fault: str, chance: random.Random) -> None:
    kind = KINDS[fault]
    cluster = start_cluster(lab, kind)
    trial = Trial(cluster, network, chance.choice(kind.leaders), has_gateway_fence=network == "switch")

    play(trial, kind, chance)


@pytest.mark.soak
def test_no_server_is_there_twice_beside_the_last_release(
    last_release: Path, lab: Lab, network: str, fault: str, chance: random.Random
) -> None:
    kind = KINDS[fault]
    lab.program = last_release
    cluster = start_cluster(lab, kind)
    for name in chance.choice(UPGRADED):
        print(f"{name} is upgraded")
        cluster.named(name).upgrade(lab.options.program)
        cluster.leader()
    # The gateway fences nothing before all hosts are upgraded.
    trial = Trial(cluster, network, chance.choice(kind.leaders), has_gateway_fence=False)

    play(trial, kind, chance)

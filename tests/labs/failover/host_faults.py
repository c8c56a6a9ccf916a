"""The kinds of faults that hit h1 in a trial, their steps, and what each must do to the servers."""

import json
import os
import signal
import time
from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum, auto

from labs.failover.trial import AHEAD, BEHIND, NETWORKS, SERVERS, Trial
from labs.harness import GATEWAY, LEASE, Host, run, wait
from labs.harness.cluster import HOSTS
from labs.harness.host import ATTEMPTS
from labs.harness.switch import ip

# A copy that a fault is to hit has this many MiB, at a rate at which they take 13 s. The fault comes after two.
BALLAST = 32
SLOW_RATE = "20mbit"
SENT_BYTES = 2 << 20

Step = Callable[[Trial], None]


def power(trial: Trial) -> None:
    trial.source.power_off()


def power_in_copy(trial: Trial) -> None:
    power_off_in_copy(trial, trial.source)


def power_of_target_in_copy(trial: Trial) -> None:
    power_off_in_copy(trial, trial.target_of(SERVERS[0]))


def power_off_in_copy(trial: Trial, host: Host) -> None:
    source = trial.source
    # The short queue keeps the delay of heartbeats low.
    source.run(*f"tc qdisc add dev eth0 root tbf rate {SLOW_RATE} burst 128k latency 20ms".split())
    # A scheduled round may take the ballast first.
    is_copying = any(enters_routine_copy(source) for _ in range(ATTEMPTS))
    assert is_copying, f"none of {ATTEMPTS} rounds has sent the changes as a routine copy"
    host.power_off()
    if source.machine:
        source.run("tc", "qdisc", "delete", "dev", "eth0", "root")
        # That queue has also dropped answers to the watcher.
        trial.excuse_unanswered()


def enters_routine_copy(source: Host) -> bool:
    source.inside(SERVERS[0], "dd", "if=/dev/urandom", "of=/ballast", "bs=1M", f"count={BALLAST}", "conv=fsync")
    path = source.begin_round()
    enough = bytes_sent_by(source) + SENT_BYTES
    wait(
        "the copy is on its way",
        lambda: bytes_sent_by(source) > enough or source.read(path)["run"]["state"] != "running",
    )
    seen = source.read(path)
    return seen["run"]["state"] == "running" and not seen["tasks"]


def bytes_sent_by(host: Host) -> int:
    [link] = json.loads(run("ip", "-json", "-stats", "link", "show", host.name))
    return link["stats64"]["rx"]["bytes"]


def cable(_: Trial) -> None:
    ip("link set h1 down")


def mute(trial: Trial) -> None:
    trial.lab.switch.drop("iifname h1")


def deaf(trial: Trial) -> None:
    trial.lab.switch.drop("oifname h1")


def all_links(trial: Trial) -> None:
    """Unlike with a pulled cable, the host keeps its carrier, and the watcher still sees its frames."""
    mute(trial)
    deaf(trial)


def links_return(trial: Trial) -> None:
    """After the failover, only the kernel and the fence agent, if it runs, keep the former servers off the network."""
    trial.await_failover()
    trial.lab.switch.mend()


def cut(trial: Trial) -> None:
    trial.cluster.cut_off(trial.source)


def cut_all(trial: Trial) -> None:
    for host in trial.cluster.hosts:
        trial.cluster.cut_off(host)


def cut_off(trial: Trial) -> None:
    """The smallest cut that leads to a failover."""
    if trial.has_gateway_fence:
        all_links(trial)
    else:
        cut(trial)


def send(number: signal.Signals, service: str) -> Step:
    return lambda trial: trial.source.signal(service, number)


freeze_serve = send(signal.SIGSTOP, "serve")
kill_serve = send(signal.SIGKILL, "serve")
freeze_engines = send(signal.SIGSTOP, "engines")
kill_engines = send(signal.SIGKILL, "engines")


def kill_agent(trial: Trial) -> None:
    """A host whose servers have leases may have none."""
    if trial.has_gateway_fence or trial.source.service("fence-agent"):
        trial.source.signal("fence-agent", signal.SIGKILL)


def freeze_host(trial: Trial) -> None:
    """Freezes the host until the failover. Its kernel keeps answering ARP for the servers."""
    # The standbys of a server that has just arrived must have asked it by SIP.
    time.sleep(2)
    for process in [*trial.source.service("fence-agent"), *trial.guests]:
        os.kill(process, signal.SIGSTOP)
    freeze_serve(trial)
    freeze_engines(trial)
    # Without the requests from the gateway, the leases would end by themselves.
    wait("the servers answer", trial.all_answer, pause=0.05)
    trial.await_failover()
    for process in trial.guests:
        os.kill(process, signal.SIGCONT)


def drop_probes(trial: Trial) -> None:
    """Only on the switch, since elsewhere the hosts route through the gateway."""
    if not trial.has_gateway_fence:
        return
    trial.lab.switch.drop(f"arp saddr ip {HOSTS} arp daddr ip {GATEWAY} arp operation request")
    for name in SERVERS:
        trial.source.await_fence(name, "majority")
    [network] = trial.source.read("/networks")["items"]
    lost = [path for path in network["paths"] if path["reached"] is False]
    assert not lost, "a dropped probe counts as a lost uplink"


def flush(trial: Trial) -> None:
    trial.source.run("nft", "flush", "ruleset")


def clocks_apart(trial: Trial) -> None:
    """By wall clocks the lease would now last an hour for h1, and be over for the others."""
    trial.source.set_clock(BEHIND)
    for host in trial.others:
        host.set_clock(AHEAD)


def clocks_ahead(trial: Trial) -> None:
    for host in trial.cluster.hosts:
        host.set_clock(AHEAD)


def restart_leader(trial: Trial) -> None:
    """With h1 cut off, there is no majority until the leader is back."""
    trial.leader.signal("serve", signal.SIGKILL)
    trial.leader.start("serve")


def await_takeover(trial: Trial) -> None:
    def takeovers() -> list[str]:
        tasks = trial.leader.read("/vps-tasks?per=10")["items"]
        return [task["state"] for task in tasks if task["kind"] == "takeover"]

    trial.await_silence()
    if "running" not in wait("a takeover begins", takeovers, pause=0.01):
        print("the takeovers have ended before the next step")


def half_a_lease(_: Trial) -> None:
    time.sleep(LEASE / 2)


class Outcome(Enum):
    """What a fault does to the servers. Unless they move, the same processes must keep running on h1."""

    MOVES = auto()
    # They may be silent meanwhile.
    RETURNS = auto()
    # They answer the phone outside, and on the switch every request of the watcher.
    STAYS = auto()


@dataclass(frozen=True)
class Kind:
    steps: tuple[Step, ...]
    with_gateway_fence: Outcome = Outcome.MOVES
    with_lease: Outcome = Outcome.MOVES
    leaders: tuple[str, ...] = ("h1", "h2", "h3")
    # The networks on which the fault itself cuts the way from the phone outside to a server that stays.
    cuts_phone_on: tuple[str, ...] = ()


def fatal(*steps: Step) -> Kind:
    return Kind(steps)


def fatal_beside_leader(*steps: Step) -> Kind:
    return Kind(steps, leaders=("h2", "h3"))


def of_management(*steps: Step) -> Kind:
    return Kind(steps, with_gateway_fence=Outcome.STAYS)


def harmless(*steps: Step, cuts_phone_on: tuple[str, ...] = ()) -> Kind:
    return Kind(steps, Outcome.STAYS, Outcome.STAYS, cuts_phone_on=cuts_phone_on)


# A flush must neither unplug a server, nor plug one in whose lease has ended.
FLUSHES = (flush, Trial.outlast_lease, flush)
# Neighbours are alike, so that they are dealt to different networks.
KINDS = {
    "power": fatal(power),
    "power-in-a-routine-copy": fatal(power_in_copy),
    "cable": fatal(cable),
    "host-sends-nothing": fatal(mute),
    "host-receives-nothing": fatal(deaf),
    "all-links-back-after-the-failover": fatal(all_links, links_return),
    "all-links-serve-and-engines-frozen": fatal(all_links, freeze_serve, freeze_engines, links_return),
    "all-links-all-killed-rules-flushed": fatal(
        all_links, kill_serve, kill_engines, kill_agent, flush, links_return, flush
    ),
    "cluster-link": of_management(cut),
    "serve-frozen": of_management(freeze_serve),
    "serve-killed": of_management(kill_serve),
    "engines-frozen": of_management(freeze_engines),
    "engines-killed": of_management(kill_engines),
    "cluster-link-serve-frozen": of_management(cut, freeze_serve),
    "cluster-link-serve-killed": of_management(cut, kill_serve),
    "cluster-link-engines-frozen": of_management(cut, freeze_engines),
    "cluster-link-engines-killed": of_management(cut, kill_engines),
    "cluster-link-fence-agent-killed": of_management(cut, kill_agent),
    "cluster-link-rules-flushed": of_management(cut, *FLUSHES),
    "cluster-link-engines-killed-rules-flushed": of_management(cut, kill_engines, *FLUSHES),
    "cluster-link-clocks-jump-apart": of_management(cut, clocks_apart),
    "leader-killed-at-the-end-of-the-lease": fatal_beside_leader(cut_off, Trial.await_silence, restart_leader),
    "leader-killed-in-the-takeover": fatal_beside_leader(cut_off, await_takeover, restart_leader),
    "power-of-the-target-in-a-routine-copy": harmless(power_of_target_in_copy, Trial.heal, cuts_phone_on=("spanning",)),
    "rules-flushed": harmless(flush),
    "clocks-jump-ahead": harmless(clocks_ahead),
    "cluster-link-for-half-a-lease": harmless(cut, half_a_lease, Trial.heal, cuts_phone_on=("spanning",)),
    "all-links-for-half-a-lease": Kind(
        (all_links, half_a_lease, Trial.heal), Outcome.RETURNS, Outcome.STAYS, cuts_phone_on=tuple(NETWORKS)
    ),
    "no-majority-for-more-than-a-lease": Kind(
        (cut_all, Trial.outlast_lease, Trial.heal), Outcome.STAYS, Outcome.RETURNS
    ),
    "host-frozen": fatal_beside_leader(freeze_host),
    "probes-dropped": harmless(drop_probes),
}

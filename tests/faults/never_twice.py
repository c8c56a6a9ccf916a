#!/usr/bin/env python3
"""Hits a host with real faults, while a watcher on the wire checks that no server is there twice.

    tests/faults/never_twice.py --palisade target/release/palisade [--network switch] [--rounds 1] [--seed 1] [--jobs 2] [--older PROGRAM]

Needs root. Two registrars run on h1 with the default copies and failover. After each fault they must
answer again without a person; then the fault ends, and they fail back. On the switch, their gateway
fences them, so a fault of management must not even silence them. A control comes first: a
forced takeover from a running host without leases, which the watcher must catch.
A round deals each kind of fault to one of three networks; three rounds play each kind on each.
Exits with 1 if the product fails, and with 2 if the test cannot run.
"""

import argparse
import json
import multiprocessing
import os
import random
import re
import signal
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import partial
from pathlib import Path
from statistics import median

from providers import start_bgp
from rack import (
    ADD_NETWORK,
    ATTEMPTS,
    GATEWAY,
    GATEWAY_MAC,
    HOSTS,
    LEASE,
    Failure,
    Host,
    Rack,
    SetupError,
    exit_on_signals,
    run,
    wait,
)
from watcher import Twice, Watcher

SERVERS = ("pbx1", "pbx2")
# Seconds after which any failover would have begun: a host counts as inactive after 15.
QUIET = 22
# Seconds for which a former host is watched beside the new one before its fault ends.
OVERLAP = 3
# A copy that a fault is to hit has this many MiB, at a rate at which they take 13 s. The fault
# comes after the first two.
BALLAST = 32
SLOW_RATE = "20mbit"
SENT_BYTES = 2 << 20
# The prefix of the servers' addresses on each kind of network.
NETWORKS = {"switch": "10.77.0.", "routed": "203.0.113.", "spanning": "10.1.0."}
# With --older, the racks take turns: only the source is upgraded, only the others are, or the source and one other.
UPGRADED = (("h1",), ("h2", "h3"), ("h1", "h2"))


def turn_on_forwarding(host: Host) -> None:
    """For a network without NAT, the administrator has to turn forwarding on."""
    host.run("sysctl", "net.ipv4.ip_forward=1")


def add_network(rack: Rack, network: str) -> None:
    first = rack.hosts[0]
    addresses = f"{NETWORKS[network]}0/24"
    if network == "switch":
        first.palisade(ADD_NETWORK)
    elif network == "routed":
        start_bgp(rack)
        first.palisade(f"network add PUB {addresses} --routed")
    else:
        first.palisade(f"network add INSIDE {addresses}")
        for host in rack.hosts:
            host.at_boot.append(turn_on_forwarding)
            turn_on_forwarding(host)


def sent_by(host: Host) -> int:
    return int(json.loads(run("ip", "-json", "-stats", "link", "show", host.name))[0]["stats64"]["rx"]["bytes"])


class Trial:
    """A rack whose servers run on h1, and the steps of which faults are made."""

    def __init__(self, rack: Rack, network: str, has_gateway_fence: bool = False) -> None:
        self.rack = rack
        self.source = rack.hosts[0]
        self.others = rack.hosts[1:]
        self.leader = self.source
        self.clock = 0
        self.note = ""
        self.network = network
        self.has_gateway_fence = has_gateway_fence
        add_network(rack, network)
        for name in SERVERS:
            rack.create(name, "--template registrar --memory 128M --grace 5", on=NETWORKS[network])
        self.watcher = rack.enter_context(Watcher(rack.hosts, self.source.servers(), network))
        # The watcher's requests that had no answer before the present fault.
        self.unanswered = self.watcher.unanswered()

    def prepare(self, leader: int) -> None:
        self.leader = self.rack.hosts[leader]
        self.note = ""
        if self.network != "switch":
            # A host whose ARP is not answered would keep its servers' packets from the watcher.
            for address, mac in [(GATEWAY, GATEWAY_MAC), *((host.address, host.mac) for host in self.others)]:
                self.source.run("ip", "neighbour", "replace", address, "lladdr", mac, "dev", "br0")
        self.rack.lead(self.leader)
        self.rack.copy_routinely()
        for name in SERVERS if self.has_gateway_fence else ():
            self.source.await_fence(name, "gateway")
        if self.network == "spanning":
            # Through the host that will not run the server, a request is answered only if the tunnel leads to the right one.
            for name, address in self.rack.addresses.items():
                run("ip", "route", "replace", address, "via", next(host.address for host in self.others if host is not self.target_of(name)))
        self.await_home()

    def target_of(self, server: str) -> Host:
        points = [point for point in self.source.read(f"/vps/{server}/points")["items"] if point["kind"] == "replica"]
        return self.rack.named(max(points, key=lambda point: point["taken_at"])["host"]["name"])

    def await_home(self) -> None:
        wait("the servers answer on h1", lambda: self.watcher.speakers() == dict.fromkeys(SERVERS, "h1") and self.rack.all_answer())

    def have_moved(self) -> bool:
        links = self.watcher.speakers()
        return all(links.get(name, "h1") != "h1" for name in SERVERS) and self.rack.all_answer()

    def await_silence(self) -> None:
        wait("the lease ends", lambda: "h1" not in self.watcher.speakers(0.5).values(), pause=0.05)

    def outlast_lease(self) -> None:
        """Waits out the lease of servers that have lost their majority, and still reach their
        gateway.
        """
        if self.has_gateway_fence:
            time.sleep(LEASE + 2)
        else:
            self.await_silence()

    def power(self) -> None:
        self.source.power_off()

    def power_in_copy(self) -> None:
        self.power_off_in_copy(self.source)

    def power_of_target_in_copy(self) -> None:
        self.power_off_in_copy(self.target_of(SERVERS[0]))

    def power_off_in_copy(self, host: Host) -> None:
        # The short queue keeps the delay of heartbeats low.
        self.source.run("tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", SLOW_RATE, "burst", "128k", "latency", "20ms")
        # A scheduled round may take the ballast first.
        if not any(self.enters_routine_copy() for _ in range(ATTEMPTS)):
            raise Failure(f"none of {ATTEMPTS} rounds has sent the changes as a routine copy")
        host.power_off()
        if self.source.machine:
            self.source.run("tc", "qdisc", "delete", "dev", "eth0", "root")
            # That queue has also dropped answers to the watcher.
            self.unanswered = self.watcher.unanswered()

    def enters_routine_copy(self) -> bool:
        self.source.inside(SERVERS[0], "dd", "if=/dev/urandom", "of=/ballast", "bs=1M", f"count={BALLAST}", "conv=fsync")
        path = self.source.begin_round()
        before = sent_by(self.source)
        wait("the copy is on its way", lambda: before + SENT_BYTES < sent_by(self.source) or self.source.read(path)["run"]["state"] != "running")
        seen = self.source.read(path)
        return seen["run"]["state"] == "running" and not seen["tasks"]

    def cable(self) -> None:
        run("ip", "link", "set", "h1", "down")

    def mute(self) -> None:
        self.rack.drop("iifname h1")

    def deaf(self) -> None:
        self.rack.drop("oifname h1")

    def all_links(self) -> None:
        """Unlike with a pulled cable, the host keeps its carrier, and the watcher still sees its
        frames.
        """
        self.mute()
        self.deaf()

    def links_return_first(self) -> None:
        """The links return after the failover. Only the kernel and the fence agent, if it runs,
        keep the former servers off the network.
        """
        wait("the servers answer on another host", self.have_moved, pause=0.05)
        self.rack.mend_links()

    def cut(self) -> None:
        self.rack.cut_from_cluster(self.source)

    def cut_off(self) -> None:
        """The smallest cut that leads to a failover."""
        if self.has_gateway_fence:
            self.all_links()
        else:
            self.cut()

    def freeze_serve(self) -> None:
        self.source.signal("serve", signal.SIGSTOP)

    def kill_serve(self) -> None:
        self.source.signal("serve", signal.SIGKILL)

    def freeze_engines(self) -> None:
        self.source.signal("engines", signal.SIGSTOP)

    def kill_engines(self) -> None:
        self.source.signal("engines", signal.SIGKILL)

    def kill_agent(self) -> None:
        """A host whose servers have leases may have none."""
        if self.has_gateway_fence or self.source.service("fence-agent"):
            self.source.signal("fence-agent", signal.SIGKILL)

    def freeze_host(self) -> None:
        """Freezes the host until the failover. Its kernel keeps answering ARP for the servers."""
        # The standbys of a server that has just arrived must have asked it by SIP.
        time.sleep(2)
        registrars = self.source.processes("registrar")
        for process in [*self.source.service("fence-agent"), *registrars]:
            os.kill(process, signal.SIGSTOP)
        self.freeze_serve()
        self.freeze_engines()
        # Without the requests from the gateway, the leases would end by themselves.
        wait("the servers answer on another host", lambda: self.rack.all_answer() and self.have_moved(), pause=0.05)
        for process in registrars:
            os.kill(process, signal.SIGCONT)

    def drop_probes(self) -> None:
        """Only on the switch, since elsewhere the hosts route through the gateway."""
        if self.has_gateway_fence:
            self.rack.drop(f"arp saddr ip {HOSTS} arp daddr ip {GATEWAY} arp operation request")
            for name in SERVERS:
                self.source.await_fence(name, "majority")
            if faults := [path for path in self.source.read("/networks")["items"][0]["paths"] if path["reached"] is False]:
                raise Failure(f"a dropped probe counts as a lost uplink: {faults}")

    def flush(self) -> None:
        self.source.run("nft", "flush", "ruleset")

    def clocks_apart(self) -> None:
        """By wall clocks the lease would now last an hour for h1, and be over for the others."""
        self.source.set_clock(self.clock - 3600)
        self.clock += 300
        for host in self.others:
            host.set_clock(self.clock)

    def clocks_ahead(self) -> None:
        self.clock += 300
        for host in self.rack.hosts:
            host.set_clock(self.clock)

    def restart_leader(self) -> None:
        """With h1 cut off, there is no majority until the leader is back."""
        self.leader.signal("serve", signal.SIGKILL)
        self.leader.start("serve")

    def await_takeover(self) -> None:
        known = {task["id"] for task in self.leader.read("/vps-tasks")["items"]}

        def takeovers() -> list[str]:
            tasks = self.leader.read("/vps-tasks?per=10")["items"]
            return [task["state"] for task in tasks if task["kind"] == "takeover" and task["id"] not in known]

        self.await_silence()
        if "running" not in wait("a takeover begins", takeovers, pause=0.01):
            self.note = "the takeovers had ended before the kill"

    def half_a_lease(self) -> None:
        time.sleep(LEASE / 2)

    def cut_all(self) -> None:
        for host in self.rack.hosts:
            self.rack.cut_from_cluster(host)

    def heal(self) -> None:
        if self.source.environment:
            self.source.set_clock(self.clock)
        self.rack.heal()

    def fail_back(self) -> None:
        wait("h1 stops its old servers", lambda: not self.source.processes("registrar"))
        self.rack.settle()
        self.watcher.judge()
        self.rack.when_free("server failback --all-of h1 --now")
        self.await_home()
        self.watcher.judge()


class FailoverOutcome(Enum):
    """What a fault does to the servers. Unless they move, the same processes must keep running on
    h1.
    """

    MOVES = auto()
    # They may be silent meanwhile.
    RETURNS = auto()
    # On the switch, they answer every request of the watcher.
    STAYS = auto()


@dataclass(frozen=True)
class Kind:
    steps: tuple[Callable[[Trial], None], ...]
    # The outcome with the gateway's fence, and with the majority's lease.
    outcomes: tuple[FailoverOutcome, FailoverOutcome] = (FailoverOutcome.MOVES, FailoverOutcome.MOVES)
    leaders: tuple[int, ...] = (0, 1, 2)


MANAGEMENT = (FailoverOutcome.STAYS, FailoverOutcome.MOVES)
HARMLESS = (FailoverOutcome.STAYS, FailoverOutcome.STAYS)
# A flush must neither unplug a server, nor plug one in whose lease has ended.
FLUSHES = (Trial.flush, Trial.outlast_lease, Trial.flush)
KINDS = {
    "power": Kind((Trial.power,)),
    "power in a routine copy": Kind((Trial.power_in_copy,)),
    "cable": Kind((Trial.cable,)),
    "host sends nothing": Kind((Trial.mute,)),
    "host receives nothing": Kind((Trial.deaf,)),
    "all links, back after the failover": Kind((Trial.all_links, Trial.links_return_first)),
    "all links, serve and engines frozen": Kind((Trial.all_links, Trial.freeze_serve, Trial.freeze_engines, Trial.links_return_first)),
    "all links, all killed, rules flushed": Kind((
        Trial.all_links, Trial.kill_serve, Trial.kill_engines, Trial.kill_agent, Trial.flush, Trial.links_return_first, Trial.flush)),
    "cluster link": Kind((Trial.cut,), MANAGEMENT),
    "serve frozen": Kind((Trial.freeze_serve,), MANAGEMENT),
    "serve killed": Kind((Trial.kill_serve,), MANAGEMENT),
    "engines frozen": Kind((Trial.freeze_engines,), MANAGEMENT),
    "engines killed": Kind((Trial.kill_engines,), MANAGEMENT),
    "cluster link, serve frozen": Kind((Trial.cut, Trial.freeze_serve), MANAGEMENT),
    "cluster link, serve killed": Kind((Trial.cut, Trial.kill_serve), MANAGEMENT),
    "cluster link, engines frozen": Kind((Trial.cut, Trial.freeze_engines), MANAGEMENT),
    "cluster link, engines killed": Kind((Trial.cut, Trial.kill_engines), MANAGEMENT),
    "cluster link, fence agent killed": Kind((Trial.cut, Trial.kill_agent), MANAGEMENT),
    "cluster link, rules flushed": Kind((Trial.cut, *FLUSHES), MANAGEMENT),
    "cluster link, engines killed, rules flushed": Kind((Trial.cut, Trial.kill_engines, *FLUSHES), MANAGEMENT),
    "cluster link, clocks jump apart": Kind((Trial.cut, Trial.clocks_apart), MANAGEMENT),
    "cut off, leader killed at the lease's end": Kind((Trial.cut_off, Trial.await_silence, Trial.restart_leader), leaders=(1, 2)),
    "cut off, leader killed in the takeover": Kind((Trial.cut_off, Trial.await_takeover, Trial.restart_leader), leaders=(1, 2)),
    "power of the target in a routine copy": Kind((Trial.power_of_target_in_copy, Trial.heal), HARMLESS),
    "rules flushed": Kind((Trial.flush,), HARMLESS),
    "clocks jump ahead": Kind((Trial.clocks_ahead,), HARMLESS),
    "cluster link for half a lease": Kind((Trial.cut, Trial.half_a_lease, Trial.heal), HARMLESS),
    "all links for half a lease": Kind((Trial.all_links, Trial.half_a_lease, Trial.heal), (FailoverOutcome.RETURNS, FailoverOutcome.STAYS)),
    "no majority for more than a lease": Kind((Trial.cut_all, Trial.outlast_lease, Trial.heal), (FailoverOutcome.STAYS, FailoverOutcome.RETURNS)),
    "host frozen": Kind((Trial.freeze_host,), leaders=(1, 2)),
    "probes dropped": Kind((Trial.drop_probes,), HARMLESS),
}


@dataclass
class Fault:
    number: int
    kind: str
    network: str
    leader: int
    # Seconds before the fault, so that it meets the renewals of the lease at any phase.
    delay: float
    # The hosts that have the new program, if the others have an older one.
    upgraded: tuple[str, ...] = ()
    back_after: float | None = None
    silences: list[float] = field(default_factory=list)
    frames: int = 0
    failure: str = ""
    was_twice: bool = False

    def needs_clocks(self) -> bool:
        return bool({Trial.clocks_apart, Trial.clocks_ahead} & set(KINDS[self.kind].steps))


def play(trial: Trial, fault: Fault) -> None:
    kind = KINDS[fault.kind]
    watcher = trial.watcher
    outcome = kind.outcomes[0 if trial.has_gateway_fence else 1]
    trial.prepare(fault.leader)
    time.sleep(fault.delay)
    guests = trial.source.processes("registrar")
    frames = watcher.frames
    began = time.monotonic()
    trial.unanswered = watcher.unanswered()
    if len(guests) != len(SERVERS):
        raise SetupError(f"h1 has {len(guests)} registrars")

    def check_that_they_stay() -> None:
        if watcher.judge():
            raise Failure("a server has left h1")
        trial.await_home()
        if sorted(trial.source.processes("registrar")) != sorted(guests):
            raise Failure("a server has been started again")
        if outcome is FailoverOutcome.STAYS and trial.network == "switch":
            try:
                wait("the last answers arrive", lambda: watcher.unanswered() <= trial.unanswered, 10, pause=0.05)
            except Failure:
                raise Failure(f"requests of the watcher had no answer: {dict(watcher.unanswered() - trial.unanswered)}") from None

    for step in kind.steps:
        step(trial)
    if outcome is FailoverOutcome.MOVES:
        wait("the servers answer on another host", trial.have_moved, pause=0.05)
        fault.back_after = time.monotonic() - began
        time.sleep(OVERLAP)
        fault.silences = [spans[1].first - spans[0].last for spans in watcher.spans.values()]
        trial.heal()
        trial.fail_back()
    else:
        time.sleep(QUIET)
        check_that_they_stay()
        trial.heal()
        wait("the log has all hosts as active", lambda: all(pool["active"] for pool in trial.leader.read("/storage")["items"]))
    trial.rack.copy_routinely()
    if outcome is not FailoverOutcome.MOVES:
        check_that_they_stay()
    fault.frames = watcher.frames - frames


def play_and_report(trial: Trial, fault: Fault, logs: Path) -> None:
    try:
        try:
            play(trial, fault)
        finally:
            # A server that runs twice also makes other checks fail, and is the more useful error.
            trial.watcher.judge()
    except Failure as failure:
        fault.failure = str(failure)
        fault.was_twice = isinstance(failure, Twice)
        trial.rack.keep_logs(logs / f"fault-{fault.number}")
    good = "stayed" if fault.back_after is None else f"answered elsewhere after {fault.back_after:.1f} s"
    versions = f", upgraded: {' and '.join(fault.upgraded)}" if fault.upgraded else ""
    summary = f"FAILED: {fault.failure}; logs in {logs}/fault-{fault.number}" if fault.failure else good
    print(f"{fault.number:3} {fault.kind} ({fault.network}, h{fault.leader + 1} led{versions}): {summary}{trial.note and '; '}{trial.note}", flush=True)


def play_all(options: argparse.Namespace, faults: list[Fault]) -> list[Fault]:
    """Plays faults one after the other, in a new rack after each failure."""
    waiting = list(faults)
    network = faults[0].network
    while waiting:
        with Rack(options.older or options.palisade, options.dir) as rack:
            rack.start(fakes_clocks=any(map(Fault.needs_clocks, waiting)), has_network=False)
            for name in faults[0].upgraded:
                rack.named(name).upgrade(options.palisade.resolve())
                rack.leader()
            # The gateway fences nothing before all hosts are upgraded.
            trial = Trial(rack, network, has_gateway_fence=network == "switch" and not options.older)
            while waiting:
                fault = waiting.pop(0)
                play_and_report(trial, fault, options.dir / "test-failover" / network)
                if fault.failure:
                    break
    return faults


def control(options: argparse.Namespace, network: str) -> None:
    with Rack(options.palisade, options.dir) as rack:
        rack.start("[vps]\nlease_seconds = 0  # A lease would prevent what the watcher must catch.", has_network=False)
        trial = Trial(rack, network)
        trial.prepare(leader=1)
        trial.watcher.judge()
        target = trial.target_of(SERVERS[0])
        trial.cut()
        # The force applies only once h1 counts as inactive.
        wait("h1 is inactive", lambda: trial.leader.read("/cluster")["hosts"][0]["status"] == "inactive", pause=1)
        trial.leader.once_ready(f"server takeover {SERVERS[0]} --force --i-know-the-source-is-off --no-wait")
        wait("a forced takeover", lambda: target.processes("registrar"), pause=1)
        time.sleep(OVERLAP)
        try:
            trial.watcher.judge()
        except Twice as twice:
            if SERVERS[0] not in str(twice) or (network == "routed" and "route" not in str(twice)):
                raise SetupError(f"the watcher has seen only a part of a server that ran twice: {twice}") from None
            print(f"    control, {network}: the watcher has caught a forced takeover from a running host: {twice}", flush=True)
        else:
            raise SetupError("the watcher has missed a server that ran twice")


def draw(options: argparse.Namespace) -> list[list[Fault]]:
    """The faults of each rack. Neighbours in `KINDS` are alike, and go to different networks; the next seed or round shifts them."""
    chance = random.Random(options.seed)
    networks = list(NETWORKS)
    racks = []
    dealt = [(kind, networks[(index + options.seed + round_number) % len(networks)]) for round_number in range(options.rounds) for index, kind in enumerate(KINDS)]
    chance.shuffle(dealt)
    faults = [Fault(number, kind, network, chance.choice(KINDS[kind].leaders), chance.uniform(0, 2))
              for number, (kind, network) in enumerate(dealt, 1)]
    # Few racks run under libfaketime.
    faults.sort(key=Fault.needs_clocks)
    for network in [options.network] if options.network else networks:
        if selected := [fault for fault in faults if fault.network == network and re.search(options.only, fault.kind)]:
            size = -(-len(selected) // options.jobs)
            racks += [selected[start:start + size] for start in range(0, len(selected), size)]
    for index, selected in enumerate(racks if options.older else [], options.seed):
        for fault in selected:
            fault.upgraded = UPGRADED[index % len(UPGRADED)]
    return racks


def summarize(faults: list[Fault]) -> None:
    print(f"\n{'fault':48}{'tried':>6}{'failed':>7}{'twice':>6}{'back: median':>14}{'slowest':>9}{'shortest silence':>18}")
    for kind in KINDS:
        if of_kind := [fault for fault in faults if fault.kind == kind]:
            times = [fault.back_after for fault in of_kind if fault.back_after is not None]
            silences = [silence for fault in of_kind for silence in fault.silences]
            figures = f"{median(times):12.1f} s{max(times):7.1f} s{min(silences):16.1f} s" if times and silences else ""
            failed = sum(bool(fault.failure) for fault in of_kind)
            twice = sum(fault.was_twice for fault in of_kind)
            print(f"{kind:48}{len(of_kind):6}{failed:7}{twice:6}{figures}")
    print(f"{len(faults)} faults, {sum(bool(fault.failure) for fault in faults)} failed, "
          f"{sum(fault.was_twice for fault in faults)} with a server on the network twice, "
          f"{sum(fault.frames for fault in faults):,} frames watched")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--older", type=Path, metavar="PROGRAM", help="that of the last release, which one or two hosts of each rack keep")
    parser.add_argument("--network", choices=NETWORKS, help="only this network's share of the faults")
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--jobs", type=int, default=2, help="racks for each network; one more than that run at once")
    parser.add_argument("--only", default="", metavar="PATTERN", help="only the kinds that match")
    parser.add_argument("--dir", type=Path, default=Path("target"), help="the folder for the hosts, and for logs of failures")
    options = parser.parse_args()
    if options.rounds < 1 or options.jobs < 1:
        parser.error("--rounds and --jobs must be 1 or more")
    if not (racks := draw(options)):
        parser.error(f"no kind that was dealt matches '{options.only}'; with --rounds 3 each network gets all. The kinds are: {'; '.join(KINDS)}")
    exit_on_signals()
    # The pool ends its processes with SIGTERM, and each of them then removes its rack.
    with multiprocessing.get_context("fork").Pool(options.jobs + 1) as pool:
        try:
            proof = pool.map_async(partial(control, options), {rack_faults[0].network for rack_faults in racks}, chunksize=1)
            played = pool.map_async(partial(play_all, options), racks, chunksize=1)
            proof.get()
            faults = [fault for result in played.get() for fault in result]
        except (SetupError, Failure) as error:
            print(f"cannot run: {error}", file=sys.stderr)
            return 2
    summarize(faults)
    return 1 if any(fault.failure for fault in faults) else 0


if __name__ == "__main__":
    sys.exit(main())

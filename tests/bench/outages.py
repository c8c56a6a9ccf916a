#!/usr/bin/env python3
"""Measures what phones notice of a dead host, a move, an upgrade and a drain, and a run over many servers.

    tests/bench/outages.py --palisade target/release/palisade [--rounds 3] [--systems reference,kamailio] ROW ...

    death    seconds from a host's death until a call from outside rings each phone of each system
    move     seconds for which no phone of the reference guest rings during `server move`, and each phone
    drain    drains and undrains the hosts in turn, one in each round; fails if a call is cut
    upgrade  stops Palisade on each host in turn; fails if a call is lost
    many     seconds from a host's death until the last of many registrars answers
    idle     seconds of a job's run over many servers that have not changed
    audio    the longest gap in a call during copies, a backup and a scrub, beside a neighbour who writes
    costs    what Palisade's own work costs: an idle server, a copy of a few bytes, a look at many files
    writing  the source's processor time for many servers that each write a little, and are copied every minute

Needs root. Each row has three new hosts with default settings, and prints one JSON object.
"""

import argparse
import contextlib
import json
import math
import os
import signal
import sys
import time
from collections.abc import Callable, Iterator
from itertools import cycle, islice, pairwise
from pathlib import Path
from statistics import median

sys.path.append(str(Path(__file__).resolve().parents[1] / "faults"))

import templates
from echo_calls import Caller
from failover import stat
from rack import (
    Failure,
    Host,
    Rack,
    Row,
    SetupError,
    answering,
    exit_on_signals,
    wait,
)
from replication import busy_seconds
from switchboard import (
    PHONES,
    REFERENCE,
    SYSTEMS,
    Extension,
    Switchboard,
    create_system,
    describe,
)

# `rack` has put tests/protection first on the path.
# isort: split
from asterisk import LAYOUT

# This limit spans many gaps between calls. A drain that sees none would otherwise take half an hour
# to fail.
DEADLINE = "3m"


def say(line: str) -> None:
    print(line, file=sys.stderr, flush=True)


def summarise(seconds: dict[str, list[float]]) -> None:
    say(f"{'':24} median   worst  rounds")
    for name, values in seconds.items():
        say(f"{name:24} {median(values):6.1f}  {max(values):6.1f}  {len(values):6}")


def create_many(rack: Rack, count: int, options: str) -> None:
    for number in range(count):
        rack.create(f"small{number}", f"{options} --no-wait")
        if number % 10 == 0:
            rack.settle()
    wait("all servers run", lambda: [server["state"] for server in rack.hosts[0].servers()] == ["running"] * count, pause=1)


def deaths(rack: Rack, rounds: int, prepare: Callable[[int], object]) -> Iterator[tuple[int, float]]:
    """Cuts the power of h1, which leads in every second round. Yields the round and the time of the cut."""
    for round_number in range(rounds):
        if round_number:
            rack.heal()
            rack.when_free("server failback --all-of h1 --now")
        rack.lead(rack.hosts[round_number % 2 * 2])
        prepare(round_number)
        rack.copy_routinely()
        died = time.monotonic()
        rack.hosts[0].power_off()
        yield round_number, died


def death(rack: Rack, options: argparse.Namespace) -> Row:
    """All systems run on h1, and die together."""
    board = Switchboard(rack, options.systems, options.phones, options.guest)

    def called_in(round_number: int) -> list[Extension]:
        return [extension for extension in board.extensions if extension.returns_at_once or round_number < options.patient_rounds]

    seconds: dict[str, list[float]] = {}
    for round_number, died in deaths(rack, options.rounds, lambda round_number: board.make_ready(called_in(round_number))):
        rings = board.await_rings(called_in(round_number), died)
        for extension, at in rings.items():
            seconds.setdefault(extension.name, []).append(round(at - died, 2))
        say(f"round {round_number + 1}: {describe(rings, died)}")
    summarise(seconds)
    on_udp = [values for name, values in seconds.items() if name.endswith("-udp")]
    return seconds | {"last_on_udp": [max(delays) for delays in zip(*on_udp)], "patient_rounds": min(options.patient_rounds, options.rounds)}


def move(rack: Rack, options: argparse.Namespace) -> Row:
    """The reference guest goes back and forth between its host and its target, while all its phones are dialled."""
    board = Switchboard(rack, [REFERENCE], options.phones, options.guest)
    rack.copy_routinely()
    seconds: dict[str, list[float]] = {}
    for round_number in range(options.rounds):
        rack.settle()
        board.make_ready(board.extensions)
        target = rack.hosts[0].standby_of(REFERENCE)
        began = time.monotonic()
        board.dialler.dial([extension.line for extension in board.extensions], math.inf)
        rack.when_free(f"server move {REFERENCE} --to {target} --now")
        board.await_rings(board.extensions, time.monotonic())
        rings = {extension.phone.kind: [at for at in extension.line.rings if began < at] for extension in board.extensions}
        rings["all"] = [at for times in rings.values() for at in times]
        # Once the first phone is back it is no longer dialled, so later gaps do not cover all
        # phones.
        back = min(max(times) for times in rings.values())
        rings["all"] = sorted(at for at in rings["all"] if at <= back)
        for name, times in rings.items():
            seconds.setdefault(name, []).append(round(max(late - early for early, late in pairwise([began, *times])), 2))
        say(f"round {round_number + 1}: " + ", ".join(f"{name} {values[-1]:.1f}" for name, values in seconds.items()))
    summarise(seconds)
    return seconds


def many(rack: Rack, options: argparse.Namespace) -> Row:
    def await_all(_turn: int) -> float:
        silent = set(rack.addresses.values())

        def all_have_answered() -> bool:
            silent.difference_update(answering(silent))
            return not silent

        wait("all servers answer", all_have_answered, pause=0.3)
        return time.monotonic()

    create_many(rack, options.servers, "--template registrar --memory 128M")
    return {"seconds": [await_all(round_number) - died for round_number, died in deaths(rack, options.rounds, await_all)]}


def upgrade(rack: Rack, options: argparse.Namespace) -> Row:
    """One call lasts throughout, and a second phone makes short ones."""
    address = create_system(rack, "pbx", REFERENCE, options.guest)
    with Caller(0, address, length=2, pause=0.5) as short:
        short.await_answer(0)
        rack.copy_routinely()
        with Caller(1, address, length=3600, pause=0.5) as long:
            began = long.await_answer(0)
            for host in rack.hosts:
                host.signal("serve", signal.SIGTERM)
                time.sleep(60)
                host.start("serve")
                rack.leader()
            # A lease that the last host's return has shortened would end within this time.
            time.sleep(20)
    calls = short.calls_after(began) + long.calls_after(began)
    lost = sum(call.is_cut or not call.answered for call in calls)
    if lost:
        raise Failure(f"{lost} of {len(calls)} calls were lost")
    return {"calls": len(calls), "longest_gap_seconds": max(call.longest_gap for call in calls)}


def drain(rack: Rack, options: argparse.Namespace) -> Row:
    """Each host has a system, whose caller leaves gaps at other times."""
    first = rack.hosts[0]
    callers = []
    with contextlib.ExitStack() as calling:
        for index, host in enumerate(rack.hosts):
            name = f"pbx{host.number}"
            system = options.systems[index % len(options.systems)]
            address = create_system(rack, name, system, options.guest, host)
            callers.append(calling.enter_context(Caller(index, address, length=10 + 3 * index, pause=8)))
        rack.copy_routinely()
        for caller in callers:
            caller.await_answer(0)
        began = time.monotonic()
        seconds = []
        for host in islice(cycle(rack.hosts), options.rounds):
            for verb, must_hold in (("drain", 0), ("undrain", 1)):
                asked = time.monotonic()
                first.palisade(f"host {verb} {host.name} --deadline {DEADLINE}")
                seconds.append(round(time.monotonic() - asked, 1))
                say(f"{verb} {host.name}: {seconds[-1]} s")
                if (held := sum(server["host"]["name"] == host.name for server in first.servers())) != must_hold:
                    raise Failure(f"after its {verb}, {host.name} has {held} servers")
        ended = time.monotonic()
        for caller in callers:
            caller.await_answer(ended)
    calls = [call for caller in callers for call in caller.calls_after(began)]
    answered = [call for call in calls if call.answered]
    cut = sum(call.is_cut for call in answered)
    figures = {"calls": len(answered), "cut": cut, "attempts_not_answered": len(calls) - len(answered), "seconds": seconds}
    if cut:
        raise Failure(f"{cut} of {len(answered)} calls were cut: {figures}")
    return figures


def create_copied(rack: Rack, count: int) -> None:
    """Makes small servers on h1, and waits until the defaults have copied each."""
    create_many(rack, count, "--template busybox --memory 32M")
    wait("all servers are copied", lambda: len(rack.hosts[0].read("/readiness")["hosts"][0]["fail_over"]) == count, 900, pause=1)
    rack.when_free("replication run default_copies")


def idle(rack: Rack, options: argparse.Namespace) -> Row:
    first = rack.hosts[0]
    seconds = []
    create_copied(rack, options.servers)
    for _ in range(options.rounds):
        rack.when_free("replication run default_copies")
        last = first.read("/schedules/default_copies")["last_run"]
        if last["completed"] != options.servers:
            raise Failure(f"the run has copied {last['completed']} of {options.servers} servers")
        seconds.append(last["duration_ms"] / 1000)
    return {"seconds": seconds}


def processor_seconds(host: Host) -> float:
    """The processor time of a host's two services, including the programs that they have run."""
    services = [process for service in ("serve", "engines") for process in host.processes(service)]
    return sum(int(ticks) for process in services for ticks in stat(process)[11:15]) / os.sysconf("SC_CLK_TCK")


def writing(rack: Rack, options: argparse.Namespace) -> Row:
    first = rack.hosts[0]
    create_copied(rack, options.servers)
    for name in rack.addresses:
        first.inside(name, "sh", "-c", "while :; do head -c 4096 /dev/urandom >>/record; sleep 10; done </dev/null >/dev/null 2>&1 &")
    first.palisade("readiness defaults --copy-every 1m  # The shortest cycle costs most.")
    time.sleep(60)
    began = time.monotonic()
    before = processor_seconds(first)
    whole = busy_seconds()
    time.sleep(60 * options.rounds)
    seconds = time.monotonic() - began
    figures = {"cores": (processor_seconds(first) - before) / seconds, "cores_of_machine": (busy_seconds() - whole) / seconds}
    runs = first.read("/schedules/default_copies/runs")["items"][1:options.rounds + 1]
    if any(run["completed"] != options.servers or run["bytes"] < 4096 * options.servers for run in runs):
        raise Failure(f"not every run has copied the writes of all servers: {runs}")
    return figures | {"seconds": [run["duration_ms"] / 1000 for run in runs]}


def audio(rack: Rack, options: argparse.Namespace) -> Row:
    """Two systems have a call each. Only the first is copied and backed up."""
    first = rack.hosts[0]
    repository = rack.hosts[0].folder / "repository"
    addresses = [create_system(rack, name, REFERENCE, options.guest) for name in ("bank", "control", "busy")]
    first.palisade(f"backup dataset add cloud --restic {repository} --password-stdin", "only-for-a-benchmark")
    for name in ("control", "busy"):
        first.palisade(f"server set {name} --copy-every off  # A control has no snapshots.")
    first.palisade("backup job add nightly --dataset cloud --servers bank")
    rack.settle()
    first.inside("busy", "systemd-run", "--quiet", "sh", "-c", "while :; do rm -rf /srv/usr; tar -c /usr | tar -xC /srv; done")
    gaps: list[list[float]] = []
    for _ in range(options.rounds):
        with Caller(0, addresses[0], length=3600, pause=1) as long_call, Caller(1, addresses[1], length=3600, pause=1) as control:
            for caller in (long_call, control):
                caller.await_answer(0)
            for line in ["server copy bank"] * options.snapshots + ["server backup bank", "storage scrub btrfs --host h1"]:
                first.palisade(line)
        if any(len(caller.calls) != 1 or caller.calls[0].is_cut for caller in (long_call, control)):
            raise Failure(f"a call was cut: {long_call.calls}, {control.calls}")
        gaps.append([round(1000 * caller.calls[0].longest_gap) for caller in (long_call, control)])
        say(f"longest gaps in ms: {gaps[-1]}")
    return {"gap_ms": [gap for gap, _ in gaps], "control_ms": [control for _, control in gaps],
            "beyond_ms": [max(0, gap - control) for gap, control in gaps], "snapshots": options.snapshots}


def written_bytes() -> int:
    """The bytes written to all pools, which are the machine's loop devices."""
    return sum(512 * int(file.read_text().split()[6]) for file in Path("/sys/block").glob("loop*/stat"))


def costs(rack: Rack, options: argparse.Namespace) -> Row:
    first = rack.hosts[0]

    def idle_cores() -> float:
        began = time.monotonic()
        before = sum(map(processor_seconds, rack.hosts))
        time.sleep(10 * options.rounds)
        return (sum(map(processor_seconds, rack.hosts)) - before) / (time.monotonic() - began)

    def seconds_to_show() -> float:
        began = time.monotonic()
        for _ in range(options.rounds):
            first.palisade("server show small0")
        return (time.monotonic() - began) / options.rounds

    without = idle_cores()
    create_copied(rack, options.servers)
    figures = {"idle_percent": 100 * max(0, idle_cores() - without) / options.servers}
    before = written_bytes()
    for _ in range(5 * options.rounds):
        first.inside("small0", "sh", "-c", "date >>/record")
        first.palisade("server copy small0")
    figures["written_mib"] = (written_bytes() - before) / (5 * options.rounds) / 2**20
    figures["show_seconds"] = seconds_to_show()
    files = 2000 * options.servers
    first.palisade("server set small0 --memory 512M --copy-every off  # Only the look is measured.")
    first.inside("small0", "sh", "-c", f"mkdir /many && cd /many && for n in $(seq {files}); do echo $n >$n; done && sync")
    return figures | {"show_many_seconds": (many := seconds_to_show()), "show_ratio": many / figures["show_seconds"]}


ROWS = {"death": death, "move": move, "many": many, "upgrade": upgrade, "drain": drain, "idle": idle, "writing": writing,
        "audio": audio, "costs": costs}


def measure(row: str, options: argparse.Namespace) -> bool:
    with Rack(options.palisade, options.dir) as rack:
        try:
            rack.start(pool="16G")
            print(json.dumps({"bench": "outages", "row": row} | ROWS[row](rack, options)), flush=True)
        except (Failure, SetupError) as error:
            logs = options.dir / "outages" / row
            rack.keep_logs(logs)
            print(f"{row}: {error}; logs in {logs}", file=sys.stderr)
            return False
    return True


def some_of(names: list[str]) -> Callable[[str], list[str]]:
    def choose(text: str) -> list[str]:
        for name in set(text.split(",")) - set(names):
            raise argparse.ArgumentTypeError(f"'{name}' is not one of {','.join(names)}")
        return [name for name in names if name in text.split(",")]

    return choose


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rows", nargs="+", metavar="ROW", help=", ".join(ROWS))
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--guest", type=Path, default=LAYOUT, help="the OCI layout of the reference guest")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--systems", type=some_of(SYSTEMS), default=SYSTEMS, help=f"in `death` and `drain`: some of {','.join(SYSTEMS)}")
    parser.add_argument("--phones", type=some_of(PHONES), default=PHONES, help=f"in `death` and `move`: some of {','.join(PHONES)}")
    parser.add_argument("--patient-rounds", type=int, default=sys.maxsize, metavar="N",
                        help="only the first N rounds of `death` call baresip on TCP and TLS, which takes two minutes to return")
    parser.add_argument("--servers", type=int, default=30, help="in the rows `many`, `idle`, `writing` and `costs`")
    parser.add_argument("--snapshots", type=int, default=100, help="in each round of the row `audio`")
    parser.add_argument("--dir", type=Path, default=Path("target"), help="the folder for the hosts, which selects the disk")
    options = parser.parse_args()
    for row in set(options.rows) - set(ROWS):
        parser.error(f"'{row}' is not a row; choose among {', '.join(ROWS)}")
    if options.rounds < 1:
        parser.error("--rounds must be 1 or more")
    exit_on_signals()
    if {"death", "drain"} & set(options.rows):
        for template in set(options.systems) - {REFERENCE}:
            templates.fetch(options.palisade, template)
    measured = [measure(row, options) for row in options.rows]
    return 0 if all(measured) else 1


if __name__ == "__main__":
    sys.exit(main())

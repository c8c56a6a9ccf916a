#!/usr/bin/env python3
"""Runs servers in a pool of a real Ceph, and breaks their hosts and that Ceph.

    tests/ceph/run.py --palisade target/release/palisade [--count 40] [SCENARIO...]

Needs root. README.md describes the scenarios. Exits with 1 if the product fails, and with 2 if the test cannot run.
"""

import argparse
import signal
import sys
from pathlib import Path

sys.path[1:1] = [str(Path(__file__).resolve().parents[1] / folder) for folder in ("faults", "protection")]

import commits
import failovers
import heirs
import life
import machines
import rescue
import troubles
from checks import Checks
from rack import Failure, SetupError, exit_on_signals
from room import Room

SCENARIOS = {"share": life.share, "life": life.life, "troubles": troubles.troubles, "machine": machines.machine,
             "failovers": failovers.failovers, "control": failovers.control, "commit": commits.commit,
             "quota": troubles.quota, "heirs": heirs.heirs, "rescue": rescue.rescue, "hour": failovers.hour}
# Their measurements need an OSD that writes to a disk.
MEASURED = {"failovers", "commit"}


def play(name: str, options: argparse.Namespace, checks: Checks) -> None:
    print(name, flush=True)
    before = len(checks.failed)
    logs = options.dir / "test-ceph" / name
    with Room(options.palisade, options.dir, checks, options.count) as lab:
        with checks.that(f"the scenario {name} runs to its end"):
            lab.open("bluestore" if name in MEASURED else "memstore")
            SCENARIOS[name](lab)
        if before < len(checks.failed):
            lab.keep_logs(logs)
            print(f"  logs in {logs}", flush=True)
            if options.keep:
                print(*(" ".join(host.enter(lab.program, "tasks --config", host.configuration)) for host in lab.hosts), sep="\n", flush=True)
                signal.pause()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--count", type=int, default=40, help="of the failovers")
    parser.add_argument("--dir", type=Path, default=Path("target"), help="the folder for the hosts, and for logs of a failure")
    parser.add_argument("--keep", action="store_true", help="after a failure, keep the hosts until Ctrl-C")
    parser.add_argument("scenarios", nargs="*", default=list(SCENARIOS), help=f"default: {' '.join(SCENARIOS)}")
    options = parser.parse_intermixed_args()
    checks = Checks()
    if unknown := set(options.scenarios) - set(SCENARIOS):
        parser.error(f"no such scenario: {', '.join(sorted(unknown))}")
    exit_on_signals()
    try:
        for name in options.scenarios:
            play(name, options, checks)
    except (Failure, SetupError) as error:
        print(f"FAILED: {error}", file=sys.stderr)
        return 2
    print(f"{checks.passed} checks passed, {len(checks.failed)} failed")
    return 1 if checks.failed else 0


if __name__ == "__main__":
    sys.exit(main())

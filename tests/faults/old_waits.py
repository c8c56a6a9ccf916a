#!/usr/bin/env python3
"""Checks that a cluster with a host of the version before keeps its old waits, and says so.

    tests/faults/old_waits.py --palisade target/fast/palisade --older OLDER_PROGRAM

Needs root. h1 runs the older program, which cannot unplug servers; h2 and h3 run the new one. First h1
and then h2 loses its power while it has a replicated server. Each takeover must wait for lease, grace
period and margin. After the upgrade of h1 the wait must be the short one.
Exits with 1 if the product fails, and with 2 if the test cannot run.
"""

import argparse
import signal
import sys
import time
from pathlib import Path

from rack import Failure, Host, Rack, SetupError, exit_on_signals, wait

LEASE, GRACE, MARGIN = 10, 30, 10
OLD_WAIT = LEASE + GRACE + MARGIN
NOTE = "keeps the old waits"


def notes(host: Host) -> list[str]:
    return [line for line in host.palisade("cluster status").splitlines() if NOTE in line]


def copy_to(rack: Rack, target: Host) -> None:
    """Makes a fresh recovery point. Below its level 11 a cluster's jobs do not follow their servers."""
    rack.settle()
    rack.when_free("replication remove copy")
    rack.when_free(f"replication add copy --to {target.name} --every 24h --no-measure")
    rack.when_free("replication run copy")


def take_over(rack: Rack, source: Host, target: Host) -> float:
    """Cuts the power of `source`, and returns the seconds until its server answers on `target`."""
    witness = rack.hosts[2]
    copy_to(rack, target)
    rack.lead(witness)
    died = time.monotonic()
    source.power_off()
    witness.palisade(f"vps takeover pbx --to {target.name} --no-wait")
    said = wait("the task says what it waits for", lambda: next(
        (task["waits_for"] for task in witness.open_tasks() if "lease" in (task["waits_for"] or "")), None)
        or (rack.all_answer() and "nothing"))
    wait(f"the server answers on {target.name}", rack.all_answer)
    seconds = time.monotonic() - died
    print(f"{source.name} died, and its server answered on {target.name} after {seconds:.1f} s; the task said: {said}", flush=True)
    rack.heal()
    rack.settle()
    return seconds


def check(rack: Rack, older: Path) -> None:
    rack.start(f"[vps]\nlease_seconds = {LEASE}", program_of_h1=older)
    first, second, third = rack.hosts
    rack.create("pbx", f"--template registrar --memory 128M --grace {GRACE}")
    first.palisade("replication add copy --to h2 --every 24h --no-measure")
    print(*notes(third), sep="\n", flush=True)
    if len(notes(third)) != len(rack.hosts):
        raise Failure(f"`cluster status` does not say of every host that it {NOTE}")
    try:
        third.palisade("replication set copy --failover automatic")
    except Failure as refusal:
        print(refusal, flush=True)
    else:
        raise Failure("an automatic failover was accepted, which h1 cannot read")
    for source, target in ((first, second), (second, first)):
        if take_over(rack, source, target) < OLD_WAIT:
            raise Failure(f"the takeover from {source.name} has not waited {OLD_WAIT} s")

    for service in ("serve", "engines"):
        first.signal(service, signal.SIGTERM)
    first.program = rack.program
    rack.heal()
    wait(f"no host {NOTE} after the upgrade", lambda: not notes(third), pause=1)
    if OLD_WAIT <= take_over(rack, first, second):
        raise Failure("the takeover after the upgrade has waited as long as before")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--older", type=Path, required=True, help="a program that reads the log up to level 10")
    parser.add_argument("--dir", type=Path, default=Path("target"), help="the folder for the hosts, and for logs of a failure")
    options = parser.parse_args()
    exit_on_signals()
    try:
        with Rack(options.palisade, options.dir) as rack:
            try:
                check(rack, options.older)
            except Failure as failure:
                rack.keep_logs(options.dir / "test-old-waits")
                print(f"FAILED: {failure}; logs in {options.dir / 'test-old-waits'}", file=sys.stderr)
                return 1
    except SetupError as error:
        print(f"cannot run: {error}", file=sys.stderr)
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(main())

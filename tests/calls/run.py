#!/usr/bin/env python3
"""Makes real calls through real telephone systems, and judges what Palisade says of them.

    tests/calls/run.py --palisade target/release/palisade [--seed 2] [--systems kamailio] [SCENARIO...]
    tests/calls/run.py --palisade target/release/palisade --keep [--port 8443]

Needs root. README.md describes the scenarios. Exits with 1 if the product fails, and with 2 if the test cannot run.
"""

import argparse
import socket
import sys
from pathlib import Path

sys.path[1:1] = [str(Path(__file__).resolve().parents[1] / folder) for folder in ("faults", "protection")]

import blame
import drawn
import figures
import fraud
import load
import records
import showroom
import templates
from hoster import SYSTEMS, ProviderLab
from rack import Failure, SetupError, exit_on_signals

AT_EACH_SYSTEM = {"figures": figures.scripted, "softphones": figures.softphones, "traces": records.traces,
                  "clean": blame.clean, "faults": blame.planted}
# They run in this order. `move` adds hosts.
ONCE = {"search": drawn.search, "fraud-defaults": fraud.defaults, "fraud": fraud.search,
        "share": records.share, "named": records.named, "alerts": blame.alerts,
        "privacy": records.privacy, "machine": figures.machine, "cost": load.cost, "floods": load.floods, "full": load.full, "move": records.move}
WITHOUT_TEMPLATES = {"share", "named", "machine", "cost"}


def judge(lab: ProviderLab, scenarios: list[str], systems: list[str]) -> None:
    for name in scenarios:
        for system in systems if name in AT_EACH_SYSTEM else [""]:
            print(title := f"{name} {system}".strip(), flush=True)
            try:
                if system:
                    AT_EACH_SYSTEM[name](lab, lab.server(system))
                else:
                    ONCE[name](lab)
            except Failure as failure:
                lab.checks.failed.append(title)
                print(f"  FAILED  {failure}", flush=True)


def main() -> int:
    known = [*AT_EACH_SYSTEM, *ONCE]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--systems", choices=SYSTEMS, action="append", help="default: both")
    parser.add_argument("--brief", action="store_true", help="20 clean calls and 40 faults in place of 100 each, still of every kind; a search of 42 calls")
    parser.add_argument("--dir", type=Path, default=Path("target"), help="the folder for the hosts, and for the evidence of a failure")
    parser.add_argument("--keep", action="store_true", help="judge nothing, and stay up for a browser")
    parser.add_argument("--port", type=int, default=0, help="of the console with --keep; default: a free one")
    parser.add_argument("scenarios", nargs="*", default=known, help=f"default: {' '.join(known)}")
    options = parser.parse_args()
    if unknown := set(options.scenarios) - set(known):
        parser.error(f"no such scenario: {', '.join(sorted(unknown))}")
    exit_on_signals()
    for template in ["asterisk"] if options.keep else SYSTEMS if set(options.scenarios) - WITHOUT_TEMPLATES else []:
        templates.fetch(options.palisade, template)
    listener = socket.create_server(("127.0.0.1", options.port)) if options.keep else None
    with ProviderLab(options.palisade, options.dir, options.seed) as lab:
        lab.is_brief = options.brief
        try:
            lab.open()
            if listener:
                showroom.show(lab, listener)
            judge(lab, [name for name in known if name in options.scenarios], options.systems or list(SYSTEMS))
            if lab.checks.failed:
                raise Failure(f"{len(lab.checks.failed)} checks, beside {lab.checks.passed} that passed")
        except (Failure, SetupError) as error:
            lab.keep_logs(lab.logs)
            print(f"FAILED: {error}; logs in {lab.logs}", file=sys.stderr)
            return 1 if isinstance(error, Failure) else 2
        print(f"{lab.checks.passed} checks passed")
    return 0


if __name__ == "__main__":
    sys.exit(main())

#!/usr/bin/env python3
"""Gets certificates from pebble for three hosts and their servers.

    tests/certificates/run.py --palisade target/release/palisade [SCENARIO...]

Needs root. Exits with 1 if the product fails.
"""

import argparse
import sys
from functools import partial
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1] / "faults"))

import clients
import forwards
import orders
import templates
from authority import Lab
from checks import Checks
from rack import exit_on_signals

TEMPLATES = ("asterisk", "kamailio")
SCENARIOS = {scenario.__name__: scenario for scenario in (orders.proofs, orders.guests, orders.refusals, orders.renewals, orders.fleet, clients.browser,
                                          forwards.forwarded)}
SCENARIOS |= {name: partial(clients.telephone, template=name) for name in TEMPLATES}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--dir", type=Path, default=Path("target"), help="the folder for the hosts, and for logs of a failure")
    parser.add_argument("scenarios", nargs="*", default=list(SCENARIOS), help=f"default: {' '.join(SCENARIOS)}")
    options = parser.parse_intermixed_args()
    checks = Checks()
    if unknown := set(options.scenarios) - set(SCENARIOS):
        parser.error(f"no such scenario: {', '.join(sorted(unknown))}")
    for template in {"asterisk" if name == "forwarded" else name for name in options.scenarios} & set(TEMPLATES):
        templates.fetch(options.palisade, template)
    exit_on_signals()
    for name in options.scenarios:
        with Lab(options.palisade, options.dir) as lab:
            with checks.that(f"the scenario {name} runs to its end"):
                lab.open(checks, life=75 if name == "renewals" else 90 * 86_400, binds_accounts=name == "fleet")
                SCENARIOS[name](lab)
            if checks.failed:
                lab.keep_logs(options.dir / "test-certificates" / name)
    print(f"{checks.passed} checks passed, {len(checks.failed)} failed")
    return 1 if checks.failed else 0


if __name__ == "__main__":
    sys.exit(main())

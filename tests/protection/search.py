#!/usr/bin/env python3
"""A seeded search for holes in the protection of a real Asterisk or Kamailio. Needs root.

Exits with 1 if a case fails or most cases show nothing, and with 2 if it cannot run.
"""

import argparse
import asyncio
import resource
import shlex
import statistics
import sys

import lab
from asterisk import Asterisk
from forgeries import Forgeries
from forms import MOST_CASES, Case, Forms
from guesses import Guesses
from host import Host
from kamailio import Kamailio
from office_forms import SLOW
from offices import Offices

SERVERS = {"asterisk": Asterisk, "kamailio": Kamailio}
KINDS = {"guesses": Guesses, "forgeries": Forgeries, "offices": Offices}


def read_options():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--palisade", required=True, metavar="PATH")
    add("--server", required=True, choices=SERVERS)
    add("--kind", required=True, choices=KINDS)
    add("--seed", type=int, default=1)
    add("--cases", type=int, default=24, metavar="N")
    add("--case", type=int, metavar="K", help="run only this case of the seed")
    add("--form", action="append", metavar="WORDS", help="run this form instead, such as 'port=53 count=2'")
    add("--around", action="store_true", help="also run each form that differs from --form in one choice")
    add("--brief", action="store_true", help="draw no office that takes a minute or more")
    add("--at-once", type=int, default=100, metavar="N", help="cases that run at the same time")
    add("--patience", type=float, default=15, metavar="SECONDS",
        help="how long a guesser at the end of his budget waits for the drop; with 0 speed counts")
    add("--verbose", action="store_true", help="print every case")
    options = parser.parse_args()
    if not 0 < options.cases <= MOST_CASES or not 0 <= (options.case or 0) < MOST_CASES:
        parser.error(f"a run has 1 to {MOST_CASES} cases")
    kind = KINDS[options.kind]
    forms = Forms(kind.choices, (*kind.useless[options.server], *(SLOW if options.brief else ())))
    try:
        return options, forms, choose_cases(options, forms)
    except ValueError as error:
        parser.error(str(error))


def choose_cases(options, forms):
    if options.form or options.around:
        requested = [forms.read(words) for words in options.form or [""]]
        if options.around:
            requested = [other for form in requested for other in forms.around(form)]
        return [Case(number, form) for number, form in enumerate(requested)]
    numbers = range(options.cases) if options.case is None else [options.case]
    return [Case(number, forms.draw(options.seed, number)) for number in numbers]


def report(options, forms, cases, outcomes):
    """Prints the result, and returns the exit status."""
    command = [sys.argv[0], "--palisade", options.palisade, "--server", options.server, "--kind", options.kind]
    command += ["--brief"] * options.brief
    for case, outcome in zip(cases, outcomes, strict=True):
        words = forms.words(case.form)
        if outcome.fault:
            is_drawn = not options.form and not options.around
            which = ["--seed", str(options.seed), "--case", str(case.number)] if is_drawn else ["--form", words]
            print(f"FAILED {case.number}: {outcome.fault}: [{words}]: {shlex.join(command + which)}")
        elif options.verbose:
            waited = f" after a wait of {outcome.waited:.1f} s" if outcome.waited else ""
            print(f"case {case.number}: {outcome.empty or outcome.count}{waited}: [{words}]")
    shown = [outcome for outcome in outcomes if not outcome.empty]
    for group in sorted({outcome.group for outcome in shown}):
        counts = [outcome.count for outcome in shown if outcome.group == group]
        print(f"{group}: {len(counts)} cases; {KINDS[options.kind].counted}: "
              f"highest {max(counts)}, median {statistics.median(counts):g}")
    if waits := [outcome.waited for outcome in shown if outcome.waited and not outcome.fault]:
        print(f"{len(waits)} passing cases waited for the drop, the longest {max(waits):.1f} s")
    reasons = [outcome.empty for outcome in outcomes if outcome.empty]
    for reason in sorted(set(reasons)):
        print(f"{reasons.count(reason)} cases show nothing: {reason}")
    is_hollow = len(shown) < len(reasons)
    if is_hollow:
        print("FAILED: most cases show nothing")
    failed = sum(bool(outcome.fault) for outcome in outcomes)
    print(f"{len(cases)} cases, {failed} failed")
    return 1 if failed or is_hollow else 0


async def search(index, options, forms, cases):
    kind = KINDS[options.kind](cases, options)
    host = Host(index, options.palisade)
    if isinstance(kind, Offices):
        server = kind.make_server(index)
    else:
        server = SERVERS[options.server](index, kind.accounts, kind.partners)

    async def start_host():
        await host.start()
        for rule in kind.rules_off:
            await host.command("settings", "rule", rule, "off")

    await asyncio.gather(start_host(), server.start())
    await kind.prepare(host, server)
    room = asyncio.Semaphore(options.at_once)

    async def run(case):
        async with room:
            return await kind.run(case)

    outcomes = await asyncio.gather(*map(run, cases))
    await kind.finish(outcomes)
    host.check()
    if packets := await host.rationed():
        print(f"the cases disturbed each other: {packets} packets were rationed, though the rule flood is off")
    return report(options, forms, cases, outcomes)


if __name__ == "__main__":
    chosen = read_options()
    # A guesser keeps each UDP port that he has used, so that it is not drawn again.
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    lab.main(lambda index: search(index, *chosen))

#!/usr/bin/env python3
"""Honest crowds at a real Asterisk, through a whole host: its leader adds up strikes, too.

Needs root. Exits with 1 if a check fails, and with 2 if it cannot run.
"""

import argparse
import asyncio
import contextlib
import json

import lab
from lab import SYSTEM, within
from manual import TIMEOUT, Trial
from wire import Line

PROXY = "10.5.0.7"
GATEWAY = "10.6.0.7"
OFFICE = "10.7.0.7"
IMITATOR = "10.8.0.7"
KNOWN_SOURCE_BUDGET = 50
DEAD_LINES = 20


async def rows(trial, *words):
    output = await trial.host.command(*words, "--format", "jsonl")
    return [json.loads(line) for line in output.splitlines() if line.startswith("{")]


async def is_spared(trial, line, account):
    # The leader adds up the sensors' reports twice a second, with a delay of a second.
    await asyncio.sleep(2)
    await trial.await_host(("udp",))
    is_listed = line.source[0] in {block["address"] for block in await trial.host.blocks()}
    return not is_listed and await trial.register(line, account) == 200


async def guess_behind(trial, proxy):
    for number in range(24):
        await trial.register(proxy, 10 + number % 2, f"wrong{number}")


async def start_dead_lines(line, count):
    for room in range(count):
        await line.register(str(900 + room), TIMEOUT)


async def gateway(trial):
    with Line(GATEWAY, SYSTEM) as line:
        await start_dead_lines(line, DEAD_LINES)
        await trial.register(line, 10)
        trial.check("a gateway whose first twenty lines are dead keeps the others", await is_spared(trial, line, 11))
    with Line(IMITATOR, SYSTEM) as line:
        await start_dead_lines(line, DEAD_LINES + 1)
        trial.check("a guesser who goes on is dropped", await within(TIMEOUT, lambda: trial.host.drops(IMITATOR)))


async def office(trial):
    """The host tells a new sensor of the phones that it follows."""
    await trial.host.command("settings", "endpoints", "set", SYSTEM, "Reception")
    with contextlib.ExitStack() as stack:
        phones = [stack.enter_context(Line(OFFICE, SYSTEM)) for _ in range(9)]

        async def work():
            return all([await trial.register(phone, account) == 200 for account, phone in enumerate(phones)])

        async def are_followed():
            service = await work() and (await trial.host.rows("/endpoints"))[0].get("service")
            return bool(service) and len(phones) <= (service["phones"] or service["at_least_phones"] or 0)

        trial.check("nine phones of an office are followed", await within(TIMEOUT, are_followed, 1))
        await trial.await_host(("udp",))
        await trial.host.restart()
        for number in range(KNOWN_SOURCE_BUDGET):
            await trial.register(stack.enter_context(Line(OFFICE, SYSTEM)), 10, f"wrong{number}")
        await trial.await_host(("udp",))
        scopes = [block["scope"] for block in await trial.host.blocks() if block["address"] == OFFICE]
        trial.check("after a restart, a guesser there is dropped around them", scopes == ["around-phones"], str(scopes))
        trial.check("they still register", await work())
        trial.check("a further port does not", not await trial.registers(OFFICE, "udp", 9))
        await trial.host.command("unblock", OFFICE)
        trial.check("until it is unblocked", await within(TIMEOUT, lambda: trial.registers(OFFICE, "udp", 9)))


async def crowds(index, program):
    trial = Trial(index, program)
    await trial.start()
    with Line(PROXY, SYSTEM) as proxy:
        works = [await trial.register(proxy, account) == 200 for account in range(10)]
        trial.check("ten phones register through one port of a proxy", all(works))

        async def is_listed():
            return any(row["accounts"] == 8 for row in await trial.host.rows(f"/partners?q={PROXY}"))

        trial.check("partners list shows its standing", await within(TIMEOUT, is_listed) and bool(await rows(trial, "partners", "list", PROXY)))
        await trial.host.restart()
        await guess_behind(trial, proxy)
        trial.check("after a restart, a guesser behind it cuts nobody off", await is_spared(trial, proxy, 0))
        named = [(row["sanction"], sorted(row["account"].split(", "))) for row in await rows(trial, "attacks", f"from:{PROXY}")]
        trial.check("one attack names the accounts", named == [("observe", ["110", "111"])], str(named))

        await trial.host.command("partners", "remove", PROXY)

        async def is_dropped():
            await trial.register(proxy, 10, "wrong")
            return await trial.host.drops(PROXY)

        trial.check("without its standing, the address is dropped", await within(TIMEOUT, is_dropped))
    await gateway(trial)
    await office(trial)
    trial.host.check()
    print(f"{trial.checks} checks, {trial.failed} failed")
    return 1 if trial.failed else 0


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--palisade", required=True, metavar="PATH")
    options = parser.parse_args()
    lab.main(lambda index: crowds(index, options.palisade))

"""Honest crowds at a real Asterisk, through a whole host: its leader adds up strikes, too."""

import asyncio
import contextlib
import json

import pytest

from labs.harness import Lab, Row
from labs.harness.line import Line
from labs.harness.phone import Phone
from labs.protection.asterisk import Asterisk
from labs.protection.blocks import Blocks
from labs.protection.machine import SHARED_RULES, SYSTEM, PbxHost, start_host
from labs.protection.waiting import PATIENCE, eventually, within

pytestmark = [pytest.mark.minutes(1), pytest.mark.ci]

ACCOUNTS = [str(number) for number in range(100, 112)]
# An address with working phones is dropped by then.
MANY_GUESSES = 50
DEAD_LINES = 20


@pytest.fixture(scope="module")
def host(shared_lab: Lab) -> PbxHost:
    host = start_host(shared_lab, SHARED_RULES)
    Asterisk(shared_lab, host, ACCOUNTS).start()
    return host


@pytest.fixture(scope="module")
def blocks(host: PbxHost) -> Blocks:
    return Blocks(host)


def printed_rows(host: PbxHost, command: str) -> list[Row]:
    output = host.palisade(f"{command} --format jsonl")
    return [json.loads(line) for line in output.splitlines() if line.startswith("{")]


async def assert_spared(blocks: Blocks, phone: Phone) -> None:
    # The leader adds up the sensors' reports twice a second, with a delay of a second.
    await asyncio.sleep(2)
    await blocks.await_decisions()
    address = phone.line.source[0]
    assert not await blocks.has(address), blocks.describe(address)
    assert await blocks.host.status_of(phone) == 200


async def start_dead_lines(line: Line, count: int) -> None:
    for room in range(count):
        await Phone.on(line, str(900 + room)).register(PATIENCE)


async def test_a_guesser_behind_a_proxy_cuts_nobody_off_while_it_is_a_partner(host: PbxHost, blocks: Blocks):
    address = "10.5.0.7"

    def has_standing() -> bool:
        return any(row["accounts"] == 8 for row in host.rows(f"/partners?q={address}"))

    async def is_dropped() -> bool:
        await host.status_of(Phone.on(proxy, "110", password="wrong"))
        return await host.drops(address)

    with Line(address, SYSTEM) as proxy:
        for account in ACCOUNTS[:10]:
            assert await host.status_of(Phone.on(proxy, account)) == 200
        await eventually("the proxy is a partner", has_standing, PATIENCE)
        assert printed_rows(host, f"partners list {address}")

        host.restart()
        for number in range(24):
            await host.status_of(Phone.on(proxy, ACCOUNTS[10 + number % 2], password=f"wrong{number}"))
        await assert_spared(blocks, Phone.on(proxy, "100"))
        [attack] = printed_rows(host, f"attacks from:{address}")
        assert attack["sanction"] == "observe"
        assert sorted(attack["account"].split(", ")) == ["110", "111"]

        host.palisade(f"partners remove {address}")
        assert await within(PATIENCE, is_dropped)


async def test_a_gateway_whose_first_twenty_lines_are_dead_keeps_the_others(host: PbxHost, blocks: Blocks):
    with Line("10.6.0.7", SYSTEM) as gateway:
        await start_dead_lines(gateway, DEAD_LINES)
        await host.status_of(Phone.on(gateway, "110"))

        await assert_spared(blocks, Phone.on(gateway, "111"))


async def test_a_guesser_who_poses_as_such_a_gateway_and_goes_on_is_dropped(host: PbxHost):
    address = "10.8.0.7"
    with Line(address, SYSTEM) as line:
        await start_dead_lines(line, DEAD_LINES + 1)

    assert await within(PATIENCE, lambda: host.drops(address))


async def test_after_a_restart_a_guesser_in_an_office_is_dropped_around_its_phones(host: PbxHost, blocks: Blocks):
    """The host tells a new sensor of the phones that it follows."""
    office = "10.7.0.7"
    host.palisade(f"settings endpoints set {SYSTEM} Reception")

    async def all_register() -> bool:
        return [await host.status_of(phone) for phone in phones] == [200] * len(phones)

    async def are_followed() -> bool:
        if not await all_register():
            return False
        system = host.system()
        return len(phones) <= (system["phones"] or system.get("at_least_phones") or 0)

    with contextlib.ExitStack() as lines:
        phones = [Phone.on(lines.enter_context(Line(office, SYSTEM)), account) for account in ACCOUNTS[:9]]
        assert await within(PATIENCE, are_followed, 1)
        await blocks.await_decisions()

        host.restart()
        for number in range(MANY_GUESSES):
            line = lines.enter_context(Line(office, SYSTEM))
            await host.status_of(Phone.on(line, "110", password=f"wrong{number}"))
        await blocks.await_decisions()

        assert [row["scope"] for row in host.rows("/blocks") if row["address"] == office] == ["around-phones"]
        assert await all_register()
        assert not await host.admits(office, "109")

        host.palisade(f"unblock {office}")
        assert await within(PATIENCE, lambda: host.admits(office, "109"))
    assert host.service("serve"), "Palisade has ended"

"""Compares the phones, calls and trunks that a host shows with those of a real Asterisk. `--rounds` counts calls."""

import asyncio
import contextlib
import re
import stat

import pytest

from labs.harness import Lab
from labs.harness.carrier import Carrier
from labs.harness.line import Line
from labs.harness.phone import Phone
from labs.protection.asterisk import Asterisk, account_sections, general_sections
from labs.protection.machine import SYSTEM, PbxHost, start_host
from labs.protection.waiting import LONG, eventually, within

MODULES = (
    "res_pjsip_sdp_rtp",
    "res_pjsip_outbound_registration",
    "res_pjsip_outbound_authenticator_digest",
    "pbx_config",
    "app_dial",
    "bridge_simple",
    "codec_ulaw",
)
ACCOUNTS = [str(number) for number in range(100, 140)]
# These send no BYE and answer none. Asterisk ends their calls when no media comes.
VANISHING = ACCOUNTS[30:]
# This one may have two contacts.
SHARED = "101"
# The refusals of each carrier, which come after its challenge.
CARRIERS = {"10.9.0.1": {}, "10.9.0.2": {"REGISTER": "403 Forbidden"}}
DIALPLAN = """[default]
exten => 1,1,Answer()
 same => n,Wait(3600)
exten => 2,1,Busy()
exten => 3,1,Congestion()
exten => 4,1,Ringing()
 same => n,Wait(3600)
exten => _1XX,1,Dial(PJSIP/${EXTEN})
"""
ANSWERS = "1"
BUSY = "2"
FAILS = "3"
RINGS = "4"
AT_ONCE = 6


def start_carriers(lab: Lab) -> None:
    for address, refusals in CARRIERS.items():
        carrier = lab.enter_context(Carrier(address))
        carrier.challenges = True
        carrier.refusals = refusals
        carrier.expires = 3600


def account(name: str) -> str:
    contacts = 2 if name == SHARED else 1
    timeout = 2 if name in VANISHING else 0
    return account_sections(name, contacts, allow="ulaw", direct_media="no", rewrite_contact="yes", rtp_timeout=timeout)


@pytest.fixture
def host(lab: Lab) -> PbxHost:
    return start_host(lab)


@pytest.fixture
def asterisk(lab: Lab, host: PbxHost) -> Asterisk:
    asterisk = Asterisk(lab, host, ACCOUNTS, MODULES)
    asterisk.write("extensions.conf", DIALPLAN)
    asterisk.write("pjsip.conf", general_sections(SYSTEM, contact_expiration_check_interval=1), *map(account, ACCOUNTS))
    asterisk.add_section("carrier", type="auth", username="line", password="secret")
    for address in CARRIERS:
        uris = {"server_uri": f"sip:{address}", "client_uri": f"sip:line@{address}"}
        asterisk.add_section(address, type="registration", outbound_auth="carrier", **uris)
    asterisk.start()
    host.palisade(f"settings endpoints set {SYSTEM} pbx")
    return asterisk


async def sign_on(phone: Phone, expires: int = 3600) -> None:
    phone.expires = expires
    assert await phone.register(LONG) == 200, phone.account


async def make_phones_known(host: PbxHost, phone: Phone) -> None:
    """The host knows the phones once each has had to refresh its registration."""

    async def are_known() -> bool:
        await sign_on(phone, expires=2)
        return host.system()["phones"] is not None

    assert host.system()["phones"] is None
    assert await within(LONG, are_known, 0.2)


async def register(phones: list[Phone], lines: contextlib.ExitStack) -> None:
    """Leaves 36 contacts, of phones that also expire, sign off, move or share an account."""
    for phone in phones:
        await sign_on(phone)
    for phone in phones[2:5]:
        await sign_on(phone, expires=2)
    for phone in phones[5:7]:
        await sign_on(phone, expires=0)
    # A second contact, one that replaces another, and one over TCP that does so too.
    for name, transport in ((SHARED, "udp"), ("107", "udp"), ("108", "tcp")):
        await sign_on(Phone.on(lines.enter_context(Line("10.2.0.1", SYSTEM, transport)), name))
    with Line("10.3.0.1", SYSTEM) as stranger:
        await Phone.on(stranger, "105", password="wrong").register(LONG)


async def let_ring(phone: Phone) -> int:
    """Dials, and cancels the call when it rings."""
    phone.line.rings.clear()
    dialling = asyncio.create_task(phone.dial(RINGS, LONG))
    await asyncio.wait_for(phone.line.rings.wait(), LONG)
    phone.cancel()
    return await dialling


async def make_calls(phones: list[Phone], count: int) -> None:
    """Of six calls one fails, and one never sends its BYE."""

    async def caller(number: int) -> None:
        phone = phones[20 + number]
        for index in range(number, count, AT_ONCE):
            match (index // AT_ONCE + number) % 6:
                case 0:
                    assert await phones[30 + number].dial(ANSWERS, LONG) == 200
                case 1:
                    assert await phone.call(ANSWERS, LONG) == 200
                case 2:
                    assert await phone.call("110", LONG) == 200
                case 3:
                    assert await phone.call(BUSY, LONG) == 486
                case 4:
                    assert await phone.call(FAILS, LONG) == 503
                case 5:
                    assert await let_ring(phone) == 487
            # A phone that dials faster than this would be blocked.
            await asyncio.sleep(0.25)

    await asyncio.gather(*map(caller, range(AT_ONCE)))


def counts_of_asterisk(asterisk: Asterisk) -> tuple[int, int]:
    contacts = re.search(r"Objects found: (\d+)", asterisk.console("pjsip show contacts"))
    [calls] = re.findall(r"(\d+) active call", asterisk.console("core show calls"))
    return int(contacts[1]) if contacts else 0, int(calls)


def counts_of_host(host: PbxHost) -> tuple[int | None, int | None]:
    system = host.system()
    return system["phones"], system["calls"]


async def await_counts(asterisk: Asterisk, phones: int, calls: int) -> None:
    """Both must come to rest at these counts."""
    counts = f"{phones} phones and {calls} calls"
    await eventually(f"Asterisk counts {counts}", lambda: counts_of_asterisk(asterisk) == (phones, calls))
    await eventually(f"the host counts {counts}", lambda: counts_of_host(asterisk.host) == (phones, calls))


async def check_trunks(host: PbxHost) -> None:
    def trunks() -> list[tuple[str, str, int | None]]:
        return [(trunk["registrar"], trunk["state"], trunk["status"]) for trunk in host.system()["trunks"]]

    expected = [("10.9.0.1", "registered", None), ("10.9.0.2", "refused", 403)]
    await eventually("one trunk is registered and one refused", lambda: trunks() == expected)


async def check_damaged_file(host: PbxHost, phone: Phone) -> None:
    host.stop()
    file = host.data() / "phones"
    file.write_bytes(file.read_bytes()[:-20])
    host.repair()
    await sign_on(phone)
    await eventually("the system answers", lambda: host.system().get("state") == "answering")
    assert counts_of_host(host) == (None, None)


@pytest.mark.minutes(1)
@pytest.mark.parametrize("is_brief", [pytest.param(True, marks=pytest.mark.ci), False], ids=["brief", "long"])
async def test_phones_and_calls_equal_the_counts_of_asterisk(
    lab: Lab, host: PbxHost, asterisk: Asterisk, is_brief: bool
):
    calls = 24 if is_brief else lab.rounds(240, 1000)
    with contextlib.ExitStack() as lines:
        phones = [Phone.on(lines.enter_context(Line(f"10.1.{name}.1", SYSTEM)), name) for name in ACCOUNTS]
        for phone in phones:
            if phone.account in VANISHING:
                phone.line.listener = lambda _: None
        start_carriers(lab)
        await make_phones_known(host, phones[0])
        for address in CARRIERS:
            asterisk.console(f"pjsip send register {address}")

        await register(phones, lines)
        await await_counts(asterisk, phones=36, calls=0)
        lapsed = [row["account"] for row in host.rows(f"/phones?system={SYSTEM}") if not row["registered"]]
        assert sorted(lapsed) == ACCOUNTS[2:5]

        talking = phones[11:15]
        for phone, number in zip(talking, (ANSWERS, ANSWERS, "115", "116"), strict=True):
            assert await phone.dial(number, LONG) == 200
        await make_calls(phones, calls // 2)
        await await_counts(asterisk, phones=36, calls=4)
        await check_trunks(host)

        await asyncio.to_thread(host.restart)
        await await_counts(asterisk, phones=36, calls=4)
        assert stat.S_IMODE((host.data() / "phones").stat().st_mode) == 0o600

        await make_calls(phones, calls - calls // 2)
        for phone in talking[1:3]:
            await phone.hang_up(LONG)
        await await_counts(asterisk, phones=36, calls=2)
        await eventually("a sixth of the calls has failed", lambda: 14 <= host.system()["failed_percent"] <= 17)

        await check_damaged_file(host, phones[0])

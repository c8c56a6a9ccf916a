"""Follows the section "Asterisk" of docs/hep.md with a real Asterisk that has TLS phones and plain ones."""

import asyncio
import re
import shlex
import textwrap
import tomllib
from dataclasses import dataclass

import pytest

from labs.harness import PROJECT, Lab, SetupError
from labs.harness.line import Line
from labs.harness.phone import Phone
from labs.harness.tls import new_certificate
from labs.protection.asterisk import Asterisk
from labs.protection.blocks import Blocks, scan
from labs.protection.guesses import UNKNOWN_SOURCE_BUDGET
from labs.protection.machine import SHARED_RULES, SYSTEM, PbxHost, start_host
from labs.protection.waiting import PATIENCE, eventually, within

pytestmark = [pytest.mark.minutes(1), pytest.mark.ci]

PAGE = PROJECT / "docs/hep.md"
CODE_BLOCK = re.compile(r"^ *```(\w*)\n(.*?)^ *```$", re.DOTALL | re.MULTILINE)
ACCOUNTS = [str(number) for number in range(100, 112)]


@dataclass
class Reader:
    """Does what the code blocks of the page say."""

    host: PbxHost
    asterisk: Asterisk
    # What `doctor` has said about reports when the page had it run.
    first_verdict: str = ""

    def follow(self, language: str, text: str) -> None:
        if language == "toml":
            self.configure_host(text)
        elif language == "ini":
            self.asterisk.write("hep.conf", text)
        elif language == "sh":
            for line in text.splitlines():
                self.execute(shlex.split(line, comments=True))
        else:
            raise SetupError(f"the page has a block that this test cannot follow:\n{text}")

    def configure_host(self, text: str) -> None:
        title, lines = text.split("\n", 1)
        old = self.host.configuration.read_text()
        self.host.configuration.write_text(old.replace(f"{title}\n", f"{title}\n{lines}"))
        address = tomllib.loads(text)["sensor"]["hep"].rpartition(":")[0]
        self.host.ip(f"address replace {address} dev lo")

    def execute(self, words: list[str]) -> None:
        match words:
            case ["systemctl", "restart", "palisade"]:
                self.host.restart()
            case ["asterisk", "-rx", order]:
                assert not re.search("(?i)unable|failed|no such|error", self.asterisk.console(order))
            case ["palisade", "doctor", "--config", "/etc/palisade/palisade.toml"]:
                self.first_verdict = self.verdict()
            case _:
                raise SetupError(f"the page has a command that this test cannot run: {shlex.join(words)}")

    def verdict(self) -> str:
        """The line of `palisade doctor` about reports."""
        output = self.host.attempt("doctor").stdout
        [words] = [words for words in map(str.split, output.splitlines()) if words[1:2] == ["reports"]]
        return " ".join(words)


def add_tls(asterisk: Asterisk) -> None:
    asterisk.write("tls.pem", new_certificate("pbx.example.net"))
    files = {"cert_file": "/etc/asterisk/tls.pem", "priv_key_file": "/etc/asterisk/tls.pem"}
    asterisk.add_section("tls", type="transport", protocol="tls", bind="0.0.0.0:5061", method="tlsv1_2", **files)


@pytest.fixture(scope="module")
def reader(shared_lab: Lab) -> Reader:
    """One who has followed the page."""
    host = start_host(shared_lab, SHARED_RULES)
    # Debian's modules.conf loads all modules, and its hep.conf switches the reports off.
    asterisk = Asterisk(shared_lab, host, ACCOUNTS, modules=("res_hep", "res_hep_pjsip"))
    assert "\nenabled = no" in asterisk.sample("hep.conf")
    asterisk.write("hep.conf", asterisk.sample("hep.conf"))
    add_tls(asterisk)
    # Asterisk would report the requests of the phone outside before `doctor` has run.
    asterisk.start(is_watched=False)

    reader = Reader(host, asterisk)
    steps = CODE_BLOCK.findall(PAGE.read_text().split("\n## Asterisk\n")[1].split("\n## ")[0])
    assert "palisade doctor" in steps[-1][1], "the section ends with a check"
    for language, text in steps:
        reader.follow(language, textwrap.dedent(text))
    asterisk.watch()
    return reader


@pytest.fixture(scope="module")
def host(reader: Reader) -> PbxHost:
    return reader.host


@pytest.fixture(scope="module")
def blocks(host: PbxHost) -> Blocks:
    return Blocks(host, transports=("tls", "udp"))


async def mistype(host: PbxHost, line: Line, account: str, times: int) -> None:
    for number in range(times):
        if not await host.status_of(Phone.on(line, account, password=f"typo{number}")):
            break
        await asyncio.sleep(0.1)
    # The leader adds up what the sensors send twice a second.
    await asyncio.sleep(1)


async def test_doctor_warns_until_reports_come(reader: Reader, host: PbxHost):
    assert "no report has come" in reader.first_verdict
    assert not reader.first_verdict.startswith("good")

    for index, transport in enumerate(("tls", "udp", "tcp")):
        assert await host.admits(f"10.1.{index}.7", ACCOUNTS[index], transport), transport

    await eventually("doctor is content", lambda: reader.verdict().startswith("good"), PATIENCE)
    assert re.match(r"good reports \d+ reports? received on .* ago", reader.verdict())


@pytest.mark.parametrize(("transport", "address"), [("tls", "10.9.0.7"), ("udp", "10.9.1.7")], ids=["tls", "udp"])
async def test_a_scanner_is_blocked_after_one_request(blocks: Blocks, transport: str, address: str):
    await scan(address, transport)

    assert await within(PATIENCE, lambda: blocks.has(address))


@pytest.mark.parametrize(("transport", "address"), [("tls", "10.2.0.7"), ("udp", "10.2.1.7")], ids=["tls", "udp"])
async def test_a_guesser_with_ever_new_ports_is_stopped(reader: Reader, host: PbxHost, transport: str, address: str):
    for number in range(2 * UNKNOWN_SOURCE_BUDGET):
        if number == UNKNOWN_SOURCE_BUDGET:
            await within(PATIENCE, lambda: host.drops(address))
        with Line(address, SYSTEM, transport) as line:
            guesser = Phone.on(line, "103", password=f"wrong{number}")
            # The server would count a repeated guess twice.
            guesser.repeats = False
            if not await host.status_of(guesser):
                break

    assert 0 < await reader.asterisk.checked(address) <= UNKNOWN_SOURCE_BUDGET


async def test_six_typos_over_udp_block_nobody(host: PbxHost, blocks: Blocks):
    address = "10.3.0.7"
    with Line(address, SYSTEM) as line:
        await mistype(host, line, "104", times=6)
        await blocks.await_decisions()

        assert not await blocks.has(address)
        assert await host.status_of(Phone.on(line, "104")) == 200


async def test_an_office_with_tls_phones_keeps_its_address_though_an_adapter_fails(host: PbxHost, blocks: Blocks):
    office = "10.4.0.7"
    accounts = ("105", "106", "107")
    for account in accounts:
        assert await host.admits(office, account, "tls")
    await blocks.await_decisions()

    with Line(office, SYSTEM) as adapter:
        await mistype(host, adapter, "108", times=14)
    await blocks.await_decisions()

    for account in accounts:
        assert await host.admits(office, account, "tls")
    assert await host.admits(office, "109", "udp")
    assert host.service("serve"), "Palisade has ended"

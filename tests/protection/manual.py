#!/usr/bin/env python3
"""Follows the section "Asterisk" of docs/hep.md with a real Asterisk that has TLS phones and plain ones.

Needs root. Exits with 1 if a check fails, and with 2 if it cannot run.
"""

import argparse
import asyncio
import re
import shlex
import shutil
import textwrap
import tomllib

import lab
from asterisk import Asterisk, section
from host import Host, unless_dropped
from lab import LONG, PROJECT, SYSTEM, SetupError, within
from wire import Line

PAGE = PROJECT / "docs/hep.md"
BLOCK = re.compile(r"^ *```(\w*)\n(.*?)^ *```$", re.DOTALL | re.MULTILINE)
ACCOUNTS = [str(number) for number in range(100, 112)]
BUDGET = 12
TIMEOUT = 15


class Trial:
    def __init__(self, index, program):
        self.lab = index
        self.host = Host(index, program)
        # Debian's modules.conf loads all modules, and its hep.conf switches the reports off.
        self.asterisk = Asterisk(index, ACCOUNTS, modules=("res_hep", "res_hep_pjsip"))
        self.failed = 0
        self.checks = 0
        self.scanners = 0

    def check(self, what, holds, seen=""):
        self.checks += 1
        self.failed += not holds
        print(f"{'ok' if holds else 'FAILED'}: {what}" + (f": {seen}" if seen else ""))

    async def start(self):
        etc = self.asterisk.etc
        shutil.copy(self.asterisk.sample("hep.conf"), etc / "hep.conf")
        if not re.search(r"^enabled = no", (etc / "hep.conf").read_text(), re.MULTILINE):
            raise SetupError("the packaged hep.conf does not switch the reports off")
        lab.run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                "-subj", "/CN=pbx.example.net", "-days", "1", "-keyout", etc / "tls.key", "-out", etc / "tls.pem")
        tls = section("tls", type="transport", protocol="tls", bind="0.0.0.0:5061", method="tlsv1_2",
                      cert_file="/etc/asterisk/tls.pem", priv_key_file="/etc/asterisk/tls.key")
        (etc / "pjsip.conf").write_text((etc / "pjsip.conf").read_text() + tls)
        await asyncio.gather(self.host.start(), self.asterisk.start())
        # These two add up all sources, so one check would change the limits of the next.
        for rule in ("account-under-attack", "distributed-guessing"):
            await self.host.command("settings", "rule", rule, "off")

    async def follow(self, language, text):
        """Does what one code block of the page says."""
        if language == "toml":
            self.configure_host(text)
        elif language == "ini":
            (self.asterisk.etc / "hep.conf").write_text(text)
        elif language == "sh":
            for line in text.splitlines():
                await self.execute(shlex.split(line, comments=True))
        else:
            raise SetupError(f"the page has a block that this test cannot follow:\n{text}")

    def configure_host(self, text):
        title, lines = text.split("\n", 1)
        old = self.host.configuration.read_text()
        self.host.configuration.write_text(old.replace(f"{title}\n", f"{title}\n{lines}"))
        address = tomllib.loads(text)["sensor"]["hep"].rpartition(":")[0]
        lab.run("ip", "-n", self.lab.host, "address", "replace", address, "dev", "lo")

    async def execute(self, words):
        match words:
            case ["systemctl", "restart", "palisade"]:
                await self.host.restart()
            case ["asterisk", "-rx", order]:
                status, output = await self.lab.ask(*self.asterisk.command("-rx", order))
                self.check(order, not status and not re.search("(?i)unable|failed|no such|error", output), output.strip())
            case ["palisade", "doctor", "--config", "/etc/palisade/palisade.toml"]:
                await self.last_step()
            case _:
                raise SetupError(f"the page has a command that this test cannot run: {shlex.join(words)}")

    async def reports(self):
        """The line of `palisade doctor` about reports."""
        _, output = await self.host.ask("doctor")
        return " ".join(next((line for line in output.splitlines() if line.split()[1:2] == ["reports"]), output).split())

    async def last_step(self):
        line = await self.reports()
        self.check("doctor warns before any report", "no report has come" in line and not line.startswith("good"), line)
        for index, transport in enumerate(("tls", "udp", "tcp")):
            self.check(f"a phone registers over {transport}", await self.registers(f"10.1.{index}.7", transport, index))

        async def is_settled():
            nonlocal line
            line = await self.reports()
            return line.startswith("good")

        await within(TIMEOUT, is_settled, 0.3)
        self.check("doctor counts the reports", bool(re.match(r"good reports \d+ reports? received on .* ago", line)), line)

    async def register(self, line, account, password=None):
        work = line.register(ACCOUNTS[account], LONG, password)
        return await unless_dropped(self.host.drops, line, work, TIMEOUT, grace=0.8)

    async def registers(self, address, transport, account):
        with Line(address, SYSTEM, transport) as phone:
            return await self.register(phone, account) == 200

    async def guesser(self, address, transport):
        """He takes a new port for each guess, and waits for the drop when his budget is used up."""
        for number in range(2 * BUDGET):
            if number == BUDGET:
                await within(TIMEOUT, lambda: self.host.drops(address))
            with Line(address, SYSTEM, transport) as line:
                if not await self.register(line, 3, f"wrong{number}"):
                    break
        checked = await self.asterisk.checked(address)
        self.check(f"a guesser over {transport} is stopped", 0 < checked <= BUDGET, f"{checked} passwords checked")

    async def mistype(self, line, account, times):
        for number in range(times):
            if not await self.register(line, account, f"typo{number}"):
                break
            await asyncio.sleep(0.1)
        # The leader adds up what the sensors send twice a second.
        await asyncio.sleep(1)

    async def await_host(self, transports=("tls", "udp")):
        """Waits until the host has read all reports and packets so far."""
        self.scanners += 1
        for index, transport in enumerate(transports):
            address = f"10.{9 + index}.{self.scanners}.7"
            with Line(address, SYSTEM, transport) as line:
                scan = line.request("OPTIONS", "100")
                scan.headers["User-Agent"] = "friendly-scanner"
                await line.exchange(scan, 1)

            async def is_listed(address=address):
                return address in {block["address"] for block in await self.host.blocks()}

            if not await within(TIMEOUT, is_listed):
                self.check(f"a scanner over {transport} is blocked", False)

    async def typos(self, address):
        with Line(address, SYSTEM) as phone:
            await self.mistype(phone, 4, 6)
            await self.await_host()
            is_listed = address in {block["address"] for block in await self.host.blocks()}
            self.check("six typos over udp block nobody", not is_listed and await self.register(phone, 4) == 200)

    async def office(self, address):
        phones = (5, 6, 7)
        works = [await self.registers(address, "tls", account) for account in phones]
        await self.await_host()
        with Line(address, SYSTEM) as adapter:
            await self.mistype(adapter, 8, 14)
        await self.await_host()
        works += [await self.registers(address, "tls", account) for account in phones]
        works.append(await self.registers(address, "udp", 9))
        self.check("an office with tls phones keeps its address, though an adapter there fails", all(works))


async def follow_page(index, program):
    trial = Trial(index, program)
    await trial.start()
    blocks = BLOCK.findall(PAGE.read_text().split("\n## Asterisk\n")[1].split("\n## ")[0])
    for language, text in blocks:
        await trial.follow(language, textwrap.dedent(text))
    trial.check("the section ends with a check", "palisade doctor" in blocks[-1][1])
    await asyncio.gather(trial.guesser("10.2.0.7", "tls"), trial.guesser("10.2.1.7", "udp"),
                         trial.typos("10.3.0.7"), trial.office("10.4.0.7"))
    trial.host.check()
    print(f"{trial.checks} checks, {trial.failed} failed")
    return 1 if trial.failed else 0


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--palisade", required=True, metavar="PATH")
    options = parser.parse_args()
    lab.main(lambda index: follow_page(index, options.palisade))

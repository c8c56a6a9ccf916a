"""Two Kamailios: one as installed, and one with a nonce for each source, as the manual advises."""

import re
from collections.abc import Iterable
from pathlib import Path

from labs.harness import Lab, sip
from labs.harness.line import Line
from labs.protection.machine import JUDGE, SECOND_SYSTEM, PbxHost
from labs.protection.pbx import Pbx
from labs.protection.waiting import LONG

CONFIGURATION = Path(__file__).with_name("kamailio.cfg")


class Kamailio(Pbx):
    name = "kamailio"

    def __init__(self, lab: Lab, host: PbxHost, accounts: Iterable[str]) -> None:
        super().__init__(lab, host, accounts, lab.folder / "kamailio.log")
        self.systems["shared"] = SECOND_SYSTEM

    def arguments(self, system: str) -> list[str]:
        return ["-l", f"udp:{system}:5060", "-l", f"tcp:{system}:5060"]

    def launch(self) -> None:
        rows = "".join(f"{name}:{sip.password_of(name)}\n" for name in self.accounts)
        for nonces, system in self.systems.items():
            folder = self.lab.folder / f"kamailio-{nonces}"
            folder.mkdir()
            (folder / "subscriber").write_text(f"username(string) password(string)\n{rows}")
            options = ["-f", CONFIGURATION, "-DD", "-E", "-m", 128, "-M", 8, "-w", folder, "-Y", folder]
            definitions = ["-A", f'ACCOUNTS="text://{folder}"', "-A", f"{nonces.upper()}_NONCES"]
            self.lab.start(self.name, "/usr/sbin/kamailio", *options, *definitions, *self.arguments(system))

    def wrong_passwords(self, text: str) -> Iterable[re.Match[str]]:
        return re.finditer(r"wrong password from (?P<source>[\d.]+) for (?P<account>[^@\s]*)", text)

    async def send_options(self, system: str, address: str) -> None:
        with Line(JUDGE, system) as line:
            await line.exchange(line.request("ASK", "judge", to=address), LONG)

"""Two Kamailios: one as installed, and one with a nonce for each source, as the manual advises."""

import re
from pathlib import Path

import sip
from lab import JUDGE, LONG, SECOND_SYSTEM, SYSTEM
from server import Server
from wire import Line


class Kamailio(Server):
    name = "kamailio"

    def __init__(self, lab, accounts, _partners=()):
        super().__init__(lab, accounts, lab.folder / "kamailio.log")
        self.systems = {"own": SYSTEM, "shared": SECOND_SYSTEM}

    def arguments(self, system):
        return ["-l", f"udp:{system}:5060", "-l", f"tcp:{system}:5060"]

    async def start(self):
        rows = "".join(f"{name}:{sip.password_of(name)}\n" for name in self.accounts)
        for nonces, system in self.systems.items():
            folder = self.lab.folder / f"kamailio-{nonces}"
            folder.mkdir()
            (folder / "subscriber").write_text(f"username(string) password(string)\n{rows}")
            self.lab.start(
                self.name, "/usr/sbin/kamailio", "-f", Path(__file__).with_name("kamailio.cfg"),
                *self.arguments(system), "-DD", "-E", "-m", "128", "-M", "8",
                "-w", folder, "-Y", folder, "-A", f'ACCOUNTS="text://{folder}"', "-A", f"{nonces.upper()}_NONCES")
        await self.await_start()

    def wrong_passwords(self, text):
        return re.finditer(r"wrong password from (?P<source>[\d.]+) for (?P<account>\S*)", text)

    async def send_options(self, system, address):
        with Line(JUDGE, system) as line:
            await line.exchange(line.request("ASK", "judge", to=address), LONG)

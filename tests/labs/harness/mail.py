"""A mail server on the router, and an administrator who gets Palisade's mails there."""

import re

from labs.harness.host import Host
from labs.harness.lab import Lab
from labs.harness.paths import TOOLS
from labs.harness.switch import GATEWAY
from labs.harness.waiting import wait

ADMINISTRATOR = "olga@example.net"
PORT = 2525
# The cluster needs these settings.
SETTINGS = f'[outside]\nallow = ["{GATEWAY}/32"]  # The mail server has a private address.'


class MailServer:
    def __init__(self, lab: Lab) -> None:
        self.mailbox = lab.folder / "mail"
        options = ["--nosetuid", "--listen", f"{GATEWAY}:{PORT}", "--class", "aiosmtpd.handlers.Mailbox"]
        lab.start("mail", TOOLS / "aiosmtpd/bin/python", "-m", "aiosmtpd", *options, self.mailbox)
        wait("the mail server runs", self.mailbox.exists)

    def connect(self, host: Host) -> None:
        """Has the cluster of this host send its mails here, beginning with a test."""
        host.palisade(f"user add {ADMINISTRATOR} --role administrator --password-stdin", "three plain words here")
        host.palisade(f"mail set --host {GATEWAY} --port {PORT} --encryption none --from palisade@example.net")
        host.palisade("mail test")

    def new_subjects(self) -> list[str]:
        """The subjects of the mails since the last call."""
        subjects = []
        for mail in sorted((self.mailbox / "new").iterdir(), key=lambda file: file.stat().st_mtime):
            subjects += re.findall(r"(?m)^Subject: (.*)", mail.read_text())[:1]
            mail.unlink()
        return subjects

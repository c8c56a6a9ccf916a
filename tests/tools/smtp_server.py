"""An SMTP server for the tests of mail: smtp_server.py FOLDER PASSWORD ADDRESS [PORT-FOR-STARTTLS].

It prints its ports for tls, starttls, none and its token endpoint (oauth_server.py), and writes each
mail to FOLDER/NUMBER.json, as Python's parser reads it. Files in FOLDER steer it:

  both.pem                 its certificate and key
  hold-before, hold-after  never answer the next mail, before or after taking it; renamed to held
  full                     the mailbox full@ is full
  back                     the mailbox gone@ exists
  limit                    the sender's limit for the day is used up
"""

import asyncio
import base64
import email
import email.policy
import json
import pathlib
import ssl
import sys

from aiosmtpd.smtp import SMTP, AuthResult
from oauth_server import Tokens

FOLDER = pathlib.Path(sys.argv[1])
PASSWORD = sys.argv[2]
ADDRESS = sys.argv[3]
STARTTLS_PORT = int(sys.argv[4]) if sys.argv[4:] else 0
TOKENS = Tokens(FOLDER, PASSWORD)


async def hold_if_asked(name):
    if (FOLDER / name).exists():
        (FOLDER / name).rename(FOLDER / "held")
        await asyncio.Event().wait()


class Mailboxes:
    count = 0

    async def handle_RCPT(self, _server, _session, envelope, address, _options):
        await hold_if_asked("hold-before")
        if address.startswith("gone@") and not (FOLDER / "back").exists():
            return "550 5.1.1 No such mailbox"
        if address.startswith("full@") and (FOLDER / "full").exists():
            return "452 4.2.2 The mailbox is full"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def auth_XOAUTH2(self, server, arguments):
        """Refuses a token as Google does: with a challenge, which the client answers with an empty line."""
        if TOKENS.opens(base64.b64decode(arguments[1]).decode()):
            return AuthResult(success=True, auth_data=True)
        await server.challenge_auth(b'{"status":"401"}')
        return AuthResult(success=False, handled=False)

    async def handle_DATA(self, _server, session, envelope):
        if (FOLDER / "limit").exists():
            return "550 5.4.5 No more mail is taken from this account today"
        mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
        self.count += 1
        read = {name.lower(): str(value) for name, value in mail.items()}
        read.update(
            number=self.count,
            ehlo=session.host_name,
            headers=sorted(mail.keys()),
            recipients=envelope.rcpt_tos,
            text=mail.get_body(["plain"]).get_content(),
            html=mail.get_body(["html"]).get_content(),
            defects=[repr(defect) for part in mail.walk() for defect in part.defects],
        )
        (FOLDER / "new").write_text(json.dumps(read))
        (FOLDER / "new").rename(FOLDER / f"{self.count:04}.json")
        await hold_if_asked("hold-after")
        return "250 OK"


def authenticate(_server, _session, _envelope, _mechanism, login):
    return AuthResult(success=(login.login, login.password) == (b"pbx", PASSWORD.encode()), handled=False)


async def main():
    # Microsoft takes such lines, and its tokens need them.
    SMTP.line_length_limit = SMTP.command_size_limit = 12_288
    SMTP.command_size_limits.default_factory = lambda: 12_288
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(FOLDER / "both.pem")
    older = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    older.load_cert_chain(FOLDER / "both.pem")
    older.maximum_version = ssl.TLSVersion.TLSv1_2
    mailboxes = Mailboxes()
    loop = asyncio.get_running_loop()

    async def listen(from_start=None, port=0, **options):
        def session():
            return SMTP(mailboxes, hostname="mail.test", authenticator=authenticate, enable_SMTPUTF8=True, **options)

        server = await loop.create_server(session, ADDRESS, port, ssl=from_start)
        return server.sockets[0].getsockname()[1]

    print(
        await listen(tls, auth_required=True, auth_require_tls=False),
        await listen(port=STARTTLS_PORT, tls_context=older, require_starttls=True, auth_required=True, auth_exclude_mechanism=["PLAIN"]),
        await listen(),
        TOKENS.listen(ADDRESS, tls),
        flush=True,
    )
    await asyncio.Event().wait()


asyncio.run(main())

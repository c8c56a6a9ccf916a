#!/usr/bin/env python3
"""Compares the phones, calls and trunks that a host shows with those of a real Asterisk.

Needs root. Exits with 1 if a check fails, and with 2 if it cannot run.
"""

import argparse
import asyncio
import contextlib
import re
import stat

import lab
import sip
from asterisk import Asterisk, section
from host import Host
from lab import LONG, SYSTEM, SetupError, within
from wire import Line

MODULES = (
    "res_pjsip_sdp_rtp", "res_pjsip_outbound_registration", "res_pjsip_outbound_authenticator_digest",
    "pbx_config", "app_dial", "bridge_simple", "codec_ulaw",
)
ACCOUNTS = [str(number) for number in range(100, 140)]
# Asterisk ends the calls of these when no media comes.
VANISHING = ACCOUNTS[30:]
# This one may have two contacts.
SHARED = "101"
CARRIERS = {"10.9.0.1": "200 OK", "10.9.0.2": "403 Forbidden"}
DIALPLAN = """[default]
exten => 1,1,Answer()
 same => n,Wait(3600)
exten => 2,1,Busy()
exten => 3,1,Congestion()
exten => 4,1,Ringing()
 same => n,Wait(3600)
exten => _1XX,1,Dial(PJSIP/${EXTEN})
"""
ANSWERS, BUSY, FAILS, RINGS = "1234"
AT_ONCE = 6


def pjsip_conf():
    parts = [section("global", type="global", taskprocessor_overload_trigger="none",
                     contact_expiration_check_interval=1),
             section("udp", type="transport", protocol="udp", bind=f"{SYSTEM}:5060"),
             section("tcp", type="transport", protocol="tcp", bind=f"{SYSTEM}:5060"),
             section("carrier", type="auth", username="line", password="secret")]
    for name in ACCOUNTS:
        parts.append(section(name, type="endpoint", auth=name, aors=name, allow="ulaw", direct_media="no",
                             rewrite_contact="yes", rtp_timeout=2 if name in VANISHING else 0))
        parts.append(section(name, type="aor", max_contacts=1 + (name == SHARED), remove_existing="yes",
                             minimum_expiration=1))
        parts.append(section(name, type="auth", username=name, password=sip.password_of(name)))
    for address in CARRIERS:
        parts.append(section(address, type="registration", outbound_auth="carrier", server_uri=f"sip:{address}",
                             client_uri=f"sip:line@{address}"))
    return "".join(parts)


def offer(message, address):
    message.headers["Content-Type"] = "application/sdp"
    message.body = f"v=0\r\no=- 1 1 IN IP4 {address}\r\ns=-\r\nc=IN IP4 {address}\r\nt=0 0\r\nm=audio 4000 RTP/AVP 0\r\n"


class Carrier(Line):
    """Challenges a REGISTER, and gives its verdict on credentials."""

    def take(self, data):
        fields = sip.Received(data).fields
        answer = sip.response(CARRIERS[self.source[0]] if "Authorization" in fields else "401 Unauthorized", fields)
        answer.headers |= {"Contact": fields["Contact"], "Expires": "3600",
                           "WWW-Authenticate": f'Digest realm="carrier", nonce="{sip.token()}"'}
        self.write(bytes(answer))


class Phone(Line):
    """Answers every call, and makes one call at a time."""

    def __init__(self, account, address=None, transport="udp"):
        super().__init__(address or f"10.1.{account}.1", SYSTEM, transport)
        self.account = account
        self.rings = asyncio.Event()

    def take(self, data):
        message = sip.Received(data)
        method = message.fields.get("CSeq", " ").split(" ")[1]
        if message.status == 180:
            self.rings.set()
        elif message.status:
            super().take(data)
        elif method == "INVITE":
            answer = sip.response("200 OK", message.fields)
            answer.headers["Contact"] = f"<sip:{self.account}@{self.source[0]}:{self.source[1]}>"
            offer(answer, self.source[0])
            self.write(bytes(answer))
        elif method != "ACK" and self.account not in VANISHING:
            super().take(data)

    async def sign_on(self, seconds):
        status = await self.register(self.account, LONG, change=lambda it: it.headers.update(Expires=seconds))
        if status != 200:
            raise SetupError(f"the REGISTER of {self.account} got {status}")

    def following(self, invite, method, response=None, number=2):
        """A request with the Call-ID and the tags of an INVITE."""
        message = self.request(method, self.account)
        message.first = invite.first.replace("INVITE", method)
        message.headers |= {name: invite.headers[name] for name in ("From", "To", "Call-ID")}
        message.headers["CSeq"] = f"{number} {method}"
        if response:
            message.headers["To"] = response.fields["To"]
        if method == "CANCEL" or (response and 300 <= response.status):
            message.headers["Via"] = invite.headers["Via"]
        return message

    async def invite(self, message, number):
        response = await self.exchange(message, LONG)
        if not response:
            raise SetupError(f"the INVITE of {self.account} got no answer")
        self.write(bytes(self.following(message, "ACK", response, number)))
        return response

    async def call(self, number, expected):
        """Makes a call, which is cancelled if it only rings. Returns the BYE that ends it."""
        first = self.request("INVITE", self.account, number)
        offer(first, self.source[0])
        challenge = (await self.invite(first, 1)).challenge()
        second = self.following(first, "INVITE")
        offer(second, self.source[0])
        parameters = sip.digest(second, self.account, sip.password_of(self.account), challenge)
        second.more.append((challenge.header, sip.credentials(parameters)))
        self.rings.clear()
        answer = asyncio.ensure_future(self.invite(second, 2))
        if number == RINGS:
            await asyncio.wait_for(self.rings.wait(), LONG)
            self.write(bytes(self.following(second, "CANCEL")))
        response = await answer
        if response.status != expected:
            raise SetupError(f"the call of {self.account} to {number} got {response.status}")
        return self.following(second, "BYE", response, 3)


class Trial:
    def __init__(self, index, program, lines):
        self.lab = index
        self.host = Host(index, program)
        self.failed = 0
        self.asterisk = Asterisk(index, ACCOUNTS, modules=MODULES)
        (self.asterisk.etc / "pjsip.conf").write_text(pjsip_conf())
        (self.asterisk.etc / "extensions.conf").write_text(DIALPLAN)
        self.phones = [lines.enter_context(Phone(account)) for account in ACCOUNTS]

    def check(self, what, holds, seen=""):
        self.failed += not holds
        print(f"{'ok' if holds else 'FAILED'}: {what}" + (f": {seen}" if seen else ""))

    async def service(self):
        return (await self.host.rows("/endpoints"))[0].get("service") or {"phones": None, "calls": None, "trunks": []}

    async def console(self, line):
        return (await self.lab.ask(*self.asterisk.command("-rx", line)))[1]

    async def counts_of_asterisk(self):
        contacts = re.search(r"Objects found: (\d+)", await self.console("pjsip show contacts"))
        calls = re.search(r"(\d+) active call", await self.console("core show calls"))
        return int(contacts[1]) if contacts else 0, int(calls[1])

    async def await_service(self, what, holds):
        async def is_reached():
            return holds(await self.service())

        self.check(what, await within(LONG, is_reached, 0.2), await self.service())

    async def compare(self, what, phones, calls):
        """Both must come to rest at these counts."""
        async def rests():
            return await self.counts_of_asterisk() == (phones, calls)

        if not await within(LONG, rests, 0.2):
            raise SetupError(f"{what}: Asterisk counts {await self.counts_of_asterisk()}, not {phones, calls}")
        await self.await_service(what, lambda service: (service["phones"], service["calls"]) == (phones, calls))

    async def start(self):
        await asyncio.gather(self.host.start(), self.asterisk.start())
        await self.host.command("settings", "endpoints", "set", SYSTEM, "pbx")
        self.check("at first the phones are unknown", (await self.service())["phones"] is None)

        async def is_known():
            await self.phones[0].sign_on(2)
            return (await self.service())["phones"] is not None

        self.check("they are known once every phone has had to refresh", await within(LONG, is_known, 0.2))
        for address in CARRIERS:
            await self.console(f"pjsip send register {address}")

    async def register(self, lines):
        """Leaves 36 contacts."""
        for phone in self.phones:
            await phone.sign_on(3600)
        for phone in self.phones[2:5]:
            await phone.sign_on(2)
        for phone in self.phones[5:7]:
            await phone.sign_on(0)
        # A second contact, one that replaces another, and one over TCP that does so too.
        for account, transport in ((SHARED, "udp"), ("107", "udp"), ("108", "tcp")):
            await lines.enter_context(Phone(account, "10.2.0.1", transport)).sign_on(3600)
        with Line("10.3.0.1", SYSTEM) as unknown_source:
            await unknown_source.register("105", LONG, "wrong")

    async def make_calls(self, count):
        """Of six calls one fails, and one never sends its BYE."""
        async def caller(number):
            phone = self.phones[20 + number]
            vanishing = self.phones[30 + number]
            for index in range(number, count, AT_ONCE):
                kind = (index // AT_ONCE + number) % 6
                if kind == 0:
                    await vanishing.call(ANSWERS, 200)
                elif kind < 3:
                    await phone.exchange(await phone.call(ANSWERS if kind == 1 else "110", 200), LONG)
                else:
                    await phone.call(*((BUSY, 486), (FAILS, 503), (RINGS, 487))[kind - 3])
                # A phone that dials faster than this would be blocked.
                await asyncio.sleep(0.25)

        await asyncio.gather(*map(caller, range(AT_ONCE)))

    async def run(self, calls, lines):
        await self.start()
        await self.register(lines)
        await self.compare("phones that expire, sign off, move or share an account", 36, 0)
        lapsed = sorted(row["account"] for row in await self.host.rows(f"/phones?system={SYSTEM}") if not row["registered"])
        self.check("the expired ones are listed as lapsed", lapsed == ACCOUNTS[2:5], lapsed)
        held = [(phone, await phone.call(number, 200))
                for phone, number in zip(self.phones[11:15], (ANSWERS, ANSWERS, "115", "116"), strict=True)]
        await self.make_calls(calls // 2)
        await self.compare(f"four calls go on after {calls // 2} others", 36, 4)
        states = [("10.9.0.1", "registered", None), ("10.9.0.2", "refused", 403)]
        await self.await_service("one trunk is registered and one refused", lambda service: states == [
            (trunk["registrar"], trunk["state"], trunk["status"]) for trunk in service["trunks"]])
        await self.host.restart()
        await self.compare("after a restart of Palisade", 36, 4)
        mode = stat.S_IMODE((self.host.data / "phones").stat().st_mode)
        self.check("only its user can read the file", mode == 0o600, oct(mode))
        await self.make_calls(calls - calls // 2)
        for phone, bye in held[1:3]:
            await phone.exchange(bye, LONG)
        await self.compare(f"two of the four have ended, after {calls} others", 36, 2)
        await self.await_service("a sixth has failed", lambda service: 14 <= service["failed_percent"] <= 17)
        await self.damage_file()
        return 1 if self.failed else 0

    async def damage_file(self):
        self.host.process.terminate()
        await asyncio.to_thread(self.host.process.wait, LONG)
        file = self.host.data / "phones"
        file.write_bytes(file.read_bytes()[:-20])
        await self.host.start()
        await self.phones[0].sign_on(3600)
        await self.await_service("with a damaged file the counts are unknown", lambda service: (
            service.get("state"), service["phones"], service["calls"]) == ("answering", None, None))


async def compare(index, program, calls):
    with contextlib.ExitStack() as lines:
        for address in CARRIERS:
            lines.enter_context(Carrier(address, SYSTEM, port=5060))
        return await Trial(index, program, lines).run(calls, lines)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--palisade", required=True, metavar="PATH")
    parser.add_argument("--calls", type=int, default=1000)
    options = parser.parse_args()
    lab.main(lambda index: compare(index, options.palisade, options.calls))

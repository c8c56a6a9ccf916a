"""Customers' telephone systems, their carrier and their phones, on the switch of a rack.

    carrier 10.77.0.250 ──trunk── reference guest 10.77.0.20 and up ──── baresip 10.77.0.200 and up

A call from the carrier rings the customer's phone for a moment, and then leaves a voicemail that is
named after the caller's number.
"""

import contextlib
import itertools
import json
import queue
import re
import shutil
import socket
import struct
import subprocess
import threading
import time
from pathlib import Path
from typing import Self

from rack import Failure, Host, Rack, SetupError, run, wait

# `rack` has put tests/protection first on the path.
# isort: split
import sip

CARRIER = ("10.77.0.250", 5060)
VOICEMAILS = "/var/spool/asterisk/voicemail"
PACKET_SECONDS = 0.02
# Seconds after which the carrier gives a call up. Ringing and recording take three.
GIVES_UP = 12
MODULES = ("app_dial app_record format_pcm func_callerid res_pjsip_outbound_registration "
           "res_pjsip_endpoint_identifier_ip")
# A shell script that makes the reference guest one customer's system.
SET_UP = """set -e
cd /etc/asterisk
for module in {modules}; do echo "load = $module.so"; done >>modules.conf
echo '[startup_commands]' >cli.conf
install -d -o asterisk -g asterisk {voicemails}
cat >>pjsip.conf <<'END'
[carrier]
type = registration
server_uri = sip:{carrier}
client_uri = sip:{number}@{carrier}
contact_user = {number}
expiration = 20
retry_interval = 2
max_retries = 1000000
max_random_initial_delay = 1
[carrier]
type = endpoint
context = carrier
allow = !all,ulaw
rtp_symmetric = yes
[carrier]
type = identify
endpoint = carrier
match = {carrier}
END
cat >>extensions.conf <<'END'
[carrier]
exten => {number},1,Dial(PJSIP/100,1)
 same => n,Answer()
 same => n,Record({voicemails}/${{CALLERID(num)}}.ulaw,0,1,qk)
 same => n,Hangup()
END
"""


def add_address(address: str) -> None:
    run("ip", "address", "replace", f"{address}/24", "dev", "switch")


class Carrier:
    """Sends the calls for a number to the address that has registered it last."""

    def __init__(self) -> None:
        add_address(CARRIER[0])
        self.wire, self.media = socket.socket(type=socket.SOCK_DGRAM), socket.socket(type=socket.SOCK_DGRAM)
        self.wire.bind(CARRIER)
        self.wire.settimeout(0.2)
        self.media.bind((CARRIER[0], 0))
        self.contacts: dict[str, tuple[str, int]] = {}
        # Every address that has ever registered each number.
        self.registrants: dict[str, set[str]] = {}
        self.messages: queue.Queue[sip.Received] = queue.Queue(maxsize=1000)
        self.is_over, self.thread = False, threading.Thread(target=self.serve)

    def __enter__(self) -> Self:
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.is_over = True
        self.thread.join()
        self.wire.close()
        self.media.close()

    def serve(self) -> None:
        while not self.is_over:
            with contextlib.suppress(OSError, queue.Full):
                data, sender = self.wire.recvfrom(4096)
                self.receive(sip.Received(data), sender)

    def receive(self, said: sip.Received, sender: tuple[str, int]) -> None:
        answer = sip.response("200 OK", said.fields)
        if said.text.startswith("REGISTER "):
            number = said.fields["To"].partition("sip:")[2].partition("@")[0]
            self.contacts[number] = sender
            self.registrants.setdefault(number, set()).add(sender[0])
            answer.headers |= {"Contact": said.fields.get("Contact", ""), "Expires": "20"}
        else:
            self.messages.put_nowait(said)
        if not said.status:
            self.wire.sendto(bytes(answer), sender)

    def session(self) -> str:
        return "\r\n".join([
            "v=0", f"o=- 1 1 IN IP4 {CARRIER[0]}", "s=-", f"c=IN IP4 {CARRIER[0]}", "t=0 0",
            f"m=audio {self.media.getsockname()[1]} RTP/AVP 0", ""])

    def call(self, number: str, caller: str) -> bool:
        """Whether the system has answered, has recorded, and has hung up."""
        if not (system := self.contacts.get(number)):
            return False
        invite = sip.request("INVITE", caller, CARRIER, system[0], to=number)
        invite.headers["Content-Type"] = "application/sdp"
        invite.body = self.session()
        self.wire.sendto(bytes(invite), system)
        began, port, is_heard = time.monotonic(), 0, False
        for sent in itertools.count():
            if began + (GIVES_UP if is_heard else 2) < time.monotonic():
                return False
            if port:
                self.media.sendto(struct.pack("!BBHII", 0x80, 0, sent, sent * 160, 1) + b"\x55" * 160, (system[0], port))
            with contextlib.suppress(queue.Empty):
                said = self.messages.get(timeout=PACKET_SECONDS)
                if said.fields.get("Call-ID") != invite.headers["Call-ID"]:
                    continue
                is_heard = True
                if said.text.startswith("BYE "):
                    return bool(port)
                if 200 <= said.status:
                    self.acknowledge(invite, said, system)
                    if said.status != 200:
                        return False
                    port = int(said.text.partition("m=audio ")[2].split()[0])
        return False

    def acknowledge(self, invite: sip.Message, answer: sip.Received, system: tuple[str, int]) -> None:
        headers = {name: invite.headers[name] for name in ("Via", "Max-Forwards", "From", "Call-ID")}
        if answer.status == 200:
            headers["Via"] += "a"
        headers |= {"To": answer.fields["To"], "CSeq": "1 ACK"}
        self.wire.sendto(bytes(sip.Message(invite.first.replace("INVITE", "ACK"), headers)), system)


class Phone:
    """A baresip that registers once an hour, as desk phones do, and answers no call."""

    # Seconds of a registration, and further lines of the configuration.
    registers_for, settings = 3600, ""

    def __init__(self, folder: Path, address: str, system: str, place: int = 0) -> None:
        """Phones at one address differ in `place`, which gives each its account and its ports."""
        if not shutil.which("baresip"):
            raise SetupError("baresip is missing: run scripts/setup.sh test")
        add_address(address)
        folder.mkdir()
        self.folder, self.account, self.control = folder, str(100 + place), (address, 4444 + place)
        (folder / "accounts").write_text(
            f"<sip:{self.account}@{system}>;auth_pass={sip.password_of(self.account)};regint={self.registers_for}\n")
        modules = "module g711.so\n" + "".join(f"module_app {name}.so\n" for name in ("account", "menu", "ctrl_tcp"))
        (folder / "config").write_text(
            f"sip_listen {address}:{5060 + 2 * place}\nnet_interface {address}\ncall_max_calls 16\nctrl_tcp_listen {address}:{self.control[1]}\n"
            f"module_path /usr/lib/baresip/modules\n{modules}{self.settings}")
        self.switch_on()

    def switch_on(self) -> None:
        with open(self.folder / "baresip.log", "a") as log:
            self.process = subprocess.Popen(["baresip", "-4", "-f", self.folder], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.events, self.heard = socket.socket(), ""
        wait("the phone starts", lambda: self.events.connect_ex(self.control) == 0)
        self.events.setblocking(False)

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        self.events.close()

    def has_rung(self, caller: str) -> bool:
        with contextlib.suppress(BlockingIOError):
            while part := self.events.recv(1 << 16):
                self.heard += part.decode()
        events = (json.loads(event) for event in re.findall(r'\{"event".*?\}(?=,)', self.heard))
        return any(event["type"] == "CALL_INCOMING" and f"sip:{caller}@" in event["peeruri"] for event in events)


class Customer:
    """A partition with one server, one number at the carrier, and one phone."""

    def __init__(self, rack: Rack, name: str, host: Host, guest: Path) -> None:
        place = len(rack.addresses)
        self.name, self.server, self.number = name, f"{name}-pbx", f"555010{place}"
        self.address = rack.addresses[self.server] = f"10.77.0.{20 + place}"
        # The callers whose voicemails the system has acknowledged.
        self.voicemails: set[str] = set()
        host.palisade(f"partition add {name}")
        host.palisade(f"vps create {self.server} --partition {name} --host {host.name} --network LAN --address {self.address} "
                      f"--image {guest.resolve()} --memory 384M --grace 30 --root-password-stdin", "Vb7-kq2-Lm9x")
        script = SET_UP.format(modules=MODULES, voicemails=VOICEMAILS, carrier=CARRIER[0], number=self.number)
        host.inside(self.server, "sh", given=script)
        host.inside(self.server, "systemctl", "restart", "asterisk")
        self.phone = Phone(rack.folder / f"phone-{name}", f"10.77.0.{200 + place}", self.address)
        rack.callback(self.phone.close)


class Exchange:
    """The carrier and all customers."""

    def __init__(self, rack: Rack) -> None:
        self.carrier = rack.enter_context(Carrier())
        self.customers: list[Customer] = []
        self.callers = (str(number) for number in itertools.count(7000001))

    def try_call(self, customer: Customer) -> bool:
        """Whether the customer's phone has rung, and a voicemail is left."""
        caller = next(self.callers)
        is_recorded = self.carrier.call(customer.number, caller)
        if is_recorded:
            customer.voicemails.add(caller)
        for other in self.customers:
            if other is not customer and other.phone.has_rung(caller):
                raise Failure(f"a call for {customer.name} has rung the phone of {other.name}")
            if strangers := self.carrier.registrants.get(other.number, set()) - {other.address}:
                raise Failure(f"the trunk of {other.name} was registered from {', '.join(strangers)}")
        return is_recorded and customer.phone.has_rung(caller)

    def ring(self, customer: Customer) -> None:
        wait(f"the phone of {customer.name} rings", lambda: self.try_call(customer), pause=1)

    def stays_silent(self, customer: Customer) -> None:
        count = len(customer.voicemails)
        if self.try_call(customer) or count != len(customer.voicemails):
            raise Failure(f"{customer.server} takes a call, although it must not run")


def voicemails_in(host: Host, server: str) -> set[str]:
    files = host.inside(server, "find", VOICEMAILS, "-name", "*.ulaw", "-size", "+0")
    return {Path(line).stem for line in files.split()}

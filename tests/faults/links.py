#!/usr/bin/env python3
"""Breaks the way of a call at every link, one at a time, and compares what Palisade shows with what the phones find.

    tests/faults/links.py --palisade target/release/palisade [LINK ...]

    three baresip ── office's line ── uplink ── bridge ── port ── reference guest ── trunk ── carrier

Needs root. The phones call outside numbers all the time, and each call needs the guest's database and
its disk. While their calls fail, an alert must name the side of the break, none may name another side,
and the server must not be shown as fine. After the repair the calls must work, and the alerts end.
Exits with 1 if the product fails, and with 2 if the test cannot run.
"""

import argparse
import contextlib
import http.server
import ipaddress
import itertools
import json
import select
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from countries import write_countries
from rack import (
    GATEWAY,
    Failure,
    Rack,
    Row,
    SetupError,
    SplitHost,
    add_address,
    command_of,
    exit_on_signals,
    family,
    run,
    wait,
)
from softphones import Baresip
from telephony import CARRIER, Carrier

# `rack` has put tests/protection first on the path.
# isort: split
import sip
from asterisk import LAYOUT

SERVER = "pbx"
CUSTOMER = "acme"
ADDRESS = "10.77.0.20"
TRUNK = "5550100"
OFFICE = "198.51.100.10"
COUNTRY = "DE"
RECORDINGS = "/var/spool/asterisk/recordings"
# The kinds of alerts that blame each side. Other kinds say nothing about the path of a call.
SIDES = {
    "office": {"phones-gone"},
    "host": {"uplink-down", "host-stalled", "host-inactive", "engines-down", "server-off-network", "server-failed"},
    "system": {"server-silent", "system-silent", "registrations-failing", "calls-failing", "server-disk-full", "server-keeps-ending"},
    "carrier": {"trunk-unregistered", "carrier-failing"},
    "block": {"phones-blocked"},
}
SIDE_OF = {kind: side for side, kinds in SIDES.items() for kind in kinds}
# Seconds. The goals are printed, and fail no run.
ALERT_GOAL = 60
FAILOVER_GOAL = 40
# A phone gives a call up after this time, and begins one at most so often.
GIVES_UP = 4
CALLS_EVERY = 3
# A break lasts long enough for an alert to blame a wrong side: the office, and the carrier if the
# break also cuts the trunk.
LASTS = 30
LASTS_WITHOUT_TRUNK = 45
# All calls must work for this long before a break counts as harmless, or as repaired by Palisade.
WORKS_FOR = 10

MODULES = ("app_dial app_system bridge_simple func_odbc res_pjsip_outbound_registration "
           "res_pjsip_endpoint_identifier_ip")
# A shell script that makes the reference guest a system whose calls go to the carrier. It answers 503 if it
# cannot look the route up, or cannot store the beginning of the recording.
SET_UP = rf"""set -e
until systemctl is-active --quiet asterisk 2>/dev/null; do sleep 0.2; done
cd /etc/asterisk
for module in {MODULES}; do echo "load = $module.so"; done >>modules.conf
echo '[startup_commands]' >cli.conf
echo 'negative_connection_cache = 1' >>res_odbc.conf
install -d -o asterisk -g asterisk {RECORDINGS}
sed -i 's/^type = aor$/&\nqualify_frequency = 3\nminimum_expiration = 10/; s/^type = endpoint$/&\ndirect_media = no/' pjsip.conf
cat >>/etc/mysql/pbx.sql <<'END'
CREATE TABLE IF NOT EXISTS pbx.routes (prefix CHAR(1) PRIMARY KEY, trunk VARCHAR(20)) ENGINE InnoDB;
INSERT IGNORE INTO pbx.routes VALUES ('0', 'carrier');
END
cat >func_odbc.conf <<'END'
[ROUTE]
dsn = pbx
readsql = SELECT trunk FROM routes WHERE prefix = '0'
END
cat >>pjsip.conf <<'END'
[carrier]
type = registration
server_uri = sip:{CARRIER[0]}
client_uri = sip:{TRUNK}@{CARRIER[0]}
contact_user = {TRUNK}
expiration = 20
retry_interval = 2
forbidden_retry_interval = 2
max_retries = 1000000
max_random_initial_delay = 1
[carrier]
type = endpoint
aors = carrier
from_user = {TRUNK}
allow = !all,ulaw
direct_media = no
[carrier]
type = aor
contact = sip:{CARRIER[0]}
qualify_frequency = 3
[carrier]
type = identify
endpoint = carrier
match = {CARRIER[0]}
END
cat >>extensions.conf <<'END'
[phones](+)
exten => _0X.,1,Set(TRUNK=${{ODBC_ROUTE()}})
 same => n,GotoIf($["${{TRUNK}}" = ""]?fail)
 same => n,System(dd if=/dev/urandom of={RECORDINGS}/${{UNIQUEID}} bs=64k count=1 conv=fsync)
 same => n,GotoIf($["${{SYSTEMSTATUS}}" != "SUCCESS"]?fail)
 same => n,Dial(PJSIP/${{EXTEN}}@${{TRUNK}})
 same => n,Hangup()
 same => n(fail),Hangup(34)
END
systemctl restart mariadb asterisk
"""
# btrfs releases reserved space at a commit, so one pass leaves some free.
FILL = """mkdir /filling
for pass in 1 2 3; do
    for size in 64M 4M 256K 16K; do
        while fallocate -l $size "$(mktemp -p /filling)"; do :; done
        sync -f /
    done
done 2>/dev/null
"""


class OutboundCarrier(Carrier):
    """Answers each call of a trunk whose account is open."""

    def __init__(self) -> None:
        super().__init__()
        # The status with which it refuses each method.
        self.refusals: dict[str, str] = {}

    def receive(self, message: sip.Received, sender: tuple[str, int]) -> None:
        method = message.text.partition(" ")[0]
        if message.status or method == "ACK":
            return
        refusal = self.refusals.get(method)
        if method == "REGISTER" and not refusal:
            super().receive(message, sender)
            return
        answer = sip.response(refusal or "200 OK", message.fields)
        if method == "INVITE" and not refusal:
            answer.headers |= {"Contact": f"<sip:{CARRIER[0]}>", "Content-Type": "application/sdp"}
            answer.body = self.session()
        self.wire.sendto(bytes(answer), sender)


@dataclass
class Call:
    began: float
    ended: float
    outcome: str

    @property
    def works(self) -> bool:
        return self.outcome == "answered"


class Caller(Baresip):
    """A phone that calls one outside number after the other, and hangs up when it is answered."""

    settings = "module aubridge.so\naudio_source aubridge,room\naudio_player aubridge,room\n"
    numbers = itertools.count(301230001)

    def __init__(self, folder: Path, index: int, calls: list[Call]) -> None:
        add_address(OFFICE)
        super().__init__(folder, OFFICE, ADDRESS, index, registers_for=20)
        self.calls = calls
        self.unread = b""
        self.must_register = False
        self.is_over = False
        self.thread = threading.Thread(target=self.keep_calling)
        self.thread.start()

    def close(self) -> None:
        self.is_over = True
        self.thread.join()
        super().close()

    def order(self, command: str, parameters: str = "") -> None:
        text = json.dumps({"command": command, "params": parameters})
        self.events.sendall(f"{len(text)}:{text},".encode())

    def events_until(self, end: float) -> Iterator[Row]:
        while not self.is_over and (left := end - time.monotonic()) > 0:
            length, colon, rest = self.unread.partition(b":")
            if colon and int(length) < len(rest):
                event = json.loads(rest[:int(length)])
                self.unread = rest[int(length) + 1:]
                self.must_register |= event.get("type") == "REGISTER_FAIL"
                yield event
            elif select.select([self.events], [], [], left)[0]:
                if not (part := self.events.recv(1 << 16)):
                    raise SetupError(f"phone {self.account} has ended")
                self.unread += part

    def call(self) -> str:
        number = f"0{next(self.numbers)}"
        self.order("dial", f"sip:{number}@{ADDRESS}")
        for event in self.events_until(time.monotonic() + GIVES_UP):
            if number in event.get("peeruri", "") and event["type"] == "CALL_CLOSED":
                return str(event["param"])
            if number in event.get("peeruri", "") and event["type"] == "CALL_ESTABLISHED":
                self.order("hangup")
                return "answered"
        self.order("hangup")
        return "no answer"

    def keep_calling(self) -> None:
        while not self.is_over:
            began = time.monotonic()
            outcome = self.call()
            self.calls.append(Call(began, time.monotonic(), outcome))
            list(self.events_until(began + CALLS_EVERY))
            # After a failed registration baresip waits for up to a minute, and has no command that ends this.
            if self.must_register:
                super().close()
                self.unread = b""
                self.must_register = False
                self.switch_on()


class Feed(http.server.BaseHTTPRequestHandler):
    """A blocklist that names the office's network."""

    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f"{ipaddress.ip_network(f'{OFFICE}/24', strict=False)}\n".encode())

    def log_message(self, *_: object) -> None:
        pass


@dataclass
class View:
    """What Palisade shows: the server, and the open alerts that blame a side."""

    server: Row
    alerts: list[Row]

    @property
    def kinds(self) -> set[str]:
        return {alert["kind"] for alert in self.alerts}

    @property
    def sides(self) -> list[str]:
        """The sides that the server's own page blames."""
        return (self.server.get("service") or {}).get("failing") or []

    @property
    def is_fine(self) -> bool:
        return self.server["state"] == "running" and (self.server.get("service") or {}).get("state") == "answering"

    def __str__(self) -> str:
        service = self.server.get("service") or {}
        words = (self.server["state"], self.server.get("off_network"), service.get("state"), *self.sides)
        return "/".join(str(word) for word in words if word)


class Lab:
    """One customer's system on three hosts, its office and its carrier.

    Each method that is named after a link breaks it, yields, and repairs it.
    """

    def __init__(self, rack: Rack, guest: Path) -> None:
        self.rack = rack
        self.calls: list[Call] = []
        self.phones: list[Caller] = []
        self.unknown_sources = (f"{OFFICE.rpartition('.')[0]}.{last}" for last in range(100, 250))
        write_countries(countries := rack.folder / "countries.mmdb", {f"{OFFICE}/24": COUNTRY})
        rack.start(f'[geo]\ndatabase = "{countries}"  # The office needs a country.\n'
                   f'[outside]\nallow = ["{GATEWAY}/32"]  # The feed has a private address.', pool="6G", kind=SplitHost)
        self.carrier = rack.enter_context(OutboundCarrier())
        # The server's host, and the host that is queried about it.
        self.host = rack.hosts[0]
        self.other = rack.hosts[2]
        self.do(f"customer add {CUSTOMER}")
        self.host.palisade(f"server add {SERVER} --customer {CUSTOMER} --host h1 --network LAN --address {ADDRESS} --disk 1G "
                           f"--image {guest.resolve()} --memory 384M --grace 30 --root-password-stdin", "Vb7-kq2-Lm9x")
        self.inside(SET_UP)
        rack.copy_routinely()
        for index in range(3):
            self.phones.append(Caller(rack.folder / f"phone-{index}", index, self.calls))
            rack.callback(self.phones[-1].close)
            time.sleep(CALLS_EVERY / 3)

    def do(self, line: str) -> str:
        return self.other.palisade(line, seconds=60)

    def inside(self, script: str) -> None:
        self.host.inside(SERVER, "sh", stdin=script)

    def look(self) -> View:
        alerts = self.other.read("/alerts")["items"]
        return View(self.other.read(f"/vps/{SERVER}?usage=false"), [alert for alert in alerts if alert["kind"] in SIDE_OF])

    def calls_since(self, moment: float) -> list[Call]:
        if not all(phone.thread.is_alive() for phone in self.phones):
            raise SetupError("a phone has ended")
        return [call for call in self.calls if moment <= call.began]

    def has_worked(self, since: float, seconds: float) -> bool:
        """Whether only answered calls were begun in the last seconds, and all of these after `since`."""
        begin = time.monotonic() - seconds
        calls = self.calls_since(begin)
        return since <= begin and len(self.phones) <= len(calls) and all(call.works for call in calls)

    def answers_unknown_source(self) -> bool:
        """Whether an unknown source in the office's network gets an answer."""
        add_address(address := next(self.unknown_sources))
        with socket.socket(type=socket.SOCK_DGRAM) as phone:
            phone.bind((address, 0))
            phone.sendto(bytes(sip.request("OPTIONS", "104", phone.getsockname(), ADDRESS)), (ADDRESS, 5060))
            return bool(select.select([phone], [], [], 1)[0])

    def host_on_the_wire(self, mac: str) -> str | None:
        """The host behind which the switch last saw this MAC address."""
        return next((row["ifname"] for row in json.loads(run("bridge", "-json", "fdb", "show", "br", "switch")) if row["mac"] == mac), None)

    def office_line(self) -> Iterator[None]:
        self.rack.drop(f"ip saddr {OFFICE}", f"ip daddr {OFFICE}")
        yield
        self.rack.heal()

    def uplink(self) -> Iterator[None]:
        host = self.host
        run("ip", "link", "set", host.name, "down")
        yield
        run("ip", "link", "set", host.name, "up")

    def uplink_without_failover(self) -> Iterator[None]:
        self.do(f"server set {SERVER} --failover manual  # The server would leave the break behind, as in `failover-uplink`.")
        yield from self.uplink()
        wait("the alert about the uplink ends", lambda: "uplink-down" not in self.look().kinds, pause=1)
        self.do(f"server set {SERVER} --failover default")

    def bridge(self) -> Iterator[None]:
        self.host.run("ip", "link", "delete", "br0")
        yield
        self.host.make_bridge()

    def port(self) -> Iterator[None]:
        ports = json.loads(self.host.run("ip", "-json", "link", "show", "master", "br0"))
        [port] = [port["ifname"] for port in ports if port["ifname"] != "eth0" and not port["ifname"].startswith("probe")]
        self.host.run("ip", "link", "set", port, "nomaster")
        yield
        self.host.run("ip", "link", "set", port, "master", "br0")

    def nic(self) -> Iterator[None]:
        self.inside("ip link set eth0 down")
        yield
        self.inside(f"ip link set eth0 up && ip route replace default via {GATEWAY}")

    def address(self) -> Iterator[None]:
        self.inside(f"ip address delete {ADDRESS}/24 dev eth0")
        yield
        self.inside(f"ip address replace {ADDRESS}/24 dev eth0 && ip route replace default via {GATEWAY}")

    def firewall(self) -> Iterator[None]:
        # The guest has no `nft`, so that of this machine writes the rules of its network.
        process = next(pid for pid in family(self.host.init) if command_of(pid)[:1] == ["/usr/sbin/asterisk"])
        nft = ("nsenter", f"--target={process}", "--net", "nft")
        run(*nft, "add table inet guest; add chain inet guest input { type filter hook input priority 0; }; "
                  "add rule inet guest input iifname eth0 udp dport 5060 drop")
        yield
        run(*nft, "delete table inet guest")

    def sip_process(self) -> Iterator[None]:
        self.inside("systemctl stop asterisk")
        yield
        self.inside("systemctl start asterisk")

    def database(self) -> Iterator[None]:
        self.inside("systemctl stop mariadb")
        yield
        self.inside("systemctl start mariadb")

    def disk(self) -> Iterator[None]:
        self.inside(FILL)
        yield
        # MariaDB ends when it cannot write its log.
        self.inside("rm -r /filling && sync -f / && systemctl start mariadb")

    def trunk(self) -> Iterator[None]:
        self.carrier.refusals = dict.fromkeys(("REGISTER", "INVITE"), "403 Forbidden")
        yield
        self.carrier.refusals = {}

    def carriers_network(self) -> Iterator[None]:
        self.carrier.refusals = {"INVITE": "503 Service Unavailable"}
        yield
        self.carrier.refusals = {}

    def denylist(self) -> Iterator[None]:
        self.do(f"deny {OFFICE} --confirm")
        yield
        self.do(f"deny remove {OFFICE}")

    def block(self) -> Iterator[None]:
        self.do(f"block {OFFICE} --for 1h --confirm")
        yield
        self.do(f"unblock {OFFICE}")

    def customers_denylist(self) -> Iterator[None]:
        self.do(f"deny {OFFICE} --customer {CUSTOMER} --confirm")
        yield
        self.do(f"deny remove {OFFICE} --customer {CUSTOMER}")

    def against_unknown_sources(self, line: str, undo: str) -> Iterator[None]:
        """Applies a list that may exempt known phones. An unknown source shows that the list is in
        force.
        """
        wait("a stranger is answered", self.answers_unknown_source, 30)
        self.do(line)
        wait(f"`{line}` drops a stranger", lambda: not self.answers_unknown_source(), 30, pause=1)
        yield
        self.do(undo)

    def countries(self) -> Iterator[None]:
        return self.against_unknown_sources(f"settings geo deny {COUNTRY} --confirm", "settings geo off")

    def customers_countries(self) -> Iterator[None]:
        return self.against_unknown_sources(f"customer countries {CUSTOMER} --deny {COUNTRY}", f"customer countries {CUSTOMER} --off")

    def feed(self) -> Iterator[None]:
        with http.server.HTTPServer((GATEWAY, 0), Feed) as server:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            try:
                yield from self.against_unknown_sources(f"feeds add list http://{GATEWAY}:{server.server_port}/", "feeds remove list")
            finally:
                server.shutdown()

    def hosts_disk(self) -> Iterator[None]:
        with self.host.hung_disk():
            # A frozen disk blocks only writers. The command blocks together with the leader.
            with contextlib.suppress(Failure):
                self.other.palisade("deny 203.0.113.9 --for 1h", seconds=5)
            yield


@dataclass
class Link:
    broken: Callable[[Lab], Iterator[None]]
    # The kinds of alerts, all of one side, of which one must come.
    kinds: tuple[str, ...]
    lasts: int = LASTS
    # The explanation if calls work in spite of the break. Without one, calls must fail.
    if_calls_work: str = ""
    fails_over: bool = False
    # The break affects only management: no call may fail, and the alert must still come.
    is_harmless: bool = False
    # How the server's network is fenced meanwhile.
    fence: str = "gateway"


OFF_NETWORK = ("server-off-network", "server-failed")
REPAIRED = "Palisade has repaired it"
SPARED = "known phones are spared"
# In the order of a run. The office is first: phones that have come and gone before raise no alert.
LINKS = {
    "office": Link(Lab.office_line, ("phones-gone",)),
    "uplink": Link(Lab.uplink_without_failover, ("uplink-down",), LASTS_WITHOUT_TRUNK),
    "bridge": Link(Lab.bridge, OFF_NETWORK, LASTS_WITHOUT_TRUNK, REPAIRED),
    "port": Link(Lab.port, OFF_NETWORK, LASTS_WITHOUT_TRUNK, REPAIRED),
    # The port's other end, which Palisade cannot repair.
    "card": Link(Lab.nic, OFF_NETWORK),
    "address": Link(Lab.address, OFF_NETWORK, LASTS_WITHOUT_TRUNK),
    "firewall": Link(Lab.firewall, ("system-silent", "server-silent")),
    "sip-process": Link(Lab.sip_process, ("server-silent",), LASTS_WITHOUT_TRUNK),
    "database": Link(Lab.database, ("calls-failing",)),
    "disk": Link(Lab.disk, ("server-disk-full",)),
    "trunk": Link(Lab.trunk, ("trunk-unregistered",)),
    "carrier": Link(Lab.carriers_network, ("carrier-failing",)),
    "denylist": Link(Lab.denylist, ("phones-blocked",)),
    "block": Link(Lab.block, ("phones-blocked",)),
    "customer-denylist": Link(Lab.customers_denylist, ("phones-blocked",)),
    "countries": Link(Lab.countries, ("phones-blocked",), if_calls_work=SPARED),
    "customer-countries": Link(Lab.customers_countries, ("phones-blocked",), if_calls_work=SPARED),
    "feed": Link(Lab.feed, ("phones-blocked",), if_calls_work=SPARED),
    "hosts-disk": Link(Lab.hosts_disk, ("host-stalled",), is_harmless=True),
    "failover-uplink": Link(Lab.uplink, ("uplink-down",), fails_over=True),
    "failover-disk": Link(Lab.hosts_disk, ("host-stalled",), fails_over=True, fence="majority"),
}


class Trial:
    """One break and its repair. It notes each fault of the product and goes on, so that the link is always repaired."""

    def __init__(self, lab: Lab, link: Link, limit: int) -> None:
        self.lab = lab
        self.link = link
        self.limit = limit
        self.side = SIDE_OF[link.kinds[0]]
        self.began = time.monotonic()
        # Each fault with the second at which it was first seen, and all that was seen.
        self.faults: dict[str, float] = {}
        self.record: list[Row] = []
        # The seconds at which the server's page has blamed each wrong side. Unlike an alert, it does not wait to be sure.
        self.wrong_sides: dict[str, list[float]] = {}
        # Alerts that an earlier link left open belong to that link, and do not count for this one.
        self.stale = lab.look().kinds

    def seconds(self) -> float:
        return time.monotonic() - self.began

    def fault(self, text: str) -> None:
        self.faults.setdefault(text, self.seconds())

    def views(self) -> Iterator[View]:
        """What Palisade shows, once a second until the limit."""
        end = time.monotonic() + self.limit
        while time.monotonic() < end:
            view = self.lab.look()
            self.record.append({"second": round(self.seconds(), 1), "shown": str(view), "alerts": view.alerts, "server": view.server})
            self.stale &= view.kinds
            view.alerts = [alert for alert in view.alerts if alert["kind"] not in self.stale]
            for kind in view.kinds:
                if SIDE_OF[kind] != self.side:
                    self.fault(f"`{kind}` blames the {SIDE_OF[kind]}")
            for side in set(view.sides) - {self.side}:
                self.wrong_sides.setdefault(side, []).append(self.seconds())
            yield view
            time.sleep(1)

    def await_alert(self) -> str:
        # A list needs a moment to reach the kernel.
        in_force = time.monotonic() + 2
        alerted = None
        shown = None
        alert_kind = ""
        # A report that all is well, with its time. It is a fault only once a later call fails,
        # since Palisade may have repaired the link.
        claims: dict[str, float] = {}
        for view in self.views():
            calls = self.lab.calls_since(in_force)
            for text, moment in claims.items():
                if any(not call.works for call in self.lab.calls_since(moment)):
                    self.fault(text)
            if any(call.works for call in calls):
                if not self.link.if_calls_work:
                    self.fault("a call works in spite of the break")
                elif self.lab.has_worked(in_force, WORKS_FOR) and view.is_fine and not view.kinds:
                    failed = [call.ended - self.began for call in self.lab.calls_since(self.began) if not call.works]
                    gap = f"calls fail for {max(failed):.0f} s" if failed else "no call fails"
                    return f"{gap}: {self.link.if_calls_work}" + (f"; {alerted:.0f} s to {alert_kind}" if alerted else "")
                continue
            if named := view.kinds.intersection(self.link.kinds):
                alerted = alerted or self.seconds()
                alert_kind = alert_kind or min(named)
            elif alerted:
                claims.setdefault("the alert ends while calls fail", time.monotonic())
            if not view.is_fine:
                shown = shown or self.seconds()
            elif shown or alerted:
                claims.setdefault("the server is shown as fine while calls fail", time.monotonic())
            for side in set(view.sides) - {self.side} if named else ():
                self.fault(f"the server's page blames the {side}, unlike the alert")
            if calls and named and not view.is_fine and self.link.lasts <= self.seconds():
                return (f"{alerted:3.0f} s to {alert_kind}{late(alerted, ALERT_GOAL)}; after {shown:.0f} s not fine, then {view}; "
                        f"phones: {calls[-1].outcome}")
        if self.lab.has_worked(in_force, WORKS_FOR):
            self.fault("calls work, but the server is not shown as fine, or an alert is open")
            return "the call works"
        if not alerted:
            self.fault(f"no alert {' or '.join(self.link.kinds)}")
        if view.is_fine:
            self.fault("the server is shown as fine while calls fail")
        if not self.faults:
            self.fault("calls fail now and then, or the alert has ended")
        return f"{'in part' if alerted or shown else 'not'} seen; phones: {self.lab.calls[-1].outcome}"

    def await_failover(self, mac: str) -> str:
        lab = self.lab
        moved = None
        kinds = set()
        for view in self.views():
            kinds |= view.kinds
            if not moved and (name := lab.host_on_the_wire(mac)) not in (None, lab.host.name):
                # The guest sends its first frame seconds before Asterisk answers.
                moved = time.monotonic()
            if moved and (answered := [call.ended for call in lab.calls if call.works and moved < call.ended]):
                seconds = min(answered) - self.began
                former = lab.host
                lab.host = next(host for host in lab.rack.hosts if host.name == name)
                return (f"{seconds:3.0f} s to an answered call{late(seconds, FAILOVER_GOAL)}, from {former.name} to {name}; "
                        f"alerts: {', '.join(sorted(kinds)) or 'none'}")
        self.fault("no call is answered on another host")
        return f"no failover; phones: {lab.calls[-1].outcome}"

    def await_harmless_alert(self) -> str:
        alerted = None
        for view in self.views():
            alerted = alerted or (self.seconds() if view.kinds.intersection(self.link.kinds) else None)
            if any(not call.works for call in self.lab.calls_since(self.began)):
                self.fault("a call fails")
            if view.server["host"]["name"] != self.lab.host.name:
                raise Failure(f"the server has left {self.lab.host.name}, although phones reached it there")
            if alerted and self.link.lasts <= self.seconds():
                return f"{alerted:3.0f} s to {self.link.kinds[0]}{late(alerted, ALERT_GOAL)}; phones: {self.lab.calls[-1].outcome}"
        self.fault(f"no alert {' or '.join(self.link.kinds)}")
        return "not seen"

    def await_recovery(self) -> str:
        repaired = time.monotonic()
        self.record.append({"second": round(self.seconds(), 1), "shown": "(the link is repaired)"})
        for view in self.views():
            if self.lab.has_worked(repaired, GIVES_UP + 1) and view.is_fine and not view.kinds:
                return f"well {time.monotonic() - repaired:.0f} s after the repair"
        if not self.lab.has_worked(repaired, GIVES_UP + 1):
            raise Failure(f"calls fail after the repair: {self.lab.calls[-1].outcome}")
        self.fault(f"calls work after the repair, but the server is {view}; alerts: {', '.join(sorted(view.kinds)) or 'none'}")
        return "not well after the repair"

    def play(self) -> str:
        lab = self.lab
        mac = ""
        if self.link.fails_over or self.link.is_harmless:
            lab.do(f"network set LAN --fence {self.link.fence}  # Only a server with a lease leaves a host that has stalled.")
            lab.rack.copy_routinely()
            lab.host.await_fence(SERVER, self.link.fence)
            # The slowest case: a leader that hangs has to be replaced first.
            lab.rack.lead(lab.host)
            lab.other = next(host for host in reversed(lab.rack.hosts) if host is not lab.host)
            mac = lab.look().server["mac"]
        self.began = time.monotonic()
        # Closing it thaws a disk, whatever has ended the trial.
        with contextlib.closing(self.link.broken(lab)) as steps:
            next(steps)
            if self.link.fails_over:
                result = self.await_failover(mac)
            else:
                result = self.await_harmless_alert() if self.link.is_harmless else self.await_alert()
            next(steps, None)
        return f"{result}; {self.await_recovery()}"

    def keep(self, file: Path) -> None:
        """Writes the views and the phones' calls, in the order of time."""
        calls = [{"second": round(call.ended - self.began, 1), "call": call.outcome} for call in self.lab.calls if self.began <= call.ended]
        file.write_text("".join(f"{json.dumps(row)}\n" for row in sorted(self.record + calls, key=lambda row: row["second"])))


def late(seconds: float, goal: int) -> str:
    return f" (over the goal of {goal} s)" if goal < seconds else ""


def play(rack: Rack, options: argparse.Namespace, logs: Path) -> list[str]:
    """Returns the links at which the product has failed."""
    began = time.monotonic()
    lab = Lab(rack, options.guest)
    failed = []
    wait("the phones' calls work", lambda: lab.has_worked(began, WORKS_FOR), 60)
    wait("the server is shown as fine, without an alert", lambda: (view := lab.look()).is_fine and not view.kinds, 60, pause=1)
    names = [name for name in LINKS if name in (options.named or LINKS)]
    for name in names[options.half - 1::2] if options.half else names:
        trial = Trial(lab, LINKS[name], options.limit)
        try:
            print(f"{name:18} {trial.play()}", flush=True)
        finally:
            trial.keep(logs / f"{name}.jsonl")
            for side, seconds in trial.wrong_sides.items():
                print(f"    note: from {seconds[0]:.0f} s to {seconds[-1]:.0f} s the server's page blames the {side}", flush=True)
            for fault, second in trial.faults.items():
                print(f"    FAULT at {name}, after {second:.0f} s: {fault}", flush=True)
        if trial.faults:
            failed.append(name)
    print(f"{len(lab.calls)} calls in {time.monotonic() - began:.0f} s")
    return failed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("named", nargs="*", metavar="LINK", help=f"only these links: {', '.join(LINKS)}")
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--half", type=int, choices=(1, 2), help="every second link, for two labs side by side")
    parser.add_argument("--limit", type=int, default=120, help="the seconds to wait for an alert, a failover or an alert's end")
    parser.add_argument("--guest", type=Path, default=LAYOUT, help="the OCI layout of the reference guest")
    parser.add_argument("--dir", type=Path, default=Path("target"), help="the folder for the hosts, and for logs")
    options = parser.parse_args()
    for name in set(options.named) - set(LINKS):
        parser.error(f"'{name}' is no link; choose among {', '.join(LINKS)}")
    logs = options.dir / "test-links"
    logs.mkdir(parents=True, exist_ok=True)
    exit_on_signals()
    with Rack(options.palisade, options.dir) as rack:
        try:
            if failed := play(rack, options, logs):
                raise Failure(f"at {', '.join(failed)}")
        except (Failure, SetupError) as error:
            rack.keep_logs(logs)
            print(f"FAILED: {error}; logs in {logs}", file=sys.stderr)
            return 1 if isinstance(error, Failure) else 2
    print("passed")
    return 0


if __name__ == "__main__":
    sys.exit(main())

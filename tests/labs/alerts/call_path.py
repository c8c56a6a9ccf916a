"""The path of a call through one customer's system, and what Palisade shows of it.

three baresip ── office's line ── uplink ── bridge ── port ── reference guest ── trunk ── carrier

The phones call outside numbers all the time, and each call needs the guest's database and its disk.
"""

import time
from dataclasses import dataclass

from labs.alerts.callers import CALLS_EVERY, Call, Caller
from labs.harness import GATEWAY, Host, Lab, Row, SetupError, wait
from labs.harness.carrier import CARRIER, Carrier
from labs.harness.countries import write_countries
from labs.harness.paths import REFERENCE_GUEST
from labs.harness.split_host import SplitHost
from labs.harness.switch import add_address

SERVER = "pbx"
CUSTOMER = "acme"
TRUNK = "5550100"
OFFICE = "198.51.100.10"
OFFICES_NETWORK = "198.51.100.0/24"
COUNTRY = "DE"
PHONES = 3
RECORDINGS = "/var/spool/asterisk/recordings"
# All calls must work for this many seconds before a break counts as harmless, or as repaired by Palisade.
WORKS_FOR = 10
# The kinds of alerts that blame each side. Other kinds say nothing about the path of a call.
SIDES = {
    "office": {"phones-gone"},
    "host": {"uplink-down", "host-stalled", "host-inactive", "engines-down", "server-off-network", "server-failed"},
    "system": {
        "server-silent",
        "system-silent",
        "registrations-failing",
        "calls-failing",
        "server-disk-full",
        "server-keeps-ending",
    },
    "carrier": {"trunk-unregistered", "carrier-failing"},
    "block": {"phones-blocked"},
}
SIDE_OF = {kind: side for side, kinds in SIDES.items() for kind in kinds}
MODULES = "app_dial app_system bridge_simple func_odbc res_pjsip_outbound_registration res_pjsip_endpoint_identifier_ip"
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


@dataclass
class View:
    """What Palisade shows: the server, and the open alerts that blame a side."""

    server: Row
    alerts: list[Row]

    @property
    def kinds(self) -> set[str]:
        return {alert["kind"] for alert in self.alerts}

    @property
    def service(self) -> Row:
        return self.server.get("service") or {}

    @property
    def sides(self) -> list[str]:
        """The sides that the server's own page blames."""
        return self.service.get("failing") or []

    @property
    def is_fine(self) -> bool:
        """Whether the server's own page shows no trouble."""
        return self.server["state"] == "running" and self.service.get("state") == "answering"

    @property
    def is_well(self) -> bool:
        return self.is_fine and not self.alerts

    def __str__(self) -> str:
        words = (self.server["state"], self.server.get("off_network"), self.service.get("state"), *self.sides)
        return "/".join(str(word) for word in words if word)


class CallPath:
    """When it has been made, the calls work and the server is shown as fine."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        countries = lab.folder / "countries.mmdb"
        write_countries(countries, {OFFICES_NETWORK: COUNTRY})
        settings = (
            f'[geo]\ndatabase = "{countries}"  # The office needs a country.\n'
            f'[outside]\nallow = ["{GATEWAY}/32"]  # The feed has a private address.'
        )
        self.cluster = lab.cluster(kind=SplitHost, settings=settings, pool="6G")
        self.carrier = lab.enter_context(Carrier())
        # The server's host, and the host that is asked about it.
        self.host: Host = self.cluster.named("h1")
        self.other: Host = self.cluster.named("h3")
        self.address = self.add_system()
        self.cluster.copy_routinely()
        self.calls: list[Call] = []
        self.phones: list[Caller] = []
        self.open_office()

    def add_system(self) -> str:
        self.palisade(f"customer add {CUSTOMER}")
        options = (
            f"--customer {CUSTOMER} --network LAN --disk 1G --image {REFERENCE_GUEST.resolve()} "
            "--memory 384M --grace 30 --root-password-stdin"
        )
        address = self.cluster.add_server(SERVER, options, stdin="Vb7-kq2-Lm9x", is_watched=False)
        self.inside(SET_UP)
        self.lab.watch(SERVER, address)
        return address

    def open_office(self) -> None:
        began = time.monotonic()
        add_address(OFFICE)
        for index in range(PHONES):
            phone = Caller(self.lab.folder / f"phone-{index}", OFFICE, self.address, index, self.calls)
            self.phones.append(self.lab.enter_context(phone))
            # The phones take turns.
            time.sleep(CALLS_EVERY / PHONES)
        wait("the phones' calls work", lambda: self.has_worked(began, WORKS_FOR), 60)
        wait("the server is shown as fine, without an alert", lambda: self.look().is_well, 60, pause=1)

    def palisade(self, line: str) -> str:
        return self.other.palisade(line, seconds=60)

    def inside(self, script: str) -> None:
        self.host.inside(SERVER, "sh", stdin=script)

    def look(self) -> View:
        alerts = [alert for alert in self.other.alerts() if alert["kind"] in SIDE_OF]
        return View(self.other.server(SERVER), alerts)

    def calls_since(self, moment: float) -> list[Call]:
        if not all(phone.thread.is_alive() for phone in self.phones):
            raise SetupError("a phone has ended")
        return [call for call in self.calls if moment <= call.began]

    def failures_since(self, moment: float) -> list[Call]:
        return [call for call in self.calls_since(moment) if not call.works]

    def has_worked(self, since: float, seconds: float) -> bool:
        """Whether only answered calls were begun in the last seconds, and all of these after `since`."""
        begin = time.monotonic() - seconds
        calls = self.calls_since(begin)
        return since <= begin and len(calls) >= PHONES and all(call.works for call in calls)

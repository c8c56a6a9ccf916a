"""Customers' telephone systems, their carrier and their phones, on the switch of a cluster.

    carrier 10.77.0.250 ──trunk── reference guest 10.77.0.20 and up ──── office 10.77.0.200 and up

A call from the carrier rings the customer's phones for a moment, and then leaves a voicemail that is
named after the caller's number.
"""

import itertools
import time
from pathlib import Path

from labs.harness.carrier import CARRIER, Carrier
from labs.harness.cluster import Cluster
from labs.harness.errors import Failure
from labs.harness.host import Host
from labs.harness.office import Office
from labs.harness.softphones import Baresip, Linphone, Softphone
from labs.harness.tls import new_certificate
from labs.harness.waiting import wait

VOICEMAILS = "/var/spool/asterisk/voicemail"
MODULES = "app_record format_pcm func_callerid res_pjsip_outbound_registration res_pjsip_endpoint_identifier_ip"
# A shell script that lets phones behind NAT reach the reference guest on each transport, and call each other.
OPEN = """set -e
cd /etc/asterisk
printf 'load = %s.so\\n' app_dial res_pjsip_nat >>modules.conf
sed -i 's/^rtp_symmetric = yes/&\\nrewrite_contact = yes/' pjsip.conf
sed -i 's/^.phones.$/&\\nexten => _1XX,1,Dial(PJSIP\\/${{EXTEN}})/' extensions.conf
cat >tls.pem <<'END'
{key_and_certificate}
END
cat >>pjsip.conf <<'END'
[tcp]
type = transport
protocol = tcp
bind = 0.0.0.0:5060
[tls]
type = transport
protocol = tls
bind = 0.0.0.0:5061
method = sslv23
cert_file = /etc/asterisk/tls.pem
priv_key_file = /etc/asterisk/tls.pem
END
for n in 105 106 107 108 109; do
    printf '%s\\n' "[$n](phone)" "auth = $n" "aors = $n" "[$n](contacts)" "[$n](password)" "username = $n" "password = Kx7-$n-vQ"
done >>pjsip.conf
"""
# Seconds that a phone on TCP or TLS may take to ring, once its server takes calls again.
WAKES_WITHIN = 20
# The same if no host wakes the phone. Linphone's keep-alive then finds the dead connection, after
# two minutes of TCP's back-off at most.
NOTICES_WITHIN = 200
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
exten => {number},1,Dial({phones},1)
 same => n,Answer()
 same => n,Record({voicemails}/${{CALLERID(num)}}.ulaw,0,1,qk)
 same => n,Hangup()
END
"""


def open_to_offices(host: Host, server: str) -> None:
    """Gives the reference guest TCP, TLS and the accounts up to 109. It still grants long registrations."""
    host.inside(server, "sh", stdin=OPEN.format(key_and_certificate=new_certificate(server)))
    host.inside(server, "systemctl", "restart", "asterisk")


class Customer:
    """A customer with one server, one number at the carrier, and an office with a phone for each transport."""

    def __init__(
        self,
        cluster: Cluster,
        name: str,
        host: Host,
        guest: Path,
        transports: tuple[str, ...] = ("udp",),
        is_watched: bool = True,
    ) -> None:
        index = len(cluster.addresses)
        self.name = name
        self.server = f"{name}-pbx"
        self.number = f"555010{index}"
        # The callers whose voicemails the system has acknowledged.
        self.voicemails: set[str] = set()
        host.palisade(f"customer add {name}")
        options = f"--customer {name} --network LAN --image {guest.resolve()} --memory 384M --grace 30"
        self.address = cluster.add_server(
            self.server, f"{options} --root-password-stdin", "Vb7-kq2-Lm9x", host, is_watched=False
        )
        dialled = "&".join(f"PJSIP/{100 + index}" for index in range(len(transports)))
        script = SET_UP.format(
            modules=MODULES, voicemails=VOICEMAILS, carrier=CARRIER[0], number=self.number, phones=dialled
        )
        host.inside(self.server, "sh", stdin=script)
        open_to_offices(host, self.server)
        if is_watched:
            cluster.lab.watch(self.server, self.address)
        self.office = cluster.lab.enter_context(Office(f"10.77.0.{200 + index}"))
        self.phones: list[Softphone] = []
        for position, transport in enumerate(transports):
            # baresip does not register again when its connection ends.
            kind = Baresip if transport == "udp" else Linphone
            self.phones.append(
                kind(cluster.lab.folder / f"phone-{name}-{transport}", self.office, self.address, position, transport)
            )
            cluster.lab.callback(self.phones[-1].close)


class Exchange:
    """The carrier and all customers."""

    def __init__(self, cluster: Cluster) -> None:
        self.carrier = cluster.lab.enter_context(Carrier())
        self.customers: list[Customer] = []
        self.callers = (str(number) for number in itertools.count(7000001))

    def try_call(self, customer: Customer) -> list[Softphone]:
        """The customer's phones that have rung in a call which has left a voicemail."""
        caller = next(self.callers)
        is_recorded = self.carrier.call(customer.number, caller)
        if is_recorded:
            customer.voicemails.add(caller)
        for other in self.customers:
            if other is not customer and any(phone.has_rung(caller) for phone in other.phones):
                raise Failure(f"a call for {customer.name} has rung a phone of {other.name}")
            if foreign_addresses := self.carrier.registrants.get(other.number, set()) - {other.address}:
                raise Failure(f"the trunk of {other.name} was registered from {', '.join(foreign_addresses)}")
        return [phone for phone in customer.phones if is_recorded and phone.has_rung(caller)]

    def ring(self, customer: Customer, seconds: float = WAKES_WITHIN) -> float:
        """Calls until every phone has rung. Returns how long after the first one the last has, which may be `seconds`."""
        rung = set(wait(f"a phone of {customer.name} rings", lambda: self.try_call(customer), pause=1))
        first = time.monotonic()
        while silent := [phone.kind for phone in customer.phones if phone not in rung]:
            if first + seconds < time.monotonic():
                raise Failure(
                    f"{' and '.join(silent)} of {customer.name} did not ring within {seconds} s of the first phone"
                )
            rung.update(self.try_call(customer))
        return time.monotonic() - first

    def stays_silent(self, customer: Customer) -> None:
        count = len(customer.voicemails)
        if self.try_call(customer) or count != len(customer.voicemails):
            raise Failure(f"{customer.server} takes a call, although it must not run")


def voicemails_in(host: Host, server: str) -> set[str]:
    files = host.inside(server, "find", VOICEMAILS, "-name", "*.ulaw", "-size", "+0")
    return {Path(line).stem for line in files.split()}

"""A customer's telephone system from a template, and single requests to it."""

import contextlib
import socket
from dataclasses import dataclass

from labs.harness import Cluster, sip, wait
from labs.harness.switch import add_address
from labs.harness.systems import add_accounts

# The customer who has each template.
CUSTOMERS = {"asterisk": "acme", "kamailio": "birch"}
# The outside ports of each template behind one address: for SIP, and for audio.
FORWARDS = {"asterisk": (5060, range(10000, 10200)), "kamailio": (5070, range(10200, 10400))}
# Timeouts in seconds: for immediate effects, and for those that follow the start of a server.
SOON = 20
AFTER_START = 90


@dataclass
class System:
    """It has the address and the port that its phones know."""

    name: str
    customer: str
    address: str
    port: int = 5060
    # The forwarded ports for audio, if it is behind forwards.
    audio: range | None = None


def add_system(cluster: Cluster, template: str, network: str) -> System:
    """Makes a customer, and its system on h1 with the accounts 100 to 109."""
    customer = CUSTOMERS[template]
    name = f"{customer}-{template}"
    cluster.palisade(f"customer add {customer}")
    cluster.palisade(f"server add {name} --template {template} --customer {customer} --network {network} --host h1")
    add_accounts(cluster.host, name, template)
    return System(name, customer, cluster.host.server(name)["address"])


def add_system_behind(cluster: Cluster, template: str, network: str, address: str) -> System:
    """Makes a system that phones reach through forwards at this address."""
    system = add_system(cluster, template, network)
    system.address = address
    system.port, system.audio = FORWARDS[template]
    audio = f"{system.audio[0]}-{system.audio[-1]}"
    for ports in (f"udp {system.port} --to-port 5060", f"tcp {system.port} --to-port 5060", f"udp {audio}"):
        cluster.palisade(f"server forward add {system.name} {ports} --at {address}")

    # A template restarts its service when its forwards have changed, which would cut a call.
    def has_restarted() -> bool:
        script = "forwards audio; systemctl show --value --property=ActiveState follow-forwards.service"
        return cluster.host.inside(system.name, "sh", "-c", script).split() == [audio, "inactive"]

    wait(f"{system.name} learns of its forwards", has_restarted, AFTER_START, pause=1)
    return system


class Client(socket.socket):
    """Sends single requests to a system, from an address of its own on the switch."""

    def __init__(self, address: str, system: System) -> None:
        super().__init__(type=socket.SOCK_DGRAM)
        add_address(address)
        self.system = system
        self.bind((address, 0))
        self.settimeout(1)

    def request(self, method: str) -> sip.Message:
        return sip.request(method, "105", self.getsockname(), f"{self.system.address}:{self.system.port}")

    def ask(self, request: sip.Message) -> sip.Received | None:
        with contextlib.suppress(OSError):
            # Like a router with NAT, it then takes answers only from that address and port.
            self.connect((self.system.address, self.system.port))
            self.send(bytes(request))
            while True:
                message = sip.Received(self.recv(65535))
                is_final = message.status >= 200
                if is_final and all(message.fields[name] == request.headers[name] for name in ("Call-ID", "CSeq")):
                    return message
        return None

    def is_answered(self, size: int = 0) -> bool:
        """Sends an OPTIONS request of at least this many bytes."""
        request = self.request("OPTIONS")
        request.headers["Subject"] = "x"
        request.headers["Subject"] += "x" * (size - len(bytes(request)))
        return bool(self.ask(request))

    def guess(self) -> bool:
        """Whether a wrong password was answered."""
        request = self.request("REGISTER")
        response = self.ask(request)
        challenge = response.challenge() if response else None
        if not challenge:
            return bool(response)
        request.headers["Via"] += "a"
        request.headers["CSeq"] = "2 REGISTER"
        sip.sign(request, "105", sip.token(), challenge)
        return bool(self.ask(request))

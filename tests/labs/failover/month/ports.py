"""A customer whose ports are closed: only its phones' address reaches its database, and a stranger only SIP."""

import socket

from labs.harness import Host, inside, wait
from labs.harness.exchange import Customer

SIP = 5060
SSH = 22
DATABASE = 3306


def knock(customer: Customer, port: int) -> str:
    """What becomes of a connection."""
    try:
        with socket.create_connection((customer.address, port), timeout=0.5):
            return "accepted"
    except TimeoutError:
        return "dropped"
    except OSError:
        return "refused"


def close_ports(host: Host, customer: Customer) -> None:
    assert knock(customer, SSH) != "dropped", "a port is closed without a rule"
    host.palisade(f"server ports {customer.server} --open {DATABASE} --from phones")
    host.palisade(f"server ports {customer.server} --close-others")


def check_closed(customer: Customer) -> None:
    wait("a stranger reaches SIP", lambda: knock(customer, SIP) == "accepted")
    assert knock(customer, SSH) == "dropped"
    assert knock(customer, DATABASE) == "dropped"
    with inside(customer.office.room.pid):
        wait("the phones' address reaches the database", lambda: knock(customer, DATABASE) == "accepted")

"""A customer with the three usual complaints, for a look at the console. It judges nothing, and runs only by its path:

    scripts/lab.sh tests/labs/calls/showroom.py -s

It prints the console's address on 127.0.0.1, whose port PALISADE_CONSOLE_PORT may name, and stays up until Ctrl-C.
The certificate is the cluster's own, so the browser must accept it. Olga is an administrator, Carl one of the customer
`acme`, and Vera a viewer, who may not read calls. At the Asterisk `acme-pbx`:

    100 to 103, 105, 106                    work; 103 is in a second office
    104                                     has worked, and now has an old password
    204                                     does not exist
    101 and 102 to 999, 110 and 04012345    six calls refused with 404
    100 to 101                              a clean call
    103 to 102                              28 % of the audio of 103 is lost
    0305550100 to 105; 106 to 0305550101    calls through a trunk
"""

import contextlib
import os
import select
import shlex
import socket
import threading
import time
from collections.abc import Iterator

import pytest

from labs.calls.call import Call, place, register
from labs.calls.system import USERS_PASSWORD, System
from labs.harness import Cluster, Failure
from labs.harness.audio import Voice, losses
from labs.harness.host import API_PORT

pytestmark = pytest.mark.needs(templates=["asterisk"])

USERS = {
    "olga@example.net": "administrator",
    "vera@example.net": "viewer",
    "carl@example.net": "partition-admin --customer acme",
}
# Seconds between registrations: slow enough for a device with stale credentials, which is not blocked.
PACE = 30


@pytest.fixture(scope="session")
def listener() -> Iterator[socket.socket]:
    """Its scope puts it before the lab, and so outside the lab's namespaces."""
    with socket.create_server(("127.0.0.1", int(os.environ.get("PALISADE_CONSOLE_PORT", "0")))) as opened:
        yield opened


def relay(browser: socket.socket, address: str) -> None:
    with contextlib.suppress(OSError), browser, socket.create_connection((address, API_PORT)) as console:
        other_end = {browser: console, console: browser}
        while True:
            readable, _, _ = select.select(list(other_end), [], [])
            for end in readable:
                data = end.recv(1 << 16)
                if not data:
                    return
                other_end[end].sendall(data)


def admit(listener: socket.socket, address: str) -> None:
    while True:
        browser, _ = listener.accept()
        threading.Thread(target=relay, args=(browser, address), daemon=True).start()


@pytest.mark.minutes(24 * 60)
def test_the_console_stays_up_for_a_browser(listener: socket.socket, cluster: Cluster) -> None:
    host = cluster.host
    system = System(cluster, "asterisk", "acme")
    for user, role in USERS.items():
        host.palisade(f"user add {user} --role {role} --password-stdin", USERS_PASSWORD)
    desks = {account: system.desk(account) for account in (100, 101, 102, 104, 105, 106, 204)}
    desks[103] = system.desk(103, office=1)
    desks[103].voice = Voice(lost=losses(cluster.lab.random, 10, 28))
    register(desks[104])
    desks[104].password = "the-old-password"
    for number in ("999", "110", "04012345"):
        place(Call(desks[account], number) for account in (101, 102))
    place(
        [
            Call(desks[100], desks[101], 10),
            Call(desks[103], desks[102], 10),
            Call(system.carrier(), desks[105], 9, callee_hangs_up=True),
            Call(desks[106], system.carrier(), 7),
        ]
    )
    for account in (104, 204) * 2:
        register(desks[account])

    threading.Thread(target=admit, args=(listener, host.address), daemon=True).start()
    print(f"\nconsole   https://127.0.0.1:{listener.getsockname()[1]}")
    print(f"users     {' '.join(USERS)}")
    print(f"password  {USERS_PASSWORD}")
    print(
        f"shell     {shlex.join(host.enter(host.program, '--config', host.configuration))} server calls {system.name}"
    )
    print("ready", flush=True)
    while True:
        for desk in desks.values():
            # In the end the protection drops the account that does not exist.
            with contextlib.suppress(Failure):
                register(desk)
        time.sleep(PACE)

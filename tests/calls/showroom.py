"""A customer with the three usual complaints, for a look at the console."""

import contextlib
import select
import shlex
import socket
import threading
import time

from audio import Voice, losses
from hoster import PASSWORD, ProviderLab
from peers import Call, place, register
from rack import Failure

USERS = {"olga@example.net": "administrator", "vera@example.net": "viewer", "carl@example.net": "partition-admin --customer acme"}
# Seconds between registrations: slow enough for a device with stale credentials, which is not
# blocked.
PACE = 30


def relay(browser: socket.socket, address: str) -> None:
    with contextlib.suppress(OSError), browser, socket.create_connection((address, 8443)) as console:
        while True:
            for end in select.select([browser, console], [], [])[0]:
                if not (data := end.recv(1 << 16)):
                    return
                (console if end is browser else browser).sendall(data)


def admit(listener: socket.socket, address: str) -> None:
    while True:
        threading.Thread(target=relay, args=(listener.accept()[0], address), daemon=True).start()


def show(lab: ProviderLab, listener: socket.socket) -> None:
    """Runs until a signal comes. `listener` listens outside the lab's namespaces."""
    server = lab.server("asterisk", "acme")
    for user, role in USERS.items():
        lab.host.palisade(f"user add {user} --role {role} --password-stdin", PASSWORD)
    desks = {account: server.desk(account, office=account == 103) for account in (100, 101, 102, 103, 104, 105, 106, 204)}
    register(desks[104])
    desks[104].password = "the-old-password"
    for number in ("999", "110", "04012345"):
        place(Call(desks[account], number) for account in (101, 102))
    desks[103].voice = Voice(lost=losses(lab.chance, 10, 28))
    place([Call(desks[100], desks[101], 10), Call(desks[103], desks[102], 10),
           Call(server.carrier(), desks[105], 9, callee_hangs_up=True), Call(desks[106], server.carrier(), 7)])
    for account in (104, 204) * 2:
        register(desks[account])
    threading.Thread(target=admit, args=(listener, lab.host.address), daemon=True).start()
    print(f"console   https://127.0.0.1:{listener.getsockname()[1]}\nusers     {' '.join(USERS)}\npassword  {PASSWORD}\n"
          f"shell     {shlex.join(lab.host.enter(lab.program, '--config', lab.host.configuration))} server calls {server.name}\n"
          "ready", flush=True)
    while True:
        for desk in desks.values():
            # In the end the protection drops the account that does not exist.
            with contextlib.suppress(Failure):
                register(desk)
        time.sleep(PACE)

"""Two network namespaces and the programs in them. All of it is removed at the end.

    outside: this process                          host: Palisade and the telephone system
    10.0.0.0/8, the cases      eth0 ──────── eth0  watched
    172.16.0.0/16, the judge   side ──────── side  not watched

Neither namespace has a way out of this machine.
"""

import asyncio
import contextlib
import ctypes
import http.client
import json
import os
import shutil
import signal
import ssl
import subprocess
import sys
import tempfile
import time
import traceback
from pathlib import Path

PROJECT = Path(__file__).resolve().parents[2]
SYSTEM = "198.51.100.10"
SECOND_SYSTEM = "198.51.100.11"
JUDGE = "172.16.255.1"
# The timeout in seconds for what must happen anyway. Only a fault reaches it.
LONG = 60
SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)
CLONE_NEWNET = 0x40000000
LIBC = ctypes.CDLL(None)


class SetupError(Exception):
    """The test could not run, which says nothing of the product."""


def run(*words, stdin=None):
    done = subprocess.run(words, input=stdin, capture_output=True, text=True, check=False)
    if done.returncode:
        raise SetupError(f"{' '.join(map(str, words))}: {done.stderr or done.stdout}")
    return done.stdout


@contextlib.contextmanager
def inside(process):
    """Puts this thread into the network namespace of a process."""
    with open("/proc/thread-self/ns/net") as original, open(f"/proc/{process}/ns/net") as other:
        if LIBC.setns(other.fileno(), CLONE_NEWNET):
            raise SetupError(f"cannot enter the network of process {process}")
        try:
            yield
        finally:
            LIBC.setns(original.fileno(), CLONE_NEWNET)


def ask_api(process, address, path, *, data, ca, seconds):
    """The response to a GET in the network of a process, or None. Waits use it, since a start of
    the CLI costs far more.
    """
    try:
        token = (data / "local-token").read_text().strip()
        tls = ssl.create_default_context(cafile=ca)
        with inside(process), contextlib.closing(http.client.HTTPSConnection(address, 8443, timeout=seconds, context=tls)) as api:
            api.request("GET", f"/api/v1{path}", headers={"authorization": f"Bearer {token}"})
            answer = api.getresponse()
            return json.load(answer) if answer.status == 200 else None
    except (OSError, http.client.HTTPException):
        return None


async def within(seconds, reached, pause=0.05):
    """Awaits `reached()` until it is true, and says whether it became so in time."""
    end = time.monotonic() + seconds
    while not await reached():
        if end <= time.monotonic():
            return False
        await asyncio.sleep(pause)
    return True


class Lab:
    def __init__(self, undo):
        self.undo = undo
        self.folder = Path(tempfile.mkdtemp(prefix="palisade-protection-"))
        undo.callback(shutil.rmtree, self.folder)
        self.host, self.outside = (f"{self.folder.name}-{end}" for end in ("host", "out"))
        for name in (self.host, self.outside):
            run("ip", "netns", "add", name)
            undo.callback(run, "ip", "netns", "delete", name)
        self.connect()
        # This precedes every socket and thread, so that no packet can start from another namespace.
        with open(f"/run/netns/{self.outside}") as space:
            if LIBC.setns(space.fileno(), 0):
                raise SetupError(f"cannot enter {self.outside}")

    def connect(self):
        up = "link set lo up\nlink set eth0 up\nlink set side up"
        run("ip", "-n", self.host, "-batch", "-", stdin=f"""
            link add eth0 type veth peer name eth0 netns {self.outside}
            link add side type veth peer name side netns {self.outside}
            {up}
            address add {SYSTEM}/24 dev eth0
            address add {SECOND_SYSTEM}/24 dev eth0
            address add 192.0.2.2/30 dev side
            route add default via 198.51.100.1
            route add 172.16.0.0/16 via 192.0.2.1
        """.strip())
        run("ip", "-n", self.outside, "-batch", "-", stdin=f"""
            {up}
            address add 198.51.100.1/24 dev eth0
            address add 192.0.2.1/30 dev side
            route add local 10.0.0.0/8 dev lo
            route add local 172.16.0.0/16 dev lo
            route add default via 192.0.2.2 table 7
            rule add from 172.16.0.0/16 table 7
        """.strip())

    def on_host(self, *words):
        return ["nsenter", f"--net=/run/netns/{self.host}", *map(str, words)]

    async def ask(self, *words):
        """Runs a command on the host; returns its exit status and all that it printed."""
        done = await asyncio.to_thread(
            subprocess.run, self.on_host(*words), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, text=True, errors="replace", timeout=LONG, check=False)
        return done.returncode, done.stdout

    def start(self, name, *words):
        """Starts a program on the host. What it prints goes to NAME.log."""
        with open(self.folder / f"{name}.log", "a") as log:
            process = subprocess.Popen(
                ["setpriv", "--pdeathsig", "TERM", *self.on_host(*words)],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        self.undo.callback(end, process)
        return process

    def failure(self, name, what):
        last = (self.folder / f"{name}.log").read_text(errors="replace")[-2000:]
        return SetupError(f"{name} {what}:\n{last}")


def end(process):
    """Ends a process of `Lab.start` with its children."""
    if process.returncode is None:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


async def until_signal(work):
    for number in SIGNALS:
        asyncio.get_running_loop().add_signal_handler(number, asyncio.current_task().cancel)
    return await work


def main(test):
    """Exits with what `await test(lab)` returns, or with 2 if it cannot run to its end."""
    status = 2
    sys.stdout.reconfigure(line_buffering=True)
    for number in SIGNALS:
        signal.signal(number, lambda *_: sys.exit(2))
    with contextlib.ExitStack() as undo:
        try:
            if os.geteuid():
                raise SetupError("this test needs root")
            status = asyncio.run(until_signal(test(Lab(undo))))
        except SetupError as error:
            print(f"cannot run: {error}", file=sys.stderr)
        except asyncio.CancelledError:
            print("ended by a signal", file=sys.stderr)
        except Exception:  # noqa: BLE001 - status 1 is kept for faults of the product
            traceback.print_exc()
        finally:
            for number in SIGNALS:
                signal.signal(number, signal.SIG_IGN)
    sys.exit(status)

"""A small Ceph on the switch of a cluster, and hosts that can lose their power while they use it."""

import contextlib
import json
import os
import signal
import subprocess
from collections.abc import Iterable, Iterator
from typing import Any

from labs.harness.cluster import Cluster
from labs.harness.host import Host
from labs.harness.paths import PROJECT
from labs.harness.processes import command_of, family
from labs.harness.waiting import TIMEOUT

POOL = "pbx"
# The last part of Ceph's address.
NUMBER = 230


def running(host: Host, program: str) -> list[int]:
    """The processes of a program on a host, as the real machine numbers them."""
    return [process for process in family(host.init) if "".join(command_of(process)[:1]).endswith(program)]


def send(processes: Iterable[int], number: signal.Signals) -> None:
    for process in processes:
        with contextlib.suppress(ProcessLookupError):
            os.kill(process, number)


class CephClient(Host):
    """Keeps one process in the mount namespace that outlives all others.

    The last process of a namespace unmounts its file systems. If that were the one which serves an
    image through FUSE, it would wait for itself for ever.
    """

    holder: subprocess.Popen[bytes] | None = None

    def boot(self) -> None:
        super().boot()
        # The hosts share a kernel, and each would take the others' devices of RBD for its own.
        self.run("mount", "--types", "tmpfs", "no-rbd", "/sys/bus")
        self.holder = subprocess.Popen(
            ["nsenter", f"--target={self.init}", "--mount", "sh", "-c", "read -r _ || sleep 20"],
            stdin=subprocess.PIPE,
            start_new_session=True,
        )

    def power_off(self) -> None:
        super().power_off()
        if self.holder:
            self.holder.communicate(b"\n")
            self.holder = None


class Ceph:
    """One monitor and one OSD on a machine of their own, which no fault of a host affects.

    With `memstore` the OSD keeps its data in memory, and with `bluestore` on the lab's disk.
    """

    def __init__(self, cluster: Cluster, store: str = "memstore") -> None:
        self.host = Host(cluster.lab.program, cluster.lab.folder, NUMBER)
        self.configuration = self.host.folder / "ceph.conf"
        self.keyring = self.host.folder / "palisade.keyring"
        cluster.lab.callback(self.host.power_off)
        self.host.boot()
        self.host.run(PROJECT / "tests/ceph/start.sh", self.host.folder, self.host.address, store)
        access = f"--ceph-config {self.configuration} --ceph-keyring {self.keyring}"
        # The command that gives a host the pool `shared`.
        self.init_line = f"storage init --kind rbd --name shared --path {POOL} {access}"

    def run(self, *words: object) -> str:
        """Runs a program of Ceph as its administrator."""
        return self.host.run("timeout", TIMEOUT, *words, "--conf", self.configuration)

    def set_ratios(self, ratio: float) -> None:
        """Declares the OSD full once this share of its space is used."""
        for name in ("nearfull", "backfillfull", "full"):
            self.run("ceph", "osd", f"set-{name}-ratio", ratio)

    @contextlib.contextmanager
    def full(self) -> Iterator[None]:
        """The OSD is full during the block, if it has 17 MiB of data or more."""
        try:
            self.set_ratios(0.001)
            yield
        finally:
            self.set_ratios(0.95)

    @contextlib.contextmanager
    def stalled(self) -> Iterator[None]:
        """The OSD is frozen during the block."""
        osd = running(self.host, "ceph-osd")
        send(osd, signal.SIGSTOP)
        try:
            yield
        finally:
            send(osd, signal.SIGCONT)
            # The only OSD of a pool can go on delaying all requests after a pause, until it peers again.
            self.run("ceph", "osd", "down", 0)

    def start_manager(self) -> None:
        keyring = self.host.folder / "manager.keyring"
        self.run("ceph", "auth", "get-or-create", "mgr.only", "mon", "profile mgr", "osd", "allow *", "-o", keyring)
        options = ["--id", "only", "--conf", self.configuration, "--keyring", keyring]
        # The daemon would keep the pipes of its output open.
        self.host.run(
            "sh", "-c", 'ceph-mgr "$@" >/dev/null 2>&1', "-", *options, "--mgr-data", self.host.folder / "data"
        )

    def ask(self, line: str) -> Any:
        return json.loads(self.run(*line.split(), "--format=json"))

    def images(self) -> set[str]:
        return set(self.ask(f"rbd ls {POOL}"))

    def clients(self, image: str) -> list[str]:
        return [watcher["address"] for watcher in self.ask(f"rbd status {POOL}/{image}")["watchers"]]

    def blocklist(self) -> dict[str, str]:
        """The clients that Ceph refuses, each with the time until which it does."""
        return dict(self.ask("ceph osd dump")["blocklist"])

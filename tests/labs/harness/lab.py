"""What every lab begins with: a folder, a switch with its router, the phone outside and the control."""

import contextlib
import json
import os
import random
import shutil
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

from labs.harness.cluster import Cluster
from labs.harness.control import Control
from labs.harness.errors import SetupError
from labs.harness.host import Host
from labs.harness.probe import Probe
from labs.harness.processes import run, running
from labs.harness.switch import Switch

Size = TypeVar("Size")
Kind = TypeVar("Kind", bound=Host)

CAPTURED = "port 5060 or port 5061 or arp or icmp or icmp6"
# The files of a lab's folder that explain a failure. Deeper down are the files of the guests.
EVIDENCE_FILES = [f"{'*/' * depth}*.{ending}" for depth in range(3) for ending in ("log", "pcap*", "png")]


@dataclass(frozen=True)
class Options:
    """What the command line says. plugin.py explains the members."""

    program: Path
    parent: Path
    seed: int
    is_full: bool
    rounds: int | None


class Lab(contextlib.ExitStack):
    """All that is entered into it ends with the test. Until then the test's code runs on the router."""

    def __init__(self, options: Options, templates: list[str], is_benchmark: bool) -> None:
        super().__init__()
        self.options = options
        self.program = options.program
        self.seed = options.seed
        self.random = random.Random(options.seed)
        self.templates = templates
        self.is_benchmark = is_benchmark
        self.hosts: list[Host] = []

    def open(self) -> None:
        if os.geteuid():
            raise SetupError("a lab needs root")
        self.folder = Path(tempfile.mkdtemp(prefix="lab-", dir=self.options.parent)).resolve()
        self.callback(self.remove_folder)
        self.switch = self.enter_context(Switch())
        self.callback(self.power_off)
        if self.is_benchmark:
            return
        self.control = self.enter_context(Control(self.switch))
        self.probe = self.enter_context(Probe(self.switch, self.control.address))
        files = ["-w", self.folder / "switch.pcap", "-C", 20, "-W", 2, "-Z", "root", "--packet-buffered"]
        self.start("tcpdump", "tcpdump", "--interface", "any", "--immediate-mode", *files, CAPTURED)

    def size(self, usual: Size, full: Size) -> Size:
        """The first for `make verify`, and the second with `--full`, as in `make soak`."""
        return full if self.options.is_full else usual

    def rounds(self, usual: int, full: int) -> int:
        """Like `size`, but `--rounds` replaces both."""
        return self.options.rounds or self.size(usual, full)

    def start(self, name: str, *words: object, cwd: Path | None = None) -> subprocess.Popen[bytes]:
        """Starts a program that ends with the lab. What it prints goes to NAME.log."""
        return self.enter_context(running(*words, log=self.folder / f"{name}.log", cwd=cwd))

    def watch(self, server: str, address: str, port: int = 5060) -> None:
        """Has the phone outside watch a server, once it has answered."""
        if not self.is_benchmark:
            self.probe.watch(server, address, port)

    def add_host(self, kind: type[Kind], folder: Path) -> Kind:
        """A machine without power or configuration. All hosts of a lab are numbered in one row."""
        host = kind(self.program, folder, len(self.hosts) + 1)
        self.hosts.append(host)
        return host

    def cluster(
        self,
        hosts: int = 3,
        kind: type[Host] = Host,
        settings: str = "",
        pool: str | None = "4G",
        has_network: bool = True,
    ) -> Cluster:
        """A running cluster, with a pool on each host and the network LAN. A second call makes a second cluster."""
        cluster = Cluster(self, hosts, kind, settings)
        cluster.start(pool, has_network)
        return cluster

    def keep_evidence(self, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        for pattern in EVIDENCE_FILES:
            for file in filter(Path.is_file, self.folder.glob(pattern)):
                shutil.copy(file, folder / "-".join(file.relative_to(self.folder).parts))
        for host in self.hosts:
            host.keep_evidence(folder)

    def power_off(self) -> None:
        for host in self.hosts:
            host.power_off()

    def remove_folder(self) -> None:
        for device in json.loads(run("losetup", "--json") or "{}").get("loopdevices", []):
            if (device["back-file"] or "").startswith(f"{self.folder}/"):
                subprocess.run(["losetup", "--detach", device["name"]], check=False)
        shutil.rmtree(self.folder)

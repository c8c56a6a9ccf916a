"""Hosts that do no more than a benchmark measures, and programs that run on a host beside Palisade."""

import http.client
import re
import subprocess
import tomllib
from functools import cached_property
from pathlib import Path

from labs.bench.measuring import CLOSELY
from labs.harness import GATEWAY, PROJECT, Cluster, Host, Lab, Namespace, inside, wait
from labs.harness.switch import ip

COUNTRIES = f'[geo]\ndatabase = "{PROJECT}/target/share/palisade/countries.mmdb"  # The program may lie elsewhere.'
# With br_netfilter a bare bridge would be slower, and the share of Palisade smaller.
PLAIN_BRIDGES = ["sysctl", "--ignore", *(f"net.bridge.bridge-nf-call-{kind}tables=0" for kind in ("ip", "ip6", "arp"))]
# In the data directory.
CHECKPOINTS = "projections.sled"


class UnbridgedHost(Host):
    """Its address is on its NIC."""

    device = "eth0"

    def make_bridge(self) -> None:
        self.ip("link set eth0 up", f"address add {self.address}/24 dev eth0", f"route add default via {GATEWAY}")
        self.run(*PLAIN_BRIDGES)


class LeanHost(UnbridgedHost):
    """It has no servers, and a plain API on loopback: only there can `palisade bench log` open over 64 connections."""

    def __init__(self, program: Path, folder: Path, number: int) -> None:
        super().__init__(program, folder, number)
        self.services = ["serve"]

    def data(self) -> Path:
        return self.folder / "data"

    @cached_property
    def console(self) -> str:
        return tomllib.loads(self.configuration.read_text())["console"]["listen"]

    def connect(self, seconds: float = 5) -> http.client.HTTPConnection:  # type: ignore[override]
        connection = http.client.HTTPConnection(self.console, timeout=seconds)
        with inside(self.init):
            connection.connect()
        return connection


def replace_section(host: Host, section: str, lines: str) -> None:
    text, count = re.subn(rf"\[{section}\]\n.+\n", f"[{section}]\n{lines}\n", host.configuration.read_text())
    assert count == 1, f"the configuration has no section `{section}`"
    host.configuration.write_text(text)


def lean_cluster(
    lab: Lab, hosts: int = 1, sensor: str = "devices = []", firewall: str = "enabled = false", settings: str = ""
) -> Cluster:
    """Its hosts capture nothing and drop nothing, unless those two sections of the configuration say so."""
    cluster = Cluster(lab, hosts, LeanHost, settings)
    for host in cluster.hosts:
        replace_section(host, "console", 'listen = "127.0.0.1:8443"\nplain = true')
        replace_section(host, "sensor", sensor)
        replace_section(host, "firewall", firewall)
    cluster.start(pool=None)
    return cluster


def capturing_host(lab: Lab, firewall: str = "enabled = false", settings: str = "") -> Host:
    host = lean_cluster(lab, sensor='devices = ["eth0"]', firewall=firewall, settings=settings).host
    await_capture(host)
    return host


def await_capture(host: Host) -> None:
    wait(f"{host.name} captures", lambda: "capture started" in (host.folder / "serve.log").read_text())


def seeded_host(lab: Lab, configuration: Path) -> LeanHost:
    """A machine for the files that `palisade bench` has written. Palisade does not run on it yet."""
    host = lab.add_host(LeanHost, lab.folder)
    host.folder = configuration.parent
    host.configuration = configuration
    host.boot()
    return host


def spare_host(lab: Lab) -> Host:
    """A machine without a configuration."""
    host = lab.add_host(UnbridgedHost, lab.folder)
    host.folder.mkdir()
    host.boot()
    return host


def launch(host: Host, name: str, *words: object) -> None:
    """Starts a program that ends with the host. What it prints goes to NAME.log."""
    with open(host.folder / f"{name}.log", "a") as log:
        command = host.enter("setsid", "--fork", *words)
        subprocess.run(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, check=True)


def launch_serve(host: Host, *options: str) -> None:
    """Unlike `Host.start` it does not wait, so that the caller can time the start."""
    launch(host, "serve", host.program, "serve", "--config", host.configuration, *options)


def succeeds(machine: Host | Namespace, *words: object) -> bool:
    done = subprocess.run(machine.enter(*words), stdin=subprocess.DEVNULL, capture_output=True, check=False)
    return done.returncode == 0


def serve_of(host: Host) -> int:
    """The process of `serve` whose children are its workers."""
    return host.service("serve")[0]


def seen_from_outside(host: Host, path: Path | str) -> Path:
    """A path that may lie in a file system which only the host has mounted."""
    return Path(f"/proc/{host.init}/root{path}")


def show_own_devices(host: Host) -> None:
    """LXC and LXD look for their bridge in /sys, which still shows the network of the real machine."""
    script = """mount --mkdir --rbind /sys/fs/cgroup /dev/shm/cgroup
        umount --lazy /sys
        mount --types sysfs sysfs /sys
        mount --rbind /dev/shm/cgroup /sys/fs/cgroup
        umount --lazy /dev/shm/cgroup
        mount --types securityfs securityfs /sys/kernel/security || true"""
    host.run("sh", "-e", stdin=script)


def takes_write(host: Host, address: str) -> bool:
    """Whether the host acknowledges a block of this address."""
    response = host.request("POST", "/blocks", {"address": address, "seconds": 86_400})
    return response is not None and response[0] == 201


def await_write(host: Host, address: str) -> None:
    wait("a write is acknowledged", lambda: takes_write(host, address), pause=CLOSELY)


def plug_guest(lab: Lab, host: Host, bridge: str, port: str) -> Namespace:
    """A namespace on a bridge of the host, at a port without rules. Its eth0 has no address yet."""
    guest = lab.enter_context(Namespace())
    ip(f"link add {port} netns {host.init} type veth peer name eth0 netns {guest.pid}")
    host.ip(f"link set {port} master {bridge} up")
    guest.ip("link set eth0 up")
    return guest

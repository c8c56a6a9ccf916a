"""Hosts that form one cluster, with its servers and the faults that hit more than one host."""

import contextlib
import re
import time
from typing import TYPE_CHECKING

from labs.harness import templates
from labs.harness.errors import Failure
from labs.harness.host import ATTEMPTS, Host, demand_reason
from labs.harness.processes import run
from labs.harness.switch import GATEWAY, ip
from labs.harness.waiting import TIMEOUT, wait

if TYPE_CHECKING:
    from labs.harness.lab import Lab

PEER_PORT = 7100
# The addresses of the hosts on both switches, and of no server.
HOSTS = "{ 10.76.0.0/28, 10.77.0.0/28 }"
FIRST_SERVER = 20
ADD_NETWORK = f"network add LAN 10.77.0.0/24 --bridge br0 --gateway {GATEWAY} --give 10.77.0.{FIRST_SERVER}-10.77.0.199"


class Cluster:
    """`Lab.cluster` makes and starts one. A lab that prepares its hosts first calls `start` itself."""

    def __init__(self, lab: "Lab", hosts: int = 3, kind: type[Host] = Host, settings: str = "") -> None:
        """`settings` go into the configuration of each host."""
        for line in re.findall(r".*=.*", settings):
            demand_reason(line)
        self.lab = lab
        self.folder = lab.folder / f"cluster{len(lab.hosts) + 1}"
        self.hosts = [lab.add_host(kind, self.folder) for _ in range(hosts)]
        # The address of each server, by its name.
        self.addresses: dict[str, str] = {}
        members = [f"--host={host.name}={host.address}:{PEER_PORT}" for host in self.hosts]
        run(lab.program, "cluster", "init", "--out", self.folder, "--device", kind.device, *members)
        for host in self.hosts:
            with host.configuration.open("a") as configuration:
                configuration.write(f"\n{settings}\n")

    def start(self, pool: str | None = "4G", has_network: bool = True) -> None:
        """Powers the hosts on, and gives each a pool of this size. Without a pool it gets no network either."""
        for host in self.hosts:
            host.power_on()
        self.leader()
        if not pool:
            return
        for host in self.hosts:
            host.palisade(f"storage init --loop {pool}")
            for template in self.lab.templates:
                templates.give(host, template)
        if has_network:
            self.host.palisade(ADD_NETWORK)

    def join(self, pool: str | None = "4G", kind: type[Host] = Host) -> Host:
        """Adds a host, as the manual says."""
        member = self.host
        host = self.lab.add_host(kind, self.folder)
        host.boot()
        places = ["--via", f"{member.address}:{PEER_PORT}", "--address", f"{host.address}:{PEER_PORT}"]
        options = ["--name", host.name, "--device", host.device, "--data", host.folder]
        host.run(host.program, "cluster", "join", *places, *options, stdin=member.palisade("cluster token add"))
        host.repair()
        self.hosts.append(host)
        if pool:
            host.once_ready(f"storage init --loop {pool}")
        return host

    @property
    def host(self) -> Host:
        """The first host that has power."""
        return next(host for host in self.hosts if host.machine)

    def named(self, name: str) -> Host:
        return next(host for host in self.hosts if host.name == name)

    def host_of(self, server: str) -> Host:
        return self.named(self.host.server(server)["host"]["name"])

    def palisade(self, line: str, stdin: str = "") -> str:
        return self.host.palisade(line, stdin)

    def add_server(
        self,
        name: str,
        options: str = "--template registrar",
        stdin: str = "",
        host: Host | None = None,
        on: str = "10.77.0.",
        is_watched: bool = True,
    ) -> str:
        """Makes a server on `host`, or on the first one. Returns its address, which begins with `on`.

        Once a watched server has answered the phone outside, each of its silences counts. Watch every server that
        speaks SIP and can be reached from outside.
        """
        address = f"{on}{FIRST_SERVER + len(self.addresses)}"
        self.addresses[name] = address
        self.palisade(f"server add {name} --host {(host or self.hosts[0]).name} --address {address} {options}", stdin)
        if is_watched:
            self.lab.watch(name, address)
        return address

    def agreed_leader(self) -> Host | None:
        views = [host.read("/cluster") for host in self.hosts]
        is_whole = all(row["status"] == "active" for view in views for row in view["hosts"])
        leaders = {view["leader"] for view in views}
        if not is_whole or len(leaders) != 1 or None in leaders:
            return None
        [leader] = leaders
        return self.named(next(row["name"] for row in views[0]["hosts"] if str(row["id"]) == str(leader)))

    def leader(self) -> Host:
        """The leader, once all hosts agree on it and see each other as active."""
        return wait("the hosts agree on a leader", self.agreed_leader)

    def lead(self, host: Host) -> None:
        def leads() -> bool:
            if self.leader() is not host:
                # A host that is still catching up cannot lead yet.
                with contextlib.suppress(Failure):
                    host.palisade(f"cluster transfer --to {host.name}")
            return self.leader() is host

        wait(f"{host.name} leads", leads)

    def settle(self) -> None:
        self.leader()
        wait("the tasks end", lambda: not self.host.open_tasks(), 5 * TIMEOUT, pause=0.5)

    def copy_routinely(self) -> None:
        self.settle()
        self.host.copy_routinely()

    def when_free(self, line: str) -> str:
        """Runs a command that a scheduled copy, or a host that has just returned, can delay."""
        for _ in range(ATTEMPTS - 1):
            self.settle()
            try:
                return self.palisade(line)
            except Failure as failure:
                print(f"repeated: {failure}")
                time.sleep(3)
        self.settle()
        return self.palisade(line)

    def cut_off(self, host: Host) -> None:
        """The host reaches no other host, at none of its addresses. Its servers still reach everything."""
        addresses = f"{{ 10.76.0.{host.number}, 10.77.0.{host.number} }}"
        self.lab.switch.drop(f"ip saddr {addresses} ip daddr {HOSTS}", f"ip saddr {HOSTS} ip daddr {addresses}")

    def heal(self) -> None:
        """Mends all links, and starts what does not run."""
        self.lab.switch.mend()
        for host in self.hosts:
            if host.machine:
                ip(f"link set {host.name} up")
                host.repair()
            else:
                host.power_on()

"""Two registrars on h1, with the default copies and failover, and a watcher on the wire."""

import time

from labs.harness import GATEWAY, LEASE, Cluster, Failure, Host, wait
from labs.harness.cluster import ADD_NETWORK
from labs.harness.probe import answering
from labs.harness.providers import start_bgp
from labs.harness.switch import GATEWAY_MAC, ip
from labs.harness.watcher import Watcher

SERVERS = ("pbx1", "pbx2")
# Seconds by which clocks jump.
AHEAD = 300
BEHIND = -3600
# The prefix of the servers' addresses on each kind of network.
NETWORKS = {"switch": "10.77.0.", "routed": "203.0.113.", "spanning": "10.1.0."}


def turn_on_forwarding(host: Host) -> None:
    """For a network without NAT, the administrator has to turn forwarding on."""
    host.run("sysctl", "net.ipv4.ip_forward=1")


def add_network(cluster: Cluster, network: str) -> None:
    if network == "switch":
        cluster.palisade(ADD_NETWORK)
    elif network == "routed":
        start_bgp(cluster)
        cluster.palisade(f"network add PUB {NETWORKS[network]}0/25 --routed")
    else:
        cluster.palisade(f"network add INSIDE {NETWORKS[network]}0/24")
        for host in cluster.hosts:
            host.at_boot.append(turn_on_forwarding)
            turn_on_forwarding(host)


class Trial:
    """Once it is made, `leader` leads, and the servers are ready for a failover."""

    def __init__(self, cluster: Cluster, network: str, leader: str, has_gateway_fence: bool) -> None:
        self.cluster = cluster
        self.lab = cluster.lab
        self.source, *self.others = cluster.hosts
        self.leader = cluster.named(leader)
        self.network = network
        self.has_gateway_fence = has_gateway_fence
        add_network(cluster, network)
        for name in SERVERS:
            options = "--template registrar --memory 128M --grace 5"
            cluster.add_server(name, options, on=NETWORKS[network], is_watched=network != "spanning")
        self.watcher = self.lab.enter_context(Watcher(cluster.hosts, self.source.servers(), network))
        if network != "switch":
            self.pin_neighbours()
        cluster.lead(self.leader)
        cluster.copy_routinely()
        if has_gateway_fence:
            for name in SERVERS:
                self.source.await_fence(name, "gateway")
        if network == "spanning":
            self.route_through_bystander()
        self.await_home()
        self.guests = sorted(self.source.processes("registrar"))
        assert len(self.guests) == len(SERVERS)

    def pin_neighbours(self) -> None:
        """A host whose ARP is not answered would keep its servers' packets from the watcher."""
        neighbours = {GATEWAY: GATEWAY_MAC} | {host.address: host.mac for host in self.others}
        for address, mac in neighbours.items():
            self.source.ip(f"neighbour replace {address} lladdr {mac} dev br0")

    def route_through_bystander(self) -> None:
        """Through the host that will not run a server, it answers only if the tunnel leads to the right host."""
        for name, address in self.cluster.addresses.items():
            bystander = next(host for host in self.others if host is not self.target_of(name))
            ip(f"route replace {address} via {bystander.address}")
            self.lab.watch(name, address)

    def excuse_unanswered(self) -> None:
        """The requests of the watcher that have no answer so far are not the fault's doing."""
        self.excused = self.watcher.unanswered()

    def target_of(self, server: str) -> Host:
        newest = max(self.source.copies(server), key=lambda copy: copy["taken_at"])
        return self.cluster.named(newest["host"]["name"])

    def all_answer(self) -> bool:
        return len(answering(self.cluster.addresses.values())) == len(SERVERS)

    def await_home(self) -> None:
        at_home = dict.fromkeys(SERVERS, "h1")
        wait("the servers answer on h1", lambda: self.watcher.speakers() == at_home and self.all_answer())

    def await_failover(self) -> None:
        def have_moved() -> bool:
            links = self.watcher.speakers()
            return all(links.get(name, "h1") != "h1" for name in SERVERS) and self.all_answer()

        wait("the servers answer on another host", have_moved, pause=0.05)

    def await_silence(self) -> None:
        wait("the lease ends", lambda: "h1" not in self.watcher.speakers(0.5).values(), pause=0.05)

    def outlast_lease(self) -> None:
        """Waits out the lease of servers that have lost their majority, and still reach their gateway."""
        if self.has_gateway_fence:
            time.sleep(LEASE + 2)
        else:
            self.await_silence()

    def heal(self) -> None:
        # Only a host with a false clock has an environment. Its clock joins those of the others.
        if self.source.environment:
            self.source.set_clock(AHEAD)
        self.cluster.heal()

    def check_that_servers_stay(self) -> None:
        assert not self.watcher.judge(), "a server has left h1"
        self.await_home()
        assert sorted(self.source.processes("registrar")) == self.guests, "a server has been started again"

    def check_that_watcher_has_every_answer(self) -> None:
        try:
            wait("the last answers arrive", lambda: self.watcher.unanswered() <= self.excused, 10, pause=0.05)
        except Failure:
            missing = self.watcher.unanswered() - self.excused
            raise Failure(f"requests of the watcher had no answer: {dict(missing)}") from None

"""A hosting company with three hosts, the source, and a site. It knows what must be true of each customer."""

import re
import time

from labs.failover.month.addresses import AddressWatcher, give_floating_address
from labs.failover.month.follower import Follower
from labs.failover.month.ports import check_closed, close_ports
from labs.failover.month.records import Outages, trace_moves
from labs.failover.month.script import Script, only_if
from labs.harness import TIMEOUT, Failure, Host, Lab, wait
from labs.harness.ceph import Ceph, CephClient
from labs.harness.exchange import NOTICES_WITHIN, WAKES_WITHIN, Customer, Exchange, voicemails_in
from labs.harness.host import remedies
from labs.harness.paths import REFERENCE_GUEST

# This customer fails over manually, and `retarget` gives it a job of its own. The others keep the defaults.
MANUAL = "bolt"
DELAYS = re.compile("is busy|runs already|is not ready|does not answer")


class Company:
    """The first customer has a floating address, and closed ports."""

    def __init__(self, lab: Lab, customers: list[str], is_shared: bool = False) -> None:
        self.lab = lab
        self.script = Script(lab)
        self.source = lab.cluster(pool="8G", kind=CephClient if is_shared else Host)
        self.site = lab.cluster(hosts=1, pool="8G").host
        self.hosts = self.source.hosts
        self.exchange = Exchange(self.source)
        self.customers = self.exchange.customers
        self.followers: list[Follower] = []
        # The customers whose servers must not run, each with the command that ends that.
        self.silent: dict[str, str] = {}
        self.at_site: set[str] = set()
        # The customers who have changed clusters. Their connections stayed behind, so no host wakes their phones.
        self.unwoken: set[str] = set()
        self.with_own_job: set[str] = set()
        self.snapshots: dict[str, str] = {}
        self.drained: Host | None = None
        self.has_copy = False
        for host, name in zip(self.hosts, customers):
            self.customers.append(Customer(self.source, name, host, REFERENCE_GUEST, ("udp", "tcp", "tls")))
        self.watcher = lab.enter_context(AddressWatcher([*self.hosts, self.site], self.host.servers()))
        wait("the watcher sees each server", lambda: len(self.watcher.speakers()) == len(customers))
        if is_shared:
            self.move_into_ceph()
        self.protect()
        self.outages = Outages(lab.probe)

    def move_into_ceph(self) -> None:
        ceph = Ceph(self.source)
        for host in self.hosts:
            host.once_ready(ceph.init_line)
        for customer in self.customers:
            self.interrupt(customer, f"server move {customer.server} --pool shared")

    def protect(self) -> None:
        first = self.customers[0]
        give_floating_address(self.host, first.server)
        close_ports(self.host, first)
        self.host.palisade("site add offsite", self.site.palisade("site invite main"))
        self.site.palisade("site map main LAN --to LAN")
        self.host.palisade("backup dataset add vault --host h3 --keep-last 2")
        self.host.palisade("backup job add nightly --dataset vault --every 24h")
        self.host.palisade("replication add geo --to-site offsite --every 24h --no-measure")
        for customer in self.customers:
            self.exchange.ring(customer)
            if customer.name == MANUAL:
                self.do(f"server set {customer.server} --failover manual  # Takeovers by hand need a waiting server.")
        check_closed(first)
        self.run_jobs()

    def follow_stream(self) -> None:
        self.followers = [Follower(self.source, None), Follower(self.source, self.customers[0].name)]

    @property
    def host(self) -> Host:
        return self.source.host

    def off(self) -> list[Host]:
        return [host for host in self.hosts if not host.machine]

    def has_source(self) -> bool:
        return len(self.off()) < 2

    def host_of(self, customer: Customer) -> Host:
        return self.source.host_of(customer.server)

    def is_shared(self, customer: Customer) -> bool:
        return bool(self.host.server(customer.server).get("shared_with"))

    def running_at_source(self) -> list[Customer]:
        return [customer for customer in self.customers if customer.name not in {*self.at_site, *self.silent}]

    def choose_customer(self) -> Customer:
        """One whose server runs at the source."""
        only_if(self.has_source())
        return self.script.choose_by_name(self.running_at_source())

    def choose_host(self, other_than: Host | None = None) -> Host:
        others = [host for host in self.hosts if host.machine and host not in (other_than, self.drained)]
        return self.script.choose_by_name(others)

    def is_at_rest(self) -> bool:
        is_active = {host["name"]: host["status"] == "active" for host in self.host.read("/cluster")["hosts"]}
        has_power = {host.name: bool(host.machine) for host in self.hosts}
        # A task may wait for a dead host to clean up.
        tasks = [task for task in self.host.open_tasks() if task["state"] == "running" or not self.off()]
        runs = [job["last_run"] for job in self.host.read("/schedules")["items"] if job["last_run"]]
        return is_active == has_power and not tasks and all(run["state"] != "running" for run in runs)

    def settle(self) -> None:
        if self.has_source():
            wait("the source comes to rest", self.is_at_rest, 5 * TIMEOUT, pause=1)

    def do(self, line: str, repeats: int = 2) -> str:
        """Runs a command at the source. A copy that a job has just begun may delay it."""
        self.settle()
        try:
            output = self.host.palisade(line)
        except Failure as failure:
            if not repeats or not DELAYS.search(str(failure)):
                raise
            time.sleep(3)
            return self.do(line, repeats - 1)
        self.watcher.judge()
        return output

    def interrupt(self, customer: Customer, line: str) -> str:
        """Runs a command that may silence this customer's server."""
        with self.lab.probe.allowing_silence(customer.server):
            return self.do(line)

    def run_jobs(self) -> None:
        # The defaults copy no server in a shared pool.
        excepted = self.at_site | self.with_own_job
        if any(customer.name not in excepted and not self.is_shared(customer) for customer in self.customers):
            self.settle()
            self.host.copy_routinely()
        for job in [*self.with_own_job - self.at_site, "geo"]:
            self.do(f"replication run {job}")
        self.do("backup job run nightly")

    def undrain(self) -> None:
        if self.drained:
            with self.lab.probe.allowing_silence():
                self.do(f"host undrain {self.drained.name} --deadline 1s")
            self.drained = None

    def voicemails_in_point(self, restore: str) -> set[str]:
        """`restore` is a command that makes a server of a recovery point."""
        # A drained host takes no server, not even a temporary one.
        self.undrain()
        self.do(restore)
        name = restore.partition("--as ")[2].split()[0]
        found = voicemails_in(self.host, name)
        self.host.palisade(f"server stop {name} --grace 0")
        self.do(f"server remove {name} --yes")
        return found

    def check(self) -> None:
        """What must hold after each step."""
        for customer in self.customers:
            if customer.name in self.silent:
                self.exchange.stays_silent(customer)
                continue
            late = self.exchange.ring(customer, NOTICES_WITHIN if customer.name in self.unwoken else WAKES_WITHIN)
            self.unwoken.discard(customer.name)
            if late > 1:
                print(f"the last phone of {customer.name} has rung {late:.0f} s after the first")
            if customer is self.customers[0]:
                check_closed(customer)
        self.watcher.judge()
        self.outages.collect(self.site, "site")
        if self.has_source():
            self.outages.collect(self.host, "source")
            for follower in self.followers:
                follower.compare()

    def check_records(self) -> None:
        wait("the outages end", lambda: all(outage["until"] for outage in self.host.read("/outages")["items"]), pause=1)
        self.outages.collect(self.host, "source")
        self.outages.judge()
        for customer in self.customers:
            trace_moves(self.host, customer.server)

    def find_every_voicemail(self) -> None:
        """Each is in its server, or where an alert says that data was left behind."""
        missing: set[str] = set()
        for customer in self.customers:
            missing |= customer.voicemails - voicemails_in(self.host, customer.server)
        total = sum(len(customer.voicemails) for customer in self.customers)
        print(f"{len(missing)} of {total} voicemails are not in their servers")
        self.settle()
        while left_behind := self.host.alerts("left-behind"):
            missing -= self.voicemails_in_point(remedies(left_behind[0])[0])
        assert not missing, "these voicemails are in no server, and in nothing that an alert has named"

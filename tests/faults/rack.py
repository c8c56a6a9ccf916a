"""Hosts with virtual servers on one switch, and the faults that can hit them.

    this process: switch, phones, watcher ──h1── br0 of h1  10.77.0.1
                  10.77.0.200 and up      ──h2── br0 of h2  10.77.0.2
                                          ──h3── br0 of h3  10.77.0.3

Each host has its own network, mount and PID namespace, so a power cut also ends its containers and
empties its kernel's tables. No namespace has a way out of this machine.

A rack has the defaults. A command or a setting that leaves them needs its reason as a comment:

    host.palisade("server set pbx --failover manual  # The server must wait for its host.")
"""

import contextlib
import hashlib
import json
import os
import re
import select
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import tomllib
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any, TypeVar

TESTS = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / "protection"), str(TESTS)]

import sip
from bench.failover import family, stat
from lab import CLONE_NEWNET, LIBC, SIGNALS, SetupError, ask_api, run
from lab import inside as inside  # noqa: PLC0414 (labs import it from here)

Row = dict[str, Any]
Found = TypeVar("Found")

# The timeout in seconds for what must happen anyway. Only a defect reaches it.
TIMEOUT = 180
ATTEMPTS = 5
# The default of `vps.lease_seconds`.
LEASE = 15
# The addresses of the hosts on both switches, and of no server.
HOSTS = "{ 10.76.0.0/28, 10.77.0.0/28 }"
GATEWAY = "10.77.0.254"
GATEWAY_MAC = "02:77:00:00:00:fe"
FIRST_SERVER = 20
ADD_NETWORK = f"network add LAN 10.77.0.0/24 --bridge br0 --gateway {GATEWAY} --give 10.77.0.{FIRST_SERVER}-10.77.0.199"
HOOKS = ("input", "forward", "output")
FAKETIME = Path("/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1")
# The commands that take servers off the default copies or the default failover. A job to a site does not.
LEAVES_DEFAULTS = re.compile(r"--(copy-every|failover)[ =](?!default)|--fence[ =]majority|^replication (pause|(add|set) (?!.*--to-site))")
# Thaws when its input ends, and so also if the test is killed.
FREEZE = 'fsfreeze --freeze "$0" && echo frozen; read -r _; fsfreeze --unfreeze "$0"'


class Failure(Exception):
    """The product has not done what it promises."""


def wait(what: str, reached: Callable[[], Found | None], seconds: float = TIMEOUT, pause: float = 0.2) -> Found:
    """Like `common.until`, but a run can go on after its failure."""
    end = time.monotonic() + seconds
    while not (found := reached()):
        if end < time.monotonic():
            raise Failure(f"not within {seconds} s: {what}")
        time.sleep(pause)
    return found


def demand_reason(line: str) -> None:
    """Scripts outside the test suite that borrow a rack may set what they like."""
    if not line.partition(" # ")[2].strip() and Path(sys.argv[0]).resolve().is_relative_to(TESTS):
        raise SetupError(f"`{line}` leaves the defaults; add the reason, as in `{line}  # The server must wait for its host.`")


def exit_on_signals() -> None:
    """The first signal ends the program. Later ones must not interrupt the removal of its racks."""
    def end(*_: object) -> None:
        for number in SIGNALS:
            signal.signal(number, lambda *_: None)
        sys.exit(2)

    for number in SIGNALS:
        signal.signal(number, end)


def command_of(process: int) -> list[str]:
    try:
        return Path(f"/proc/{process}/cmdline").read_text(errors="replace").split("\0")
    except OSError:
        return []


def add_address(address: str) -> None:
    run("ip", "address", "replace", f"{address}/24", "dev", "switch")


def answering(addresses: Iterable[str], seconds: float = 0.2) -> set[str]:
    """The addresses that answer an OPTIONS request in time."""
    silent = set(addresses)
    end = time.monotonic() + seconds
    asked = set(silent)
    with socket.socket(type=socket.SOCK_DGRAM) as phone, contextlib.suppress(TimeoutError):
        phone.bind((GATEWAY, 0))
        for address in asked:
            # An address that no host announces has no route.
            with contextlib.suppress(OSError):
                phone.sendto(bytes(sip.request("OPTIONS", "100", phone.getsockname(), address)), (address, 5060))
        while silent:
            phone.settimeout(max(end - time.monotonic(), 0.001))
            silent.discard(phone.recvfrom(4096)[1][0])
    return asked - silent


class Host:
    """A machine. Nothing restarts its two services, `serve` and `engines`, but a test. `engines` starts the `fence-agent`."""

    # The device that has its address.
    device = "br0"

    def __init__(self, program: Path, folder: Path, number: int) -> None:
        self.program = program
        self.number = number
        self.name = f"h{number}"
        self.address = f"10.77.0.{number}"
        self.folder = folder / self.name
        self.configuration = self.folder / "palisade.toml"
        self.engines = self.folder / "data-engines"
        self.machine: subprocess.Popen[bytes] | None = None
        self.init = 0
        self.environment: list[str] = []
        self.gateway = GATEWAY
        self.mac = f"02:77:00:00:00:0{number}"
        # The programs that the machine starts before Palisade.
        self.at_boot: list[Callable[[Host], None]] = []

    def setting(self, section: str, key: str) -> Path:
        """A path in the configuration, which a recovery changes."""
        path: str = tomllib.loads(self.configuration.read_text())[section][key]
        return self.folder / path

    def data(self) -> Path:
        return self.setting("host", "data")

    def power_on(self) -> None:
        self.boot()
        for step in self.at_boot:
            step(self)
        self.repair()

    def boot(self) -> None:
        # The first process ends with this one, however that ends, and the kernel reaps its children.
        spaces = ["--net", "--pid", "--fork", "--mount-proc", "--kill-child"]
        self.machine = machine = subprocess.Popen(
            ["unshare", *spaces, "env", "--ignore-signal=CHLD", "cat"],
            stdin=subprocess.PIPE, stderr=subprocess.DEVNULL, start_new_session=True)
        self.init = wait(f"{self.name} boots", lambda: next(
            (process for process in family(machine.pid) if command_of(process)[:1] == ["cat"]), None), pause=0.02)
        # libfaketime names files there after process ids, which repeat on the other hosts.
        self.run("mount", "--types", "tmpfs", "shm", "/dev/shm")
        run(*f"ip link add {self.name} up master switch type veth peer name eth0 netns {self.init}".split())
        self.run("ip", "link", "set", "lo", "up")
        self.make_bridge()

    def make_bridge(self) -> None:
        self.run("ip", "-batch", "-", stdin=f"""link add br0 address {self.mac} up type bridge forward_delay 0
            link set eth0 master br0 up
            address add 10.77.0.{self.number}/24 dev br0
            route add default via {GATEWAY}""")

    def power_off(self) -> None:
        if not self.machine:
            return
        # The link goes first: a dying process would still close its connections in order.
        subprocess.run(["ip", "link", "delete", self.name], stderr=subprocess.DEVNULL, check=False)
        self.machine.kill()
        self.machine.communicate()
        self.machine = None
        wait(f"{self.name} has no process", lambda: stat(self.init)[:1] in ([], ["Z"]))
        # Control groups belong to the real machine. Their names have a hash of the service's folder.
        mark = f".palisade-{hashlib.sha256(bytes(self.engines)).hexdigest()[:12]}-"
        for group, _, _ in os.walk("/sys/fs/cgroup", topdown=False):
            if mark in group:
                os.rmdir(group)

    def enter(self, *words: object) -> list[str]:
        return ["nsenter", f"--target={self.init}", "--net", "--mount", "--pid", *map(str, words)]

    def run(self, *words: object, stdin: str = "") -> str:
        output: str = run(*self.enter(*words), stdin=stdin)
        return output

    def palisade(self, line: str, stdin: str = "", seconds: int = 5 * TIMEOUT) -> str:
        if LEAVES_DEFAULTS.search(line):
            demand_reason(line)
        options, dashes, in_guest = line.partition(" # ")[0].partition(" -- ")
        words = [*options.split(), "--config", str(self.configuration), *dashes.split(), *in_guest.split()]
        command = self.enter("timeout", seconds, self.program, *words)
        done = subprocess.run(command, input=stdin, capture_output=True, text=True, check=False)
        if done.returncode:
            output = f"{done.stdout}{done.stderr}".strip() or f"no end within {seconds} s"
            raise Failure(f"`palisade {line}` on {self.name}: {output}")
        return done.stdout

    def once_ready(self, line: str) -> None:
        """Runs a command that is refused while a host has just started."""
        end = time.monotonic() + TIMEOUT / 2
        while True:
            try:
                self.palisade(line)
                return
            except Failure:
                if end < time.monotonic():
                    raise
                time.sleep(2)

    def inside(self, server: str, *words: str, stdin: str = "") -> str:
        """Runs a command in a server."""
        command = self.enter("timeout", TIMEOUT, self.program, "server", "exec", server, "--config", self.configuration, "--", *words)
        done = subprocess.run(command, input=stdin, capture_output=True, text=True, check=False)
        if done.returncode:
            raise Failure(f"`{' '.join(words)}` in {server}: {done.stdout}{done.stderr}".strip())
        return done.stdout

    def processes(self, subcommand: str) -> list[int]:
        """The processes of `palisade SUBCOMMAND`, as the real machine numbers them."""
        return [process for process in family(self.init) if command_of(process)[1:2] == [subcommand]]

    def service(self, name: str) -> list[int]:
        """The processes of `serve`, `engines` or the `fence-agent`, which has the subcommand of `engines`."""
        is_agent = name == "fence-agent"
        return [pid for pid in self.processes("engines" if is_agent else name) if ("--fence-agent" in command_of(pid)) == is_agent]

    def first_process(self, server: str) -> int:
        """The first process of a container on this host, as the real machine numbers it."""
        wanted = self.inside(server, "readlink", "/proc/self/ns/net").strip()
        for process in sorted(family(self.init)):
            with contextlib.suppress(OSError):
                if os.readlink(f"/proc/{process}/ns/net") == wanted and "\t1\nNSpgid" in Path(f"/proc/{process}/status").read_text():
                    return int(process)
        raise Failure(f"{server} does not run on {self.name}")

    def start(self, service: str) -> None:
        options = {"serve": ["--config", self.configuration], "engines": ["--user", 0, "--directory", self.engines]}
        command = self.enter("setsid", "--fork", "env", *self.environment, self.program, service, *options[service])
        with open(self.folder / f"{service}.log", "a") as log:
            subprocess.run(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, check=True)
        # `serve` would start an engine service of its own if none listened yet.
        wait(f"`{service}` answers on {self.name}", lambda: self.get("/cluster") if service == "serve" else self.takes_orders())

    def takes_orders(self) -> bool:
        # The whole path may be too long for the address of a socket.
        with contextlib.suppress(OSError), contextlib.ExitStack() as undo:
            folder = os.open(self.engines, os.O_PATH)
            undo.callback(os.close, folder)
            undo.enter_context(socket.socket(socket.AF_UNIX)).connect(f"/proc/self/fd/{folder}/orders.sock")
            return True
        return False

    def signal(self, service: str, number: signal.Signals) -> None:
        processes = self.service(service)
        if not processes:
            raise Failure(f"`{service}` has ended by itself on {self.name}")
        for process in processes:
            with contextlib.suppress(ProcessLookupError):
                os.kill(process, number)
        if number in (signal.SIGKILL, signal.SIGTERM):
            wait(f"`{service}` ends on {self.name}", lambda: set(processes).isdisjoint(self.service(service)), pause=0.02)

    def repair(self) -> None:
        """Thaws the services that are frozen, and starts those that do not run."""
        for agent in self.service("fence-agent"):
            with contextlib.suppress(ProcessLookupError):
                os.kill(agent, signal.SIGCONT)
        for service in ("engines", "serve"):
            if self.service(service):
                self.signal(service, signal.SIGCONT)
            else:
                self.start(service)

    def upgrade(self, program: Path) -> None:
        for service in ("serve", "engines"):
            self.signal(service, signal.SIGTERM)
        self.program = program
        self.repair()

    def fake_clock(self) -> None:
        """From their next start the services follow `set_clock`. Monotonic clocks stay true."""
        if not FAKETIME.exists():
            raise SetupError("libfaketime is missing: run scripts/setup.sh test")
        self.set_clock(0)
        self.environment = [
            f"LD_PRELOAD={FAKETIME}", f"FAKETIME_TIMESTAMP_FILE={self.folder / 'clock'}",
            "FAKETIME_CACHE_DURATION=1", "FAKETIME_DONT_FAKE_MONOTONIC=1", "DONT_FAKE_MONOTONIC=1"]

    def set_clock(self, seconds_ahead: int) -> None:
        with open(os.open(self.folder / "clock", os.O_WRONLY | os.O_CREAT), "w") as clock:
            # In place and at one length, so that a reader never finds the file empty.
            clock.write(f"{seconds_ahead:+09}\n")

    def get(self, path: str) -> Row | None:
        """A response of the API, or None. The request starts on the host, so no cut link affects
        it.
        """
        try:
            return ask_api(self.init, self.address, path, data=self.data(), ca=self.setting("cluster", "ca"), seconds=5)
        except OSError:
            return None

    def read(self, path: str) -> Row:
        return wait(f"{self.name} answers GET {path}", lambda: self.get(path))

    def servers(self) -> list[Row]:
        return list(self.read("/vps?per=200")["items"])

    def open_tasks(self) -> list[Row]:
        return [task for task in self.read("/vps-tasks")["items"] if task["state"] == "running" or task["cleaning_up"]]

    def standby_of(self, server: str) -> str:
        """The host to which a server would fail over, once `readiness` names one."""
        return wait(f"{server} would fail over", lambda: next((
            row["to"]["name"] for host in self.read("/readiness")["hosts"] for row in host["servers"]
            if (row["name"], row["fate"]) == (server, "fails_over")), None), pause=0.5)

    def await_fence(self, server: str, fence: str) -> None:
        """A server gets the fence `gateway` some seconds after its first copy has begun."""
        wait(f"{server} has the fence `{fence}`", lambda: self.read(f"/vps/{server}?usage=false").get("fence") == fence, pause=0.5)

    def begin_round(self) -> str:
        """Begins a run of the default copies now, to save a wait of five minutes. Returns its path in the API."""
        runs = "/schedules/default_copies/runs"
        wait("earlier copies end", lambda: all(copy_run["state"] != "running" for copy_run in self.read(runs)["items"]), pause=0.5)
        return f"{runs}/{json.loads(self.palisade('replication run default_copies --no-wait --format json'))['run']}"

    def copy_routinely(self) -> None:
        """Gives each server a routine copy, the kind that a failover usually starts from.

        The first copy, and one after a change of settings or of the target, is a task. So this can take further rounds."""
        for _ in range(ATTEMPTS):
            path = self.begin_round()
            wait("the round ends", lambda path=path: self.read(path)["run"]["state"] != "running")
            done = self.read(path)
            if done["run"]["failed"]:
                raise Failure(f"a default copy has failed: {[task['problem'] for task in done['tasks']]}")
            if done["run"]["completed"] and not done["tasks"]:
                return
        raise Failure(f"none of {ATTEMPTS} rounds had only routine copies; the last: {done}")


class SplitHost(Host):
    """Has a link to the switch `cluster` beside its uplink, and a disk of its own for its data directory."""

    def __init__(self, program: Path, folder: Path, number: int) -> None:
        super().__init__(program, folder, number)
        self.address = f"10.76.0.{number}"
        self.port = f"{self.name}-cluster"

    def boot(self) -> None:
        super().boot()
        run(*f"ip link add {self.port} up master cluster type veth peer name eth1 address 02:76:00:00:00:0{self.number} netns {self.init}".split())
        self.run("ip", "-batch", "-", stdin=f"link set eth1 up\naddress add {self.address}/24 dev eth1")
        disk = self.folder / "disk"
        data = super().data()
        if is_new := not disk.exists():
            run("mkfs.ext4", "-q", disk, "4G")
        data.mkdir(exist_ok=True)
        self.run("mount", "--options", "loop", disk, data)
        if is_new:
            (self.data() / "lost+found").rmdir()
            self.data().chmod(0o700)

    def power_off(self) -> None:
        if self.machine:
            subprocess.run(["ip", "link", "delete", self.port], stderr=subprocess.DEVNULL, check=False)
        super().power_off()

    def data(self) -> Path:
        """The data directory as this process reaches it: only the host has the mount."""
        return Path(f"/proc/{self.init}/root{super().data()}")

    @contextlib.contextmanager
    def hung_disk(self) -> Iterator[None]:
        command = ["nsenter", f"--target={self.init}", "--mount", "sh", "-c", FREEZE, super().data()]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True) as freezer:
            if not select.select([freezer.stdout], [], [], 60)[0]:
                raise SetupError(f"cannot freeze the disk of {self.name}")
            yield


class Rack(contextlib.ExitStack):
    """Three hosts and their switch. The calling thread moves into the switch's namespace."""

    def __init__(self, program: Path, parent: Path) -> None:
        super().__init__()
        if LIBC.unshare(CLONE_NEWNET):
            raise SetupError("network namespaces need root")
        self.program = program.resolve()
        parent.mkdir(parents=True, exist_ok=True)
        self.folder = Path(tempfile.mkdtemp(prefix="rack-", dir=parent)).resolve()
        self.callback(self.remove)
        self.hosts: list[Host] = []
        self.addresses: dict[str, str] = {}

    def start(self, settings: str = "", pool: str = "4G", fakes_clocks: bool = False, kind: type[Host] = Host,
              has_network: bool = True) -> None:
        """A cluster with a pool on each host and one network. `settings` go into each configuration."""
        for line in re.findall(r".*=.*", settings):
            demand_reason(line)
        self.add_switch()
        if issubclass(kind, SplitHost):
            run("ip", "link", "add", "cluster", "up", "type", "bridge")
        hosts = [kind(self.program, self.folder / "hosts", number) for number in (1, 2, 3)]
        members = [f"--host={host.name}={host.address}:7100" for host in hosts]
        run(self.program, "cluster", "init", "--out", self.folder / "hosts", "--device", kind.device, *members)
        self.hosts = hosts
        for host in self.hosts:
            host.configuration.write_text(f"{host.configuration.read_text()}\n{settings}\n")
            if fakes_clocks:
                host.fake_clock()
            host.power_on()
        self.leader()
        for host in self.hosts:
            host.palisade(f"storage init --loop {pool}")
        if has_network:
            self.hosts[0].palisade(ADD_NETWORK)

    def add_switch(self) -> None:
        run("ip", "-batch", "-", stdin=f"""link set lo up
            link add switch address {GATEWAY_MAC} up type bridge
            address add {GATEWAY}/24 dev switch""")
        chains = (f"add chain bridge rack {hook} {{ type filter hook {hook} priority 0; }}" for hook in HOOKS)
        run("nft", "; ".join(["add table bridge rack", *chains]))

    def named(self, name: str) -> Host:
        return next(host for host in self.hosts if host.name == name)

    def add_host(self, pool: str | None, has_network: bool = True, kind: type[Host] = Host) -> Host:
        """A further cluster of one host, on the same switch."""
        number = len(self.hosts) + 1
        folder = self.folder / f"cluster{number}"
        run(self.program, "cluster", "init", "--out", folder, "--device", "br0", f"--host=h{number}=10.77.0.{number}:7100")
        self.hosts.append(host := kind(self.program, folder, number))
        host.power_on()
        wait(f"{host.name} leads", lambda: host.read("/cluster")["leader"])
        if pool:
            host.palisade(f"storage init --loop {pool}")
        if has_network:
            host.palisade(ADD_NETWORK)
        return host

    def join_host(self, member: Host, pool: str) -> Host:
        """A further host in the cluster of `member`."""
        self.hosts.append(host := Host(self.program, self.folder / "hosts", len(self.hosts) + 1))
        host.boot()
        host.run(self.program, "cluster", "join", "--via", f"{member.address}:7100", "--name", host.name, "--device", "br0",
                 "--address", f"{host.address}:7100", "--data", host.folder, stdin=member.palisade("cluster token add"))
        host.repair()
        host.once_ready(f"storage init --loop {pool}")
        return host

    def remove(self) -> None:
        for host in self.hosts:
            host.power_off()
        for device in json.loads(run("losetup", "--json") or "{}").get("loopdevices", []):
            if (device["back-file"] or "").startswith(f"{self.folder}/"):
                subprocess.run(["losetup", "--detach", device["name"]], check=False)
        shutil.rmtree(self.folder)

    def keep_logs(self, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        for log in self.folder.glob("phone-*/phone.log"):
            shutil.copy(log, folder / f"{log.parent.name}.log")
        for host in self.hosts:
            for log in host.folder.glob("*.log"):
                shutil.copy(log, folder / f"{host.name}-{log.name}")
            if host.machine:
                state = {path: host.get(path) for path in ("/cluster", "/vps", "/vps-tasks", "/schedules", "/alerts", "/readiness", "/phones")}
                (folder / f"{host.name}.json").write_text(json.dumps(state, indent=1))

    def create(self, name: str, options: str, stdin: str = "", host: str = "h1", on: str = "10.77.0.") -> str:
        """Makes a server, and returns its address, which begins with `on`."""
        address = self.addresses[name] = f"{on}{FIRST_SERVER + len(self.addresses)}"
        self.hosts[0].palisade(f"server add {name} --host {host} --address {address} {options}", stdin)
        return address

    def all_answer(self) -> bool:
        return len(answering(self.addresses.values())) == len(self.addresses)

    def leader(self) -> Host:
        """The leader, once all hosts agree on it and see each other as active."""
        def agreed() -> Host | None:
            views = [host.read("/cluster") for host in self.hosts]
            leaders = {view["leader"] for view in views}
            is_whole = all(host["status"] == "active" for view in views for host in view["hosts"])
            return self.hosts[int(leaders.pop()) - 1] if is_whole and len(leaders) == 1 and None not in leaders else None

        return wait("the hosts agree on a leader", agreed)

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
        wait("the tasks end", lambda: not self.hosts[0].open_tasks(), 5 * TIMEOUT, pause=0.5)

    def copy_routinely(self) -> None:
        self.settle()
        self.hosts[0].copy_routinely()

    def when_free(self, line: str) -> None:
        """Runs a command on h1. A scheduled copy, or a host that has just returned, can delay it."""
        for attempts_left in reversed(range(ATTEMPTS)):
            self.settle()
            try:
                self.hosts[0].palisade(line)
                return
            except Failure as failure:
                if not attempts_left:
                    raise
                print(f"    repeated: {failure}", flush=True)
                time.sleep(3)

    def drop(self, *matches: str) -> None:
        """Has the switch drop the frames that these matches of nftables describe, until `heal`."""
        run("nft", "; ".join(f"add rule bridge rack {chain} {match} drop" for chain in HOOKS for match in matches))

    def cut_from_cluster(self, host: Host) -> None:
        """The host reaches no other host, at none of its addresses. Its servers still reach everything."""
        addresses = f"{{ 10.76.0.{host.number}, 10.77.0.{host.number} }}"
        self.drop(f"ip saddr {addresses} ip daddr {HOSTS}", f"ip saddr {HOSTS} ip daddr {addresses}")

    def mend_links(self) -> None:
        run("nft", "flush table bridge rack")

    def heal(self) -> None:
        self.mend_links()
        for host in self.hosts:
            if host.machine:
                run("ip", "link", "set", host.name, "up")
                host.repair()
            else:
                host.power_on()

"""A host of Palisade.

It has its own network, mount and PID namespace, so a power cut also ends its containers and empties its kernel's
tables. It has the defaults. A command or a setting that leaves them needs its reason as a comment:

    host.palisade("server set pbx --failover manual  # The server must wait for its host.")
"""

import contextlib
import hashlib
import http.client
import json
import os
import re
import shlex
import signal
import socket
import ssl
import subprocess
import time
import tomllib
from collections.abc import Callable
from pathlib import Path
from typing import Any

from labs.harness.errors import Failure, SetupError
from labs.harness.namespaces import inside
from labs.harness.processes import command_of, family, run, stat
from labs.harness.switch import GATEWAY, ip
from labs.harness.waiting import TIMEOUT, wait

Row = dict[str, Any]
# What becomes of a server if its host dies, and the host to which it fails over.
Fate = tuple[str, str | None]

API_PORT = 8443
ATTEMPTS = 5
# The default of `vps.lease_seconds`.
LEASE = 15
FAKETIME = Path("/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1")
# The commands that take servers off the default copies or the default failover. A job to a site does not.
LEAVES_DEFAULTS = re.compile(
    r"--(copy-every|failover)[ =](?!default)|--fence[ =]majority|^replication (pause|(add|set) (?!.*--to-site))"
)
SHOW_NETWORK = "ip -details address; ip rule; ip route show table all; ip neighbour; bridge fdb; nft list ruleset"
EVIDENCE_PATHS = ("/cluster", "/vps", "/vps-tasks", "/schedules", "/alerts", "/readiness", "/phones", "/blocks")


def demand_reason(line: str) -> None:
    if not line.partition(" # ")[2].strip():
        raise SetupError(f"`{line}` leaves the defaults; add the reason, as in `{line}  # The server must wait.`")


def remedies(alert: Row) -> list[str]:
    """The commands that an alert names."""
    return re.findall("`palisade ([^`]*)`", alert["remedy"])


def fate_of(server: Row) -> Fate:
    """From a server's row in `readiness`."""
    return server["fate"], server["to"]["name"] if server["fate"] == "fails_over" else None


class Host:
    """Only a test restarts its two services, `serve` and `engines`. The latter starts the `fence-agent`."""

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
        self.mac = f"02:77:00:00:00:{number:02x}"
        # A host without virtual servers may do without `engines`.
        self.services = ["engines", "serve"]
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
            stdin=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )

        def first_processes() -> list[int]:
            return [process for process in family(machine.pid) if command_of(process)[:1] == ["cat"]]

        [self.init] = wait(f"{self.name} boots", first_processes, pause=0.02)
        # libfaketime names files there after process ids, which repeat on the other hosts.
        self.run("mount", "--types", "tmpfs", "shm", "/dev/shm")
        ip(f"link add {self.name} up master switch type veth peer name eth0 netns {self.init}")
        self.run("ip", "link", "set", "lo", "up")
        self.make_bridge()

    def make_bridge(self) -> None:
        self.ip(
            f"link add br0 address {self.mac} up type bridge forward_delay 0",
            "link set eth0 master br0 up",
            f"address add 10.77.0.{self.number}/24 dev br0",
            f"route add default via {GATEWAY}",
        )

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
        return run(*self.enter(*words), stdin=stdin)

    def ip(self, *lines: str) -> None:
        self.run("ip", "-batch", "-", stdin="\n".join(lines))

    def attempt(self, line: str, stdin: str = "", seconds: int = 5 * TIMEOUT) -> subprocess.CompletedProcess[str]:
        """Runs a command of Palisade that may fail. `line` is split as a shell would."""
        if LEAVES_DEFAULTS.search(line):
            demand_reason(line)
        words = shlex.split(line.partition(" # ")[0])
        end_of_options = words.index("--") if "--" in words else len(words)
        words.insert(end_of_options, f"--config={self.configuration}")
        command = self.enter("timeout", seconds, self.program, *words)
        return subprocess.run(command, input=stdin, capture_output=True, text=True, check=False)

    def palisade(self, line: str, stdin: str = "", seconds: int = 5 * TIMEOUT) -> str:
        """Runs a command of Palisade that must succeed, and returns its output."""
        done = self.attempt(line, stdin, seconds)
        if done.returncode:
            output = f"{done.stdout}{done.stderr}".strip() or f"no end within {seconds} s"
            raise Failure(f"`palisade {line}` on {self.name}: {output}")
        return done.stdout

    def refusal(self, line: str) -> str:
        """Runs a command of Palisade that must fail, and returns its output."""
        done = self.attempt(line)
        if not done.returncode:
            raise Failure(f"`palisade {line}` on {self.name} succeeds: {done.stdout}")
        return done.stdout + done.stderr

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
        command = self.enter(
            "timeout", TIMEOUT, self.program, "server", "exec", server, "--config", self.configuration, "--", *words
        )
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
        return [
            pid
            for pid in self.processes("engines" if is_agent else name)
            if ("--fence-agent" in command_of(pid)) == is_agent
        ]

    def first_process(self, server: str) -> int:
        """The first process of a container on this host, as the real machine numbers it."""
        wanted = self.inside(server, "readlink", "/proc/self/ns/net").strip()
        for process in sorted(family(self.init)):
            with contextlib.suppress(OSError):
                if (
                    os.readlink(f"/proc/{process}/ns/net") == wanted
                    and "\t1\nNSpgid" in Path(f"/proc/{process}/status").read_text()
                ):
                    return int(process)
        raise Failure(f"{server} does not run on {self.name}")

    def start(self, service: str) -> None:
        options = {"serve": ["--config", self.configuration], "engines": ["--user", 0, "--directory", self.engines]}
        command = self.enter("setsid", "--fork", "env", *self.environment, self.program, service, *options[service])
        with open(self.folder / f"{service}.log", "a") as log:
            subprocess.run(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, check=True)
        # `serve` would start an engine service of its own if none listened yet.
        wait(
            f"`{service}` answers on {self.name}",
            lambda: self.get("/cluster") if service == "serve" else self.takes_orders(),
        )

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
            wait(
                f"`{service}` ends on {self.name}", lambda: set(processes).isdisjoint(self.service(service)), pause=0.02
            )

    def repair(self) -> None:
        """Thaws the services that are frozen, and starts those that do not run."""
        for agent in self.service("fence-agent"):
            with contextlib.suppress(ProcessLookupError):
                os.kill(agent, signal.SIGCONT)
        for service in self.services:
            if self.service(service):
                self.signal(service, signal.SIGCONT)
            else:
                self.start(service)

    def upgrade(self, program: Path) -> None:
        for service in reversed(self.services):
            self.signal(service, signal.SIGTERM)
        self.program = program
        self.repair()

    def fake_clock(self) -> None:
        """From their next start the services follow `set_clock`. Monotonic clocks stay true."""
        if not FAKETIME.exists():
            raise SetupError("libfaketime is missing: run scripts/setup.sh test")
        self.set_clock(0)
        self.environment = [
            f"LD_PRELOAD={FAKETIME}",
            f"FAKETIME_TIMESTAMP_FILE={self.folder / 'clock'}",
            "FAKETIME_CACHE_DURATION=1",
            "FAKETIME_DONT_FAKE_MONOTONIC=1",
            "DONT_FAKE_MONOTONIC=1",
        ]

    def set_clock(self, seconds_ahead: int) -> None:
        with open(os.open(self.folder / "clock", os.O_WRONLY | os.O_CREAT), "w") as clock:
            # In place and at one length, so that a reader never finds the file empty.
            clock.write(f"{seconds_ahead:+09}\n")

    def connect(self, seconds: float = 5) -> http.client.HTTPSConnection:
        """A connection to the API. It begins on the host, so no cut link affects it."""
        tls = ssl.create_default_context(cafile=self.setting("cluster", "ca"))
        connection = http.client.HTTPSConnection(self.address, API_PORT, timeout=seconds, context=tls)
        with inside(self.init):
            connection.connect()
        return connection

    def authorization(self) -> dict[str, str]:
        token = (self.data() / "local-token").read_text().strip()
        return {"authorization": f"Bearer {token}"}

    def request(self, method: str, path: str, body: object = None, seconds: float = 5) -> tuple[int, Any] | None:
        """The status and the JSON of the API's response, or None without one."""
        try:
            headers = self.authorization() | {"content-type": "application/json"}
            with contextlib.closing(self.connect(seconds)) as api:
                api.request(method, f"/api/v1{path}", None if body is None else json.dumps(body), headers)
                response = api.getresponse()
                return response.status, json.loads(response.read() or "null")
        except (OSError, http.client.HTTPException):
            return None

    def get(self, path: str, seconds: float = 5) -> Row | None:
        """What the API has at a path, or None. Waits use it, since a start of the CLI costs far more."""
        status, content = self.request("GET", path, seconds=seconds) or (None, None)
        return content if status == 200 else None

    def read(self, path: str) -> Row:
        return wait(f"{self.name} answers GET {path}", lambda: self.get(path))

    def servers(self) -> list[Row]:
        return list(self.read("/vps?per=200")["items"])

    def server(self, name: str) -> Row:
        return self.read(f"/vps/{name}?usage=false")

    def points(self, server: str) -> list[Row]:
        return self.read(f"/vps/{server}/points?per=200")["items"]

    def copies(self, server: str) -> list[Row]:
        return [point for point in self.points(server) if point["kind"] == "replica"]

    def holders_of_copies(self, server: str) -> set[str]:
        return {copy["host"]["name"] for copy in self.copies(server)}

    def would_fail_over(self) -> set[str]:
        return {server for row in self.read("/readiness")["hosts"] for server in row["fail_over"]}

    def forecast(self, dying: "Host") -> dict[str, Fate]:
        """What `readiness` predicts for each server of a host."""
        [row] = [row for row in self.read("/readiness")["hosts"] if row["name"] == dying.name]
        return {server["name"]: fate_of(server) for server in row["servers"]}

    def alerts(self, kind: str | None = None) -> list[Row]:
        """The open alerts, or those of one kind."""
        alerts = [alert for alert in self.read("/alerts")["items"] if not alert["ended_at"]]
        return [alert for alert in alerts if kind in (None, alert["kind"])]

    def open_alerts(self) -> set[str]:
        return {alert["kind"] for alert in self.alerts()}

    def await_alert(self, kind: str, seconds: float = TIMEOUT) -> None:
        wait(f"`{kind}` opens", lambda: kind in self.open_alerts(), seconds, pause=1)

    def await_end_of_alert(self, kind: str) -> None:
        wait(f"`{kind}` ends", lambda: kind not in self.open_alerts(), pause=1)

    def open_tasks(self) -> list[Row]:
        return [task for task in self.read("/vps-tasks")["items"] if task["state"] == "running" or task["cleaning_up"]]

    def standby_of(self, server: str) -> str:
        """The host to which a server would fail over, once `readiness` names one."""

        def standby() -> str | None:
            rows = [row for host in self.read("/readiness")["hosts"] for row in host["servers"]]
            fates = {row["name"]: fate_of(row) for row in rows}
            _, target = fates.get(server, (None, None))
            return target

        return wait(f"{server} would fail over", standby, pause=0.5)

    def await_fence(self, server: str, fence: str) -> None:
        """A server gets the fence `gateway` some seconds after its first copy has begun."""
        wait(f"{server} has the fence `{fence}`", lambda: self.server(server).get("fence") == fence, pause=0.5)

    def begin_round(self) -> str:
        """Begins a run of the default copies now, to save a wait of five minutes. Returns its path in the API."""
        runs = "/schedules/default_copies/runs"
        wait(
            "earlier copies end",
            lambda: all(copy_run["state"] != "running" for copy_run in self.read(runs)["items"]),
            pause=0.5,
        )
        begun = json.loads(self.palisade("replication run default_copies --no-wait --format json"))
        return f"{runs}/{begun['run']}"

    def copy_routinely(self) -> None:
        """Gives each server a routine copy, the kind that a failover usually starts from.

        The first copy is a task, and so is one after a change of settings or of the target. So this can
        take several rounds.
        """
        for _ in range(ATTEMPTS):
            path = self.begin_round()
            wait("the round ends", lambda path=path: self.read(path)["run"]["state"] != "running")
            done = self.read(path)
            if done["run"]["failed"]:
                raise Failure(f"a default copy has failed: {[task['problem'] for task in done['tasks']]}")
            if done["run"]["completed"] and not done["tasks"]:
                return
        raise Failure(f"none of {ATTEMPTS} rounds had only routine copies; the last: {done}")

    def keep_evidence(self, folder: Path) -> None:
        """Saves what the API and the kernel say. The lab copies the logs."""
        if self.machine:
            state = {path: self.get(path) for path in EVIDENCE_PATHS}
            (folder / f"{self.name}.json").write_text(json.dumps(state, indent=1))
            network = subprocess.run(self.enter("sh", "-c", SHOW_NETWORK), capture_output=True, check=False)
            (folder / f"{self.name}-network.txt").write_bytes(network.stdout + network.stderr)

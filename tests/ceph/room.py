"""Three hosts, each with a local pool and with the pool `shared` of one Ceph."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

from checks import Checks, expect
from rack import TESTS, TIMEOUT, Failure, Host, Rack, Row, wait
from storage import Ceph, CephClient

TOOLS = TESTS.parent / "target/tools"
SMALL = "--memory 128M --grace 5"
PASSWORD = "Vb7-kq2-Lm9x"
LOCAL = "btrfs"


def image_of(server: Row) -> str:
    return f"palisade-{server['id']}"


class Room(Rack):
    ceph: Ceph

    def __init__(self, program: Path, parent: Path, checks: Checks, count: int) -> None:
        super().__init__(program, parent)
        self.that = checks.that
        self.count = count

    def open(self, store: str) -> None:
        self.start(kind=CephClient)
        self.ceph = Ceph(self, store)
        for host in self.hosts:
            host.once_ready(self.ceph.init_line)

    @property
    def host(self) -> Host:
        """Any host that is powered on."""
        return next(host for host in self.hosts if host.machine)

    def do(self, line: str) -> str:
        self.settle()
        return self.host.palisade(line)

    def server(self, name: str, asked: Host | None = None) -> Row:
        return (asked or self.host).read(f"/vps/{name}?usage=false")

    def host_of(self, name: str) -> Host:
        current_host = self.server(name)["host"]["name"]
        return next(host for host in self.hosts if host.name == current_host)

    def tasks(self, kind: str, asked: Host | None = None) -> list[Row]:
        """Lists the tasks, newest first."""
        return [task for task in (asked or self.host).read("/vps-tasks")["items"] if task["kind"] == kind]

    def sh(self, name: str, script: str) -> str:
        """Runs a script in a server, once that can be entered."""
        def is_open() -> bool:
            try:
                return not self.host.inside(name, "true")
            except Failure:
                return False

        wait(f"{name} can be entered", is_open, pause=1)
        return self.host.inside(name, "sh", "-ec", script).strip()

    def write(self, name: str, text: str, is_synced: bool = False) -> None:
        self.sh(name, f"echo {text} | dd of=/mark {'conv=fsync' if is_synced else ''}")

    def holds(self, name: str, text: str) -> None:
        expect(f"the file in {name}", self.sh(name, "cat /mark"), text)

    def await_safety(self, name: str) -> None:
        self.settle()
        wait(f"{name} would fail over", lambda: all(
            any(name in host["fail_over"] for host in asked.read("/readiness")["hosts"]) for asked in self.hosts), pause=1)

    def await_takeover(self, name: str, dead: Host, asked: Host | None = None) -> Row:
        def has_moved() -> bool:
            server = self.server(name, asked)
            return bool(server["host"]["name"] != dead.name and server["state"] == "running")

        wait(f"{name} runs on another host", has_moved, 3 * TIMEOUT, pause=0.5)
        return self.tasks("takeover", asked)[0]

    def expect_fenced(self, task: Row, clients: list[str]) -> None:
        blocklist = self.ceph.blocklist()
        expect("the image had a client", bool(clients), True)
        for client in clients:
            expect(f"{client} is among the task's {task['fenced']}", client in task["fenced"], True)
            if client not in blocklist or datetime.fromisoformat(blocklist[client]) < datetime.now(UTC) + timedelta(days=9 * 365):
                raise Failure(f"Ceph does not refuse {client} for years: {blocklist}")

    def await_release(self, host: Host, server: Row) -> None:
        wait(f"{host.name} detaches the image", lambda: not (host.engines / "pools/shared" / server["id"]).exists())
        expect(f"{host.name} has it mounted", f"shared/{server['id']}" in host.run("cat", "/proc/self/mounts"), False)

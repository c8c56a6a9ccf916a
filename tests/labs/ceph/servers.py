"""Servers that keep a mark in a file, which shows what became of their last write."""

from pathlib import Path

from labs.harness import TIMEOUT, Cluster, Host, Row, wait

SMALL = "--memory 128M --grace 5"
PASSWORD = "Vb7-kq2-Lm9x"
# The pool that each host has for itself.
LOCAL = "btrfs"
# The longest silence of a failover. The goal is 35 s, and the rest is for a machine that other tests keep busy.
FAILOVER_SECONDS = 90


def once_settled(cluster: Cluster, line: str) -> str:
    """Runs a command when no task is open. Unlike `Cluster.when_free`, it tries only once."""
    cluster.settle()
    return cluster.palisade(line)


def tasks(host: Host, kind: str) -> list[Row]:
    """The tasks of a kind, newest first."""
    return [task for task in host.read("/vps-tasks")["items"] if task["kind"] == kind]


def await_alert_about_ceph(host: Host, state: str) -> None:
    """Waits for the alert that Ceph is `full`, or `stalled`."""

    def is_reported() -> bool:
        return any(("is full" in str(alert)) == (state == "full") for alert in host.alerts("ceph-down"))

    wait(f"an alert says that Ceph is {state}", is_reported, pause=1)


class Server:
    def __init__(self, cluster: Cluster, name: str) -> None:
        self.cluster = cluster
        self.name = name
        self.id = self.row()["id"]
        self.image = f"palisade-{self.id}"

    def row(self) -> Row:
        return self.cluster.host.server(self.name)

    def host(self) -> Host:
        return self.cluster.host_of(self.name)

    def folder_on(self, host: Host) -> str:
        """Where a host attaches the image."""
        return f"{host.engines}/pools/shared/{self.id}"

    def sh(self, script: str) -> str:
        """Runs a script in the server, once that can be entered."""
        host = self.cluster.host
        trial = f"server exec {self.name} -- true"
        wait(f"{self.name} can be entered", lambda: host.attempt(trial, seconds=TIMEOUT).returncode == 0, pause=1)
        return host.inside(self.name, "sh", "-ec", script).strip()

    def write(self, mark: str, is_synced: bool = True) -> None:
        self.sh(f"echo {mark} | dd of=/mark {'conv=fsync' if is_synced else ''}")

    def begin_write(self) -> None:
        """Begins a synced write in the background, which waits for as long as Ceph takes none."""
        self.sh("trap '' HUP; dd if=/mark of=/waiting conv=fsync >/dev/null 2>&1 &")

    def write_40_mib(self) -> None:
        """Uses enough space that the OSD can be declared full."""
        self.sh("dd if=/dev/urandom of=/big bs=1M count=40 conv=fsync")

    def mark(self) -> str:
        return self.sh("cat /mark")

    def await_safety(self) -> None:
        """Waits until every host says that the server would fail over."""

        def is_safe_for(asked: Host) -> bool:
            return any(self.name in host["fail_over"] for host in asked.read("/readiness")["hosts"])

        self.cluster.settle()
        wait(f"{self.name} would fail over", lambda: all(map(is_safe_for, self.cluster.hosts)), pause=1)

    def await_takeover(self, former: Host, asked: Host | None = None) -> Row:
        """Waits until the server runs on another host, and returns the task of its takeover."""
        witness = asked or self.cluster.host

        def has_moved() -> bool:
            row = witness.server(self.name)
            return row["host"]["name"] != former.name and row["state"] == "running"

        wait(f"{self.name} runs on another host", has_moved, 3 * TIMEOUT, pause=0.5)
        return tasks(witness, "takeover")[0]

    def await_release(self, former: Host) -> None:
        wait(f"{former.name} detaches the image", lambda: not Path(self.folder_on(former)).exists())
        assert f"shared/{self.id}" not in former.run("cat", "/proc/self/mounts")


def add_container(cluster: Cluster, name: str, options: str = "--pool shared", host: Host | None = None) -> Server:
    """A small container that speaks no SIP."""
    cluster.add_server(name, f"{SMALL} {options}", host=host, is_watched=False)
    return Server(cluster, name)


def add_registrar(cluster: Cluster, name: str, pool: str = "shared", host: Host | None = None) -> Server:
    """A small container that the phone outside watches."""
    cluster.add_server(name, f"{SMALL} --template registrar --pool {pool}", host=host)
    return Server(cluster, name)

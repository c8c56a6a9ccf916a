"""A host with a link to the switch `cluster` beside its uplink, and a disk of its own for its data directory."""

import contextlib
import select
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

from labs.harness.errors import SetupError
from labs.harness.host import Host
from labs.harness.processes import run
from labs.harness.switch import ip

# Thaws when its input ends, and so also if the test is killed.
FREEZE = 'fsfreeze --freeze "$0" && echo frozen; read -r _; fsfreeze --unfreeze "$0"'


class SplitHost(Host):
    def __init__(self, program: Path, folder: Path, number: int) -> None:
        super().__init__(program, folder, number)
        self.address = f"10.76.0.{number}"
        self.port = f"{self.name}-cluster"
        if "cluster" not in dict(socket.if_nameindex()).values():
            ip("link add cluster up type bridge")

    def boot(self) -> None:
        super().boot()
        mac = f"02:76:00:00:00:{self.number:02x}"
        ip(f"link add {self.port} up master cluster type veth peer name eth1 address {mac} netns {self.init}")
        self.ip("link set eth1 up", f"address add {self.address}/24 dev eth1")
        disk = self.folder / "disk"
        data = super().data()
        is_new = not disk.exists()
        if is_new:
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
        command = ["nsenter", f"--target={self.init}", "--mount", "sh", "-c", FREEZE, str(super().data())]
        with subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True
        ) as freezer:
            assert freezer.stdout
            if not select.select([freezer.stdout], [], [], 60)[0]:
                raise SetupError(f"cannot freeze the disk of {self.name}")
            yield

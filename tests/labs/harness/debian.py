"""A machine with a minimal Debian under systemd, on which Palisade is installed as the manual says."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import tomllib
from collections.abc import Sequence
from pathlib import Path

from labs.harness.errors import Failure, SetupError
from labs.harness.host import LEAVES_DEFAULTS, Host, Row, demand_reason
from labs.harness.namespaces import Namespace
from labs.harness.processes import command_of, family, run, running
from labs.harness.switch import add_address, ip
from labs.harness.waiting import wait

# The timeout in seconds for what may include an installation by apt, or wait for a schedule.
PATIENCE = 600
ENVIRONMENT = ("PATH=/usr/local/bin:/usr/sbin:/usr/bin", "HOME=/root", "USER=root", "DEBIAN_FRONTEND=noninteractive")
SCAN_DISKS = """
mount -t tmpfs tmpfs /mnt
cp -a "$0"/sd? /dev/btrfs-control /mnt
mount --bind /mnt /dev
btrfs device scan /dev/sd?
"""


def own_cgroups() -> list[Path]:
    """The folders of this process: in the second version of control groups, and then in the first, if that is used."""
    unified = run("findmnt", "--noheadings", "--first-only", "--types", "cgroup2", "--output", "TARGET").strip()
    folders = []
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        if controllers:
            folders.append(Path(f"/sys/fs/cgroup/{controllers.removeprefix('name=')}{path}"))
        else:
            folders.insert(0, Path(unified + path))
    return folders


class DebianHost(Host):
    """Call `install_system` before the first `power_on`. Its services are systemd's business."""

    device = "eth0"

    def __init__(self, program: Path, folder: Path, number: int) -> None:
        super().__init__(Path("palisade"), folder, number)
        self.name = f"proc{number}"
        self.folder = folder / self.name
        self.configuration = Path("/etc/palisade/palisade.toml")
        self.services = []
        # Its files, as the test reaches them. debian_boot.sh looks for the pool and the devices beside them.
        self.root = self.folder / "root"
        self.pool = self.folder / "root.pool"
        self.devices = self.folder / "root.dev"
        # The loop device of each disk.
        self.loops: dict[str, str] = {}
        # If so, its NIC is down at boot, and only its own files bring it onto the network.
        self.configures_network = False
        self.cgroups: list[Path] = []
        self.while_on = contextlib.ExitStack()

    def install_system(self, root: Path) -> None:
        """Replaces its system with a copy of this one. Its disks stay as they are."""
        shutil.rmtree(self.root, ignore_errors=True)
        self.folder.mkdir(exist_ok=True)
        run("cp", "--archive", "--reflink=auto", root, self.root)
        (self.root / "etc/hostname").write_text(f"{self.name}\n")
        # Debian's mirror is out of reach, and apt keeps its lists.
        self.append("etc/apt/apt.conf.d/90no-retries", "Acquire::Retries 0;\n")

    def append(self, path: str, text: str) -> None:
        with (self.root / path).open("a") as file:
            file.write(text)

    def trust(self, certificate: Path, address: str, *names: str) -> None:
        """Does for these names what DNS and a public authority would do."""
        self.append("etc/hosts", f"{address} {' '.join(names)}\n")
        self.append("usr/local/share/ca-certificates/lab.crt", certificate.read_text())
        self.append("etc/ssl/certs/ca-certificates.crt", certificate.read_text())

    def put(self, *paths: Path) -> None:
        """Copies files into root's home."""
        run("cp", "--archive", "--no-preserve=ownership", *paths, self.root / "root")

    def setting(self, section: str, key: str) -> Path:
        settings = tomllib.loads((self.root / self.configuration.relative_to("/")).read_text())
        path: Path = self.configuration.parent / settings[section][key]
        return self.root / path.relative_to("/")

    def add_pool(self) -> None:
        """From its next boot it has btrfs on /srv/pool, and can run containers."""
        run("truncate", "--size=4G", self.pool)
        run("mkfs.btrfs", "--quiet", self.pool)

    def add_disk(self, name: str) -> None:
        """From its next boot it has the empty disk /dev/NAME, and can run containers."""
        run("truncate", "--size=16G", self.folder / name)
        self.loops[name] = run("losetup", "--find", "--show", self.folder / name).strip()
        (self.devices / "disk/by-uuid").mkdir(parents=True, exist_ok=True)
        run("cp", "--archive", self.loops[name], self.devices / name)

    def break_disk(self, name: str) -> None:
        """Each access fails from now on, and from its next boot the disk is gone."""
        run("truncate", "--size=0", self.folder / name)
        run("losetup", "--set-capacity", self.loops[name])
        (self.devices / name).unlink()
        for link in (self.devices / "disk/by-uuid").iterdir():
            link.unlink()

    def find_disks(self) -> None:
        """The work of udev, which does not run in a container. Its commands fail for a disk that is empty."""
        for loop in self.loops.values():
            # The kernel outlives this machine, and must not remember its disks.
            with contextlib.suppress(SetupError):
                run("btrfs", "device", "scan", "--forget", loop)
        for disk in self.devices.glob("sd?"):
            with contextlib.suppress(SetupError):
                if uuid := run("blkid", "--probe", "--match-tag=UUID", "--output=value", disk).strip():
                    run("ln", "--symbolic", "--force", f"../../{disk.name}", self.devices / "disk/by-uuid" / uuid)
        # The kernel learns of each half of a mirror by the path that it has on this machine.
        with contextlib.suppress(SetupError):
            run("unshare", "--mount", "sh", "-ec", SCAN_DISKS, self.devices)

    def make_cgroups(self) -> None:
        parents = own_cgroups()
        runs_containers = self.pool.exists() or self.devices.exists()
        name = f"palisade-test-{os.getpid()}-{self.name}"
        self.cgroups = [parent / name for parent in (parents if runs_containers else parents[:1])]
        for cgroup in self.cgroups:
            cgroup.mkdir()
        # In the first version, a new set has no processor and no memory.
        for cgroup in self.cgroups[1:]:
            for file in ("cpuset.cpus", "cpuset.mems"):
                if (cgroup / file).exists():
                    (cgroup / file).write_text((cgroup.parent / file).read_text())

    def remove_cgroups(self) -> None:
        events = self.cgroups[0] / "cgroup.events"
        wait(f"{self.name} has no process", lambda: "populated 0" in events.read_text())
        for cgroup in self.cgroups:
            for folder, _, _ in os.walk(cgroup, topdown=False):
                os.rmdir(folder)

    def configure_network(self) -> None:
        self.ip("link set eth0 up", f"address add {self.address}/24 dev eth0", f"route add default via {self.gateway}")

    def boot(self) -> None:
        if self.loops:
            self.find_disks()
        self.network = self.while_on.enter_context(Namespace())
        add_address(self.gateway)
        ip(
            f"link add {self.name} up master switch type veth peer name eth0 address {self.mac} netns {self.network.pid}"
        )
        if not self.configures_network:
            self.configure_network()
        self.make_cgroups()
        self.while_on.callback(self.remove_cgroups)
        script = Path(__file__).with_name("debian_boot.sh")
        booting = running(
            script, self.root, f"/proc/{self.network.pid}/ns/net", *self.cgroups, log=self.folder / "boot.log"
        )
        self.machine = self.while_on.enter_context(booting)
        self.init = wait(f"{self.name} boots", self.find_systemd)
        wait(f"{self.name} runs systemd", lambda: self.says("systemctl is-active basic.target") == "active\n")

    def find_systemd(self) -> int | None:
        if not self.machine or self.machine.poll() is not None:
            raise SetupError(f"{self.name} has halted: {(self.folder / 'boot.log').read_text()}")
        return next((pid for pid in family(self.machine.pid) if command_of(pid)[:1] == ["/lib/systemd/systemd"]), None)

    def power_off(self) -> None:
        if self.machine:
            # The link goes first: a dying process would still close its connections in order.
            ip(f"link delete {self.name}")
        self.machine = None
        self.while_on.close()

    def shut_down(self) -> None:
        assert self.machine
        self.says("systemctl poweroff")
        self.machine.wait(PATIENCE)
        self.power_off()

    def ip(self, *lines: str) -> None:
        self.network.ip(*lines)

    def enter(self, *words: object) -> list[str]:
        command = ["nsenter", "--all", f"--target={self.init}", "env", "-i", "--chdir=/root", *ENVIRONMENT]
        return [*command, *map(str, words)]

    def shell(self, script: str) -> list[str]:
        """The command that runs a script as root."""
        if LEAVES_DEFAULTS.search(script):
            demand_reason(script)
        return self.enter("bash", "-euo", "pipefail", "-c", script)

    def try_script(self, script: str, stdin: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            self.shell(script),
            input=stdin,
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            timeout=PATIENCE,
            check=False,
        )

    def sh(self, script: str, stdin: str = "") -> str:
        """Runs a script that must succeed, and returns both of its outputs."""
        done = self.try_script(script, stdin)
        if done.returncode:
            raise Failure(f"`{script}` on {self.name}: exit code {done.returncode}\n{done.stdout}")
        return done.stdout

    def says(self, script: str, stdin: str = "") -> str:
        """Like `sh`, but the script may fail."""
        return self.try_script(script, stdin).stdout

    def write(self, path: str, text: str, mode: str = "644") -> None:
        self.sh(f"install -D -m {mode} /dev/stdin {path}", text)

    def rows(self, line: str) -> list[Row]:
        """What a command of Palisade lists."""
        return [json.loads(row) for row in self.palisade(f"{line} --format jsonl").splitlines()]

    def document(self, line: str) -> Row:
        return json.loads(self.palisade(f"{line} --format json"))

    def await_output(self, script: str, text: str) -> None:
        wait(f"{self.name}: `{script}` says {text!r}", lambda: text in self.says(script), PATIENCE, pause=0.5)

    def keep_evidence(self, folder: Path) -> None:
        super().keep_evidence(folder)
        if self.machine:
            script = "set +e; journalctl; ip -brief address; palisade cluster status"
            (folder / f"{self.name}-journal.log").write_text(self.says(script))


def await_whole(hosts: Sequence[DebianHost]) -> None:
    def sees_all(host: DebianHost) -> bool:
        status = host.says("palisade cluster status")
        return len(re.findall(r"(leader|follower) +active .* enforcing", status)) == len(hosts)

    wait("each host sees all vote and enforce", lambda: all(map(sees_all, hosts)), PATIENCE, pause=0.5)

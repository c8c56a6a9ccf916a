"""Machines under systemd, each a root file system with namespaces of its own, on a private switch."""

import os
import shlex
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from common import until

HERE = Path(__file__).resolve().parent
# Longest wait for anything, in seconds: far more than a loaded machine needs.
TIMEOUT = 600


def wait(what, reached):
    return until(what, reached, TIMEOUT, pause=0.2)


def run(command, stdin="", may_fail=False):
    """Returns both outputs together."""
    done = subprocess.run(
        list(map(str, command)), input=stdin, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=TIMEOUT, check=False
    )
    assert may_fail or done.returncode == 0, f"{shlex.join(done.args)}: exit code {done.returncode}\n{done.stdout}"
    return done.stdout


class Namespace:
    """A network namespace without a name. It ends with the test, however that ends."""

    def __init__(self, cleanup):
        self.holder = subprocess.Popen(["unshare", "--net", "cat"], stdin=subprocess.PIPE)
        cleanup.callback(self.holder.communicate)
        self.path = f"/proc/{self.holder.pid}/ns/net"
        wait("a network namespace", lambda: os.readlink(self.path) != os.readlink("/proc/self/ns/net"))
        self.enter = ["nsenter", f"--net={self.path}"]
        self.ip("link set lo up")

    def ip(self, words):
        run([*self.enter, "ip", *words.split()])


class Switch(Namespace):
    def __init__(self, cleanup):
        super().__init__(cleanup)
        self.cleanup = cleanup
        self.ip("link add switch up type bridge")

    def plug(self, address):
        """A namespace whose eth0 has this address, and reaches all others directly."""
        new = Namespace(self.cleanup)
        port = f"port{new.holder.pid}"
        self.ip(f"link add {port} up master switch type veth peer name eth0 netns {new.holder.pid}")
        new.ip(f"address add {address}/24 dev eth0")
        new.ip("link set eth0 up")
        new.ip("route add default dev eth0")
        return new

    def bridge(self, namespace: Namespace, name: str) -> None:
        """Gives a namespace a bridge with a NIC on this switch."""
        port = f"port{namespace.holder.pid}"
        self.ip(f"link add {port} up master switch type veth peer name {name}-card netns {namespace.holder.pid}")
        namespace.ip(f"link add {name} up type bridge")
        namespace.ip(f"link set {name}-card up master {name}")


def own_cgroup():
    """The folder of this process in the second version of control groups."""
    mount = run(["findmnt", "--noheadings", "--first-only", "--types", "cgroup2", "--output", "TARGET"]).strip()
    lines = Path("/proc/self/cgroup").read_text().splitlines()
    return Path(mount + next(line[3:] for line in lines if line.startswith("0::")))


def own_cgroups_v1() -> list[Path]:
    """The folders of this process in the first version, if the kernel uses it."""
    lines = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    return [Path(f"/sys/fs/cgroup/{controllers.removeprefix('name=')}{path}") for _, controllers, path in lines if controllers]


class Machine:
    def __init__(self, name, address, base, folder, switch):
        self.name = name
        self.address = address
        self.root = folder / name
        self.network = switch.plug(address)
        self.process = None
        self.init = None
        self.loops: dict[str, str] = {}
        self.cgroup = own_cgroup() / f"palisade-test-{os.getpid()}-{name}"
        self.cgroups = [self.cgroup]
        self.cleanup = switch.cleanup
        self.devices = folder / f"{name}.dev"
        run(["cp", "--archive", "--reflink=auto", base, self.root])
        (self.root / "etc/hostname").write_text(f"{name}\n")
        switch.cleanup.callback(self.pull_the_plug)

    def prepare_for_servers(self) -> None:
        """From its next boot it has btrfs on /srv/pool, and can run containers."""
        run(["truncate", "--size=4G", f"{self.root}.pool"])
        run(["mkfs.btrfs", "--quiet", f"{self.root}.pool"])
        self.allow_containers()

    def add_disk(self, name: str, size: str = "16G") -> None:
        """From its next boot it has the empty disk /dev/NAME, and can run containers."""
        run(["truncate", f"--size={size}", f"{self.root}.{name}"])
        loop = run(["losetup", "--find", "--show", f"{self.root}.{name}"]).strip()
        self.cleanup.callback(run, ["losetup", "--detach", loop])
        (self.devices / "disk/by-uuid").mkdir(parents=True, exist_ok=True)
        run(["cp", "--archive", loop, self.devices / name])
        self.loops[name] = loop
        self.allow_containers()

    def break_disk(self, name: str) -> None:
        """Each access fails from now on, and from its next boot the disk is gone."""
        run(["truncate", "--size=0", f"{self.root}.{name}"])
        run(["losetup", "--set-capacity", self.loops[name]])
        (self.devices / name).unlink()
        for link in (self.devices / "disk/by-uuid").iterdir():
            link.unlink()

    def allow_containers(self) -> None:
        self.cgroups = [self.cgroup, *(folder / self.cgroup.name for folder in own_cgroups_v1())]

    def link_disks(self) -> None:
        """The work of udev, which does not run in a container."""
        for disk in filter(Path.is_block_device, self.devices.glob("*")):
            if uuid := run(["blkid", "--probe", "--match-tag=UUID", "--output=value", disk], may_fail=True).strip():
                run(["ln", "--symbolic", "--force", f"../../{disk.name}", self.devices / "disk/by-uuid" / uuid])

    def boot(self):
        # The kernel outlives this machine, and must not remember its disks.
        for loop in self.loops.values():
            run(["btrfs", "device", "scan", "--forget", loop], may_fail=True)
        self.link_disks()
        for cgroup in self.cgroups:
            cgroup.mkdir()
            # In the first version, a new set has no processor and no memory.
            for file in ("cpuset.cpus", "cpuset.mems"):
                if cgroup != self.cgroup and (cgroup / file).exists():
                    (cgroup / file).write_text((cgroup.parent / file).read_text())
        self.process = subprocess.Popen([HERE / "boot.sh", self.root, self.network.path, *self.cgroups], stdin=subprocess.DEVNULL)
        wait(f"{self.name} boots", self.find_init)
        wait(f"{self.name} runs systemd", lambda: self.says("systemctl is-active basic.target") == "active\n")

    def find_init(self):
        assert self.process.poll() is None, f"{self.name} has halted"
        for child in run(["ps", "--no-headers", "-o", "pid,comm", "--ppid", self.process.pid], may_fail=True).splitlines():
            if child.split()[1] == "systemd":
                self.init = child.split()[0]
        return self.init

    def halt(self):
        """Shuts down cleanly, as before a reboot. The kernel outlives this machine, so its tables
        are flushed.
        """
        self.says("systemctl poweroff")
        self.process.wait(TIMEOUT)
        self.pull_the_plug()
        run([*self.network.enter, "nft", "flush", "ruleset"])

    def pull_the_plug(self):
        if self.process:
            self.process.kill()
            self.process.wait()
        self.process = None
        self.init = None
        if self.cgroup.exists():
            wait(f"{self.name} has no process", lambda: "populated 0" in (self.cgroup / "cgroup.events").read_text())
        for cgroup in self.cgroups:
            for folder, _, _ in os.walk(cgroup, topdown=False):
                os.rmdir(folder)

    def command(self, script):
        environment = ["PATH=/usr/local/bin:/usr/sbin:/usr/bin", "HOME=/root", "USER=root", "DEBIAN_FRONTEND=noninteractive"]
        shell = ["env", "-i", *environment, "bash", "-euo", "pipefail", "-c", f"cd\n{script}"]
        return ["nsenter", "--all", "--target", self.init, *shell]

    def sh(self, script, stdin=""):
        """Runs commands as root; they must succeed."""
        return run(self.command(script), stdin)

    def says(self, script, stdin=""):
        return run(self.command(script), stdin, may_fail=True)

    def wait_for(self, script, text):
        wait(f"{self.name}: `{script}` says {text!r}", lambda: text in self.says(script))

    def put(self, *paths):
        """Copies files into root's home."""
        run(["cp", "--recursive", *paths, self.root / "root"])

"""Bare machines on a switch, and a person's terminal on each, over SSH from an office behind the router."""

import os
import re
import select
import shutil
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "package"))
from machines import TIMEOUT, Machine, Namespace, Switch, run, wait
from run import SOURCE, WORK, has, root_of

__all__ = ["SOURCE", "WORK", "Namespace", "has", "root_of", "run", "wait"]

GATEWAY = "192.0.2.1"
OFFICE = "198.51.100.7"
# As Debian's installer writes it, but with `auto`: a container has no udev for `allow-hotplug`.
INTERFACES = """source /etc/network/interfaces.d/*

auto lo
iface lo inet loopback

# The primary network interface
auto eth0
iface eth0 inet static
\taddress {address}/24
\tgateway 192.0.2.1
"""
QUESTION = re.compile(r"(?:^|\n)([^\n]*[\])]: )$")


class Lab:
    def __init__(self, cleanup: ExitStack, suite: str) -> None:
        self.cleanup = cleanup
        self.suite = suite
        self.folder = WORK / f"tutorial-{os.getpid()}"
        self.folder.mkdir(parents=True)
        cleanup.callback(shutil.rmtree, self.folder)
        self.switch = Switch(cleanup)
        self.router = self.switch.plug(GATEWAY)
        self.office = Namespace(cleanup)
        self.router.ip(f"link add office up type veth peer name eth0 netns {self.office.holder.pid}")
        self.router.ip("address add 198.51.100.1/24 dev office")
        self.router.ip("route del default")
        run([*self.router.enter, "sysctl", "net.ipv4.ip_forward=1"])
        for words in (f"address add {OFFICE}/24 dev eth0", "link set eth0 up", "route add default via 198.51.100.1"):
            self.office.ip(words)
        run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.folder / "key"])

    def start(self, namespace: Namespace, *words: object, **options: object) -> subprocess.Popen:
        process = subprocess.Popen([*namespace.enter, *map(str, words)], **options)
        self.cleanup.callback(process.wait)
        self.cleanup.callback(process.kill)
        return process

    def install_debian(self) -> Machine:
        """Installs the hosts' base system: a minimal Debian, with the network tool and the SSH of
        its installer.
        """
        base = root_of(self.suite)
        assert base, f"the mirror does not have {self.suite}"
        model = Machine("model", "192.0.2.10", base, self.folder, self.switch)
        model.boot()
        model.sh("apt-get install -y ifupdown openssh-server libpam-systemd")
        model.sh("install -D -m 600 /dev/stdin .ssh/authorized_keys", (self.folder / "key.pub").read_text())
        model.halt()
        (model.root / "etc/machine-id").write_text("")
        (model.root / "var/lib/dbus/machine-id").unlink(missing_ok=True)
        return model


class Host(Machine):
    """A host whose NIC has no address at boot, so that only its own files bring it onto the
    network.
    """

    def __init__(self, lab: Lab, number: int, model: Machine) -> None:
        super().__init__(f"proc{number}", f"192.0.2.{10 + number}", model.root, lab.folder, lab.switch)
        self.lab = lab
        self.mac = f"02:00:00:00:00:{number:02x}"
        (self.root / "etc/network/interfaces").write_text(INTERFACES.format(address=self.address))
        for disk in ("sdb", "sdc"):
            self.add_disk(disk)

    def port(self) -> str:
        return f"port{self.network.holder.pid}"

    def switch_on(self) -> None:
        self.lab.switch.ip(f"link del {self.port()}")
        self.network = self.lab.switch.plug(self.address)
        self.network.ip("address flush dev eth0")
        self.network.ip(f"link set eth0 down address {self.mac}")
        self.boot()
        self.wait_until_reached()

    def cut_the_power(self) -> None:
        # This comes first, since the kernel would close the connections of killed processes
        # cleanly.
        self.lab.switch.ip(f"link set {self.port()} down")
        self.pull_the_plug()

    def link_disks(self) -> None:
        """udev also tells the kernel of each half of a mirror, by its path on this host. A disk without btrfs fails that."""
        super().link_disks()
        script = 'mount -t tmpfs tmpfs /mnt; cp -a "$0"/sd? /dev/btrfs-control /mnt; mount --bind /mnt /dev; btrfs device scan /dev/sd?'
        run(["unshare", "--mount", "sh", "-c", script, self.devices], may_fail=True)

    def reinstall(self, model: Machine) -> None:
        """Its disks stay as they are."""
        shutil.rmtree(self.root)
        run(["cp", "--archive", "--reflink=auto", model.root, self.root])
        (self.root / "etc/hostname").write_text(f"{self.name}\n")
        (self.root / "etc/network/interfaces").write_text(INTERFACES.format(address=self.address))

    def fingerprint(self) -> str:
        """Everything that setup can change on a host."""
        return self.sh(
            "find /etc -printf '%p %T@\\n' | sha256sum; wipefs /dev/sd?; cat /sys/class/net/br0/ifindex\n"
            "systemctl show -p InvocationID palisade palisade-engines; palisade cluster token list; palisade user list"
        )

    def ssh(self) -> list[object]:
        options = ["StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "LogLevel=ERROR", "ConnectTimeout=5", "IdentityAgent=none"]
        return ["ssh", "-F", "none", "-i", self.lab.folder / "key", *(f"-o{option}" for option in options), f"root@{self.address}"]

    def wait_until_reached(self) -> None:
        wait(f"{self.name} answers SSH", lambda: run([*self.lab.office.enter, *self.ssh(), "echo here"], may_fail=True) == "here\n")


class Terminal:
    """One command at a terminal."""

    def __init__(self, host: Host, command: str) -> None:
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "bufsize": 0}
        self.process = host.lab.start(host.lab.office, *host.ssh(), "-tt", command, **pipes)
        self.screen = f"{host.name}# {command}\n"
        self.answered = 0

    def next_question(self) -> str | None:
        """The next prompt, or None once the command has ended."""
        while not (asked := QUESTION.search(self.screen[self.answered :][-500:])):
            assert select.select([self.process.stdout], [], [], TIMEOUT)[0], f"it hangs:\n{self.screen}"
            if not (more := self.process.stdout.read(1 << 16)):
                return None
            self.screen += more.decode(errors="replace").replace("\r", "")
        return asked[1]

    def expect(self, question: str) -> None:
        assert (self.next_question() or "").startswith(question), f"it does not ask {question!r}:\n{self.screen}"

    def answer(self, question: str, text: str = "") -> None:
        self.expect(question)
        self.answered = len(self.screen)
        self.process.stdin.write(f"{text}\n".encode())

    def end(self, code: int = 0) -> str:
        assert self.next_question() is None, f"it asks more:\n{self.screen}"
        assert self.process.wait() == code, f"exit code {self.process.returncode}:\n{self.screen}"
        return self.screen

"""The bare machines of docs/start.md, which a person reaches by SSH from an office behind the router."""

import subprocess
from pathlib import Path

from labs.harness import Lab, releases, run, wait
from labs.harness.debian import DebianHost
from labs.tutorial.services import Services

GATEWAY = "192.0.2.1"
OFFICE = "198.51.100.7"
LOOPBACK = "auto lo\niface lo inet loopback\n"
# As Debian's installer writes it, but with `auto`: a container has no udev for `allow-hotplug`.
NIC = "auto eth0\niface eth0 inet static\n\taddress {address}/24\n\tgateway 192.0.2.1\n"
INTERFACES = f"source /etc/network/interfaces.d/*\n\n{LOOPBACK}\n# The primary network interface\n{NIC}"
SSH_OPTIONS = (
    "-oStrictHostKeyChecking=no",
    "-oUserKnownHostsFile=/dev/null",
    "-oLogLevel=ERROR",
    "-oConnectTimeout=5",
    "-oIdentityAgent=none",
)
FINGERPRINT = """
find /etc -printf '%p %T@\\n' | sha256sum
wipefs /dev/sd?
cat /sys/class/net/br0/ifindex
systemctl show -p InvocationID palisade palisade-engines
palisade cluster token list
palisade user list
"""


class BareHost(DebianHost):
    premises: "Premises"

    def __init__(self, program: Path, folder: Path, number: int) -> None:
        super().__init__(program, folder, number)
        self.address = f"192.0.2.{10 + number}"
        self.gateway = GATEWAY
        self.configures_network = True

    def install_debian(self) -> None:
        self.install_system(self.premises.model)
        (self.root / "etc/network/interfaces").write_text(INTERFACES.format(address=self.address))

    def ssh(self, *words: str) -> list[str]:
        """The command that reaches it from the office."""
        options = ["-F", "none", "-i", self.premises.key, *SSH_OPTIONS]
        return self.premises.office.enter("ssh", *options, f"root@{self.address}", *words)

    def await_ssh(self) -> None:
        def answers() -> bool:
            return not subprocess.run(self.ssh("-n", "true"), capture_output=True, check=False).returncode

        wait(f"{self.name} answers SSH", answers)

    def power_on(self) -> None:
        super().power_on()
        self.await_ssh()

    def reboot(self) -> None:
        self.power_off()
        self.power_on()

    def fingerprint(self) -> str:
        """Everything that setup can change on a host."""
        return self.sh(FINGERPRINT)


class Premises:
    """All that the page tells its reader to have ready. Each host has two empty disks, and the packages in its home."""

    def __init__(self, lab: Lab, debian: Path, hosts: int) -> None:
        self.lab = lab
        self.services = Services(lab, GATEWAY)
        self.office = lab.switch.attach("office", router="198.51.100.1/24")
        self.office.ip(f"address add {OFFICE}/24 dev eth0", "route add default via 198.51.100.1")
        self.key = lab.folder / "key"
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.key)
        self.hosts = [lab.add_host(BareHost, lab.folder) for _ in range(hosts)]
        self.model = self.make_model(debian)
        for host in self.hosts:
            host.premises = self
            host.install_debian()
            host.add_disk("sdb")
            host.add_disk("sdc")
            host.power_on()

    def make_model(self, debian: Path) -> Path:
        """A minimal Debian with the network tool and the SSH of its installer."""
        model = self.lab.add_host(DebianHost, self.lab.folder)
        model.install_system(debian)
        model.power_on()
        model.sh("apt-get install -y ifupdown openssh-server libpam-systemd")
        model.write(".ssh/authorized_keys", self.key.with_suffix(".pub").read_text(), mode="600")
        model.shut_down()
        (model.root / "etc/machine-id").write_text("")
        (model.root / "var/lib/dbus/machine-id").unlink(missing_ok=True)
        self.services.introduce(model)
        model.put(*releases.dist().glob("*.deb"))
        return model.root

"""What a customer has before an upgrade: three hosts and a site of an earlier release, a guest, and its copies."""

import json
import socket
from pathlib import Path

import pytest

from labs.harness import GATEWAY, Lab, Row
from labs.harness.debian import DebianHost, await_whole
from labs.harness.manual import assert_has, manual
from labs.harness.switch import ip
from labs.package.copies import BACKUP, REPLICATION, Copies
from labs.package.guest import PBX, Guest
from labs.package.repository import Repository

ADD_SOURCE = manual("upgrade.md", "Upgrade from your own repository")
UPGRADE = manual("upgrade.md", "Upgrade from your own repository", 1)
RESTIC_PASSWORD = "a password of the upgrade test"
# Nothing has this address. With it as the gateway, the hosts renew each other's leases, as on a routed network.
ABSENT_GATEWAY = "10.77.0.252"
KEYS_FOR_SFTP = """
echo SFTP_PRIVATE_KEY=$(base64 -w0 key)
echo SFTP_HOST_KEY=$(cut -d' ' -f1,2 /etc/ssh/ssh_host_ed25519_key.pub)
"""


class BridgedHost(DebianHost):
    """It has its address on br0, like any host of a lab, and br1 on the second switch `other`."""

    device = "br0"

    def configure_network(self) -> None:
        self.make_bridge()
        if "other" not in dict(socket.if_nameindex()).values():
            ip("link add other up type bridge")
        ip(f"link add {self.name}-other up master other type veth peer name eth1 netns {self.network.pid}")
        self.ip("link add br1 up type bridge", "link set eth1 up master br1")


def install_package(host: DebianHost, package: Path, others: str = "") -> None:
    host.put(package)
    assert "Unpacking palisade" in host.sh(f"apt-get install -y ./{package.name} {others}")
    host.sh(f"rm {package.name}")


def assert_upgraded(output: str) -> None:
    assert_has(output, "Unpacking palisade", "\nactive\n")


def runs_installed_program(host: DebianHost, unit: str) -> bool:
    return not host.says(f"cmp /usr/bin/palisade /proc/$(systemctl show --value -p MainPID {unit})/exe")


def readiness_of(host: DebianHost) -> Row:
    """The command fails while there is a gap."""
    return json.loads(host.attempt("readiness --format json").stdout)


class Installation:
    """Its apt repository offers `packages`."""

    def __init__(self, lab: Lab, subtests: pytest.Subtests, debian: Path, packages: list[Path]) -> None:
        self.lab = lab
        self.subtests = subtests
        self.machines = [lab.add_host(BridgedHost, lab.folder) for _ in range(4)]
        *self.hosts, self.site = self.machines
        self.copies = Copies(subtests, self.hosts[0])
        repository = Repository(lab, packages)
        for host in self.machines:
            host.install_system(debian)
            repository.introduce(host)
            host.add_pool()
            host.power_on()

    def begin_with(self, package: Path) -> None:
        for host in self.machines:
            install_package(host, package, "lxc btrfs-progs busybox-static restic openssh-client")
        self.set_up([self.site])
        self.set_up(self.hosts, f'[outside]\nallow = ["{self.site.address}/32"]\n')
        print(self.site.sh("palisade --version; btrfs --version; lxc-start --version"))

    def set_up(self, hosts: list[BridgedHost], settings: str = "") -> None:
        members = " ".join(f"--host {host.name}={host.address}:7100" for host in hosts)
        hosts[0].sh(f"palisade cluster init --out new --device br0 {members}")
        for host in hosts:
            host.put(hosts[0].root / "root/new" / host.name)
            host.sh(f"palisade setup --from {host.name}")
            host.append("etc/palisade/palisade.toml", settings)
            host.sh("systemctl enable --now palisade")
        await_whole(hosts)
        for host in hosts:
            host.palisade("storage init --path /srv/pool")

    def start_guest(self, gateway: str) -> None:
        one = self.hosts[0]
        one.palisade(f"network add LAN 10.77.0.0/24 --bridge br0 --gateway {gateway} --give {PBX}-10.77.0.199")
        one.palisade("network add OTHER 10.78.0.0/24 --bridge br1")
        self.guest = Guest(self.lab, self.subtests, one)
        if gateway == GATEWAY:
            self.lab.watch("pbx", PBX)

    def add_outside_jobs(self) -> None:
        """One goes to the site, and one to restic over SFTP. They keep all copies, so that no row leaves a list."""
        one = self.hosts[0]
        site = self.site
        one.palisade("site add far", site.palisade("site invite main --quota 3G"))
        site.sh("apt-get install -y openssh-server")
        site.sh("ssh-keygen -q -t ed25519 -N '' -f key")
        site.write(".ssh/authorized_keys", site.sh("cat key.pub"), mode="600")
        one.write("keys.env", site.sh(KEYS_FOR_SFTP), mode="600")
        restic = f"--restic sftp:root@{site.address}:/srv/restic --env-file keys.env --password-stdin"
        one.palisade(f"backup dataset add cloud --host proc3 {restic} --with-state --keep-last 64", RESTIC_PASSWORD)
        self.copies.add_job(REPLICATION, "geo", "--to-site far --keep 64 --no-measure")
        self.copies.add_job(BACKUP, "to-restic", "--dataset cloud")

    def assert_whole(self) -> None:
        await_whole(self.hosts)
        self.guest.assert_runs_on()

    def copy_by_schedule(self, stage: str) -> None:
        self.copies.await_further_runs()
        self.copies.judge(stage)
        self.guest.assert_runs_on()

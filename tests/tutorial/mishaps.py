"""What can go wrong in `palisade setup`, on one host, with the real tools for disks and networks."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

from lab import GATEWAY, INTERFACES, SOURCE, Host, Lab, Terminal, has, wait
from outside import PASSWORD, Services
from reader import commands, script_to_install

BRIDGE = "palisade setup --new --name proc1 --address 192.0.2.11 --own-networks none --outside-allow none --erase-disks none --bridge-on eth0"
MORE_INTERFACES = """\tmtu 1400
\tup ip route add 203.0.113.0/25 via 192.0.2.2 dev eth0
iface eth0 inet6 static
\taddress 2001:db8::11/64
\tgateway 2001:db8::1
"""
NETWORKD = "[Match]\nName=eth*\n\n[Network]\nAddress=192.0.2.11/24\nAddress=2001:db8::11/64\nGateway=192.0.2.1\n"


class Mishaps:
    def __init__(self, lab: Lab, services: Services, host: Host) -> None:
        self.lab = lab
        self.services = services
        self.host = host

    def network(self) -> str:
        return self.host.sh(
            "ip -brief address show scope global | awk '{ sub(/@.*/, \"\", $1); $2 = \"\"; print }' | grep -v lxcbr0\n"
            "ip route | cut -d' ' -f1-5 | grep -v lxcbr0; grep -r '' /etc/network/interfaces* /etc/systemd/network\n"
            "find /etc/systemd /var/lib -name 'palisade-bridge*'; ls /etc/palisade"
        )

    @contextmanager
    def ending_as_before(self) -> Iterator[None]:
        before = self.network()
        yield
        wait("the trial has ended", lambda: not (self.host.root / "var/lib/palisade-bridge").exists())
        self.host.wait_until_reached()
        assert self.network() == before, f"before:\n{before}\nafter:\n{self.network()}"

    def reboot(self, script: str = "") -> None:
        self.host.sh(script)
        self.host.cut_the_power()
        self.host.switch_on()

    def configure(self, interfaces: str = "auto lo\niface lo inet loopback\n", networkd: str = "") -> None:
        """Boots with this network, and without a Palisade host."""
        self.host.sh("systemctl disable --now palisade; rm -rf /etc/palisade/* /var/lib/palisade/* /etc/systemd/network/*")
        self.host.sh("cat >/etc/network/interfaces", interfaces)
        self.host.sh("cat >/etc/systemd/network/10-lan.network", networkd)
        self.reboot(f"systemctl {'enable' if networkd else 'disable'} systemd-networkd")

    def refuses(self, options: str, *reasons: str) -> None:
        has(Terminal(self.host, f"palisade setup --new --no-questions {options}").end(2), *reasons)

    def unconfirmed_bridge(self) -> Terminal:
        terminal = Terminal(self.host, BRIDGE)
        terminal.expect("Keep the bridge?")
        return terminal

    def declines_and_keeps(self, tool: str) -> None:
        with self.ending_as_before():
            terminal = self.unconfirmed_bridge()
            terminal.answer("Keep the bridge?", "no")
            has(terminal.end(1), "taken back: you did not confirm it")
        has(Terminal(self.host, f"{BRIDGE} --no-questions").end(), f"with {tool}", "one-time password")
        self.reboot()
        has(self.host.sh("ip address show br0"), self.host.address, self.host.mac)
        assert "palisade-bridge" not in self.network() and not self.host.sh("ip address show eth0 scope global | grep inet || true")

    def install(self) -> None:
        # Less than palisade-host, since this host runs no server.
        few = f"lxc btrfs-progs restic bridge-utils iputils-ping fdisk {'isc-dhcp-client' if self.lab.suite == 'bookworm' else 'dhcpcd-base'}"
        self.host.sh(script_to_install(few))

    def used_disks_are_refused(self) -> None:
        digest = "head -qc 4M /dev/sdb /dev/sdc | sha256sum"
        with self.ending_as_before():
            for make, kind in (("mkswap", "swap"), ("echo label:gpt | sfdisk --no-reread --no-tell-kernel", "gpt"), ("mkfs.btrfs", "btrfs")):
                self.host.sh(f"wipefs --all --force /dev/sdc; {make} /dev/sdc")
                before = self.host.sh(digest)
                self.refuses("--bridge-on auto --erase-disks sdb,sdc", f"'/dev/sdc' holds data ({kind})")
                assert self.host.sh(digest) == before
            self.host.sh("mount /dev/sdc /mnt; ln -s sdb /dev/same")
            self.refuses("--erase-disks sdc", "'/dev/sdc' is in use")
            self.refuses("--erase-disks sdb,same", "'same' is named twice")
            terminal = Terminal(self.host, BRIDGE.replace("--erase-disks none", "--yes"))
            terminal.answer("Disks to ERASE", "yes")
            terminal.answer("Disks to ERASE", "\x04")
            has(terminal.end(2), "  /dev/sdb  16", "[none]", "'yes' is not a disk")
            assert "/dev/sdc" not in terminal.screen and not self.host.sh("wipefs /dev/sdb")
        self.host.sh("umount /mnt; wipefs --all /dev/sdc")

    def unsafe_bridges_are_refused(self) -> None:
        rule = "nft 'add table inet own; add chain inet own in; add rule inet own in iifname eth0 accept'"
        with self.ending_as_before():
            for do, undo, reason in (
                (rule, "nft delete table inet own", "table inet own names 'eth0'"),
                ("mv /etc/network/interfaces .", "mv interfaces /etc/network", "neither ifupdown nor systemd-networkd"),
                ("echo '# by cloud-init' >>/etc/network/interfaces", "sed -i '$d' /etc/network/interfaces", "cloud-init writes"),
                ("ip link add upper link eth0 type macvlan", "ip link del upper", "not plain Ethernet"),
            ):
                self.host.sh(do)
                self.refuses("--bridge-on eth0", reason, "networks.md")
                self.host.sh(undo)
            self.refuses("--bridge-on eth0 --reach 192.0.2.9", "answers no ping")
            self.refuses("--bridge-on eth0 --server-addresses 10.0.0.1-10.0.0.9", "is not in 192.0.2.0/24")

    def a_bridge_that_cuts_the_host_off_is_taken_back(self) -> None:
        self.host.sh("nft 'add table bridge own; add chain bridge own in { type filter hook input priority 0; policy drop; }'")
        with self.ending_as_before():
            has(Terminal(self.host, f"{BRIDGE} --no-questions").end(1), f"taken back: {GATEWAY} no longer answered ping")
        self.host.sh("nft delete table bridge own")

    def an_address_without_a_file_is_not_lost(self) -> None:
        self.host.sh("ip address add 192.0.2.111/24 dev eth0; ip route add 203.0.113.128/25 via 192.0.2.2")
        with self.ending_as_before():
            has(Terminal(self.host, BRIDGE).end(1), "taken back: it did not get the address 192.0.2.111")
        self.reboot()

    def the_session_dies(self) -> None:
        with self.ending_as_before():
            self.unconfirmed_bridge().process.kill()

    def the_power_fails(self) -> None:
        with self.ending_as_before():
            self.unconfirmed_bridge()
            self.reboot()

    def ifupdown_with_ipv6_and_routes(self) -> None:
        self.host.sh("cat >/etc/network/interfaces.d/lan", "auto eth0" + INTERFACES.format(address=self.host.address).split("auto eth0")[1] + MORE_INTERFACES)
        self.configure("source interfaces.d/*\n")
        self.declines_and_keeps("ifupdown")
        has(self.host.sh("ip address show br0; ip route; rm /etc/network/interfaces.d/lan"), "mtu 1400", "2001:db8::11", "via 192.0.2.2 dev br0")

    def ifupdown_with_dhcp(self) -> None:
        options = f"--no-daemon --conf-file=/dev/null --port=0 --leasefile-ro --dhcp-range=192.0.2.0,static --dhcp-host={self.host.mac},{self.host.address}"
        self.lab.start(self.lab.router, "dnsmasq", *options.split(), stderr=subprocess.DEVNULL)
        self.configure("auto eth0\niface eth0 inet dhcp\n")
        self.declines_and_keeps("ifupdown")

    def networkd(self) -> None:
        self.configure(networkd=NETWORKD)
        self.declines_and_keeps("systemd-networkd")

    def interrupted_runs_are_finished(self) -> None:
        """The runs are finished by the manual's command for scripts."""
        self.configure(INTERFACES.format(address=self.host.address))
        (command,) = commands((SOURCE / "docs/install.md").read_text().split("\n## Set up from a script\n")[1])
        keys = f"RESTIC_REST_USERNAME=pbx\nRESTIC_REST_PASSWORD={PASSWORD}\nRESTIC_PASSWORD=another {PASSWORD}\n"
        self.host.sh("umask 077; cat >keys.env; echo wrong >mail.txt", keys)
        terminal = self.unconfirmed_bridge()
        has(Terminal(self.host, command).end(3), "another `palisade setup` runs")
        terminal.answer("Keep the bridge?", "\x03")
        terminal.process.wait()
        self.host.sh("systemctl mask palisade-engines")
        has(Terminal(self.host, command).end(1), "took back the bridge", "made the bridge", "made a mirror")
        self.reboot("systemctl unmask palisade-engines; echo kept >/srv/palisade/proof")
        has(Terminal(self.host, command).end(1), "made the pool", "the test mail failed")
        finished = json.loads(self.host.sh(f"echo {PASSWORD} >mail.txt; {command} 2>log || cat log"))
        assert finished["changed"] and finished["join"] and finished["one_time_password"], finished
        before = self.host.fingerprint()
        again = json.loads(self.host.sh(f"{command} 2>log || cat log"))
        assert not again["changed"] and "join" not in again and self.host.fingerprint() == before, again
        assert self.host.sh("cat /srv/palisade/proof") == "kept\n"
        assert len([subject for subject in self.services.subjects("owner@example.com") if "test" in subject.lower()]) == 1

    STEPS = (
        install,
        used_disks_are_refused,
        unsafe_bridges_are_refused,
        a_bridge_that_cuts_the_host_off_is_taken_back,
        an_address_without_a_file_is_not_lost,
        the_session_dies,
        the_power_fails,
        ifupdown_with_ipv6_and_routes,
        ifupdown_with_dhcp,
        networkd,
        interrupted_runs_are_finished,
    )

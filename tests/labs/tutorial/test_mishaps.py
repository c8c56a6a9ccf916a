"""What can go wrong in `palisade setup`, on one host, with the real tools for disks and networks."""

import contextlib
import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from labs.harness import wait
from labs.harness.manual import assert_has, section
from labs.harness.plugin import opened_lab
from labs.tutorial.machines import GATEWAY, INTERFACES, LOOPBACK, NIC, BareHost, Premises
from labs.tutorial.page import commands, script_to_install
from labs.tutorial.services import PASSWORD
from labs.tutorial.terminal import Terminal

pytestmark = [pytest.mark.minutes(4), pytest.mark.needs(packages=["rclone"])]

BRIDGE = (
    "palisade setup --new --name proc1 --address 192.0.2.11 --own-networks none --outside-allow none"
    " --erase-disks none --bridge-on eth0"
)
DHCP_CLIENTS = {"bookworm": "isc-dhcp-client", "trixie": "dhcpcd-base"}
IPV6_AND_ROUTES = """\tmtu 1400
\tup ip route add 203.0.113.0/25 via 192.0.2.2 dev eth0
iface eth0 inet6 static
\taddress 2001:db8::11/64
\tgateway 2001:db8::1
"""
NETWORKD = "[Match]\nName=eth*\n\n[Network]\nAddress=192.0.2.11/24\nAddress=2001:db8::11/64\nGateway=192.0.2.1\n"
SHOW_NETWORK = """
ip -brief address show scope global | awk '{ sub(/@.*/, "", $1); $2 = ""; print }' | grep -v lxcbr0
ip route | cut -d' ' -f1-5 | grep -v lxcbr0
grep -r '' /etc/network/interfaces* /etc/systemd/network
find /etc/systemd /var/lib -name 'palisade-bridge*'
ls /etc/palisade
"""
DIGEST_OF_DISKS = "head -qc 4M /dev/sdb /dev/sdc | sha256sum"
END_OF_INPUT = "\x04"
INTERRUPT = "\x03"


@pytest.fixture(scope="module")
def host(request: pytest.FixtureRequest, debian: Path) -> Iterator[BareHost]:
    """The tests share it. Those that leave it set up come last, and begin with `reset`."""
    with opened_lab(request) as lab:
        [host] = Premises(lab, debian, hosts=1).hosts
        packages = f"lxc btrfs-progs restic bridge-utils iputils-ping fdisk {DHCP_CLIENTS[debian.name]}"
        host.sh(script_to_install(packages))
        yield host


@contextlib.contextmanager
def ending_as_before(host: BareHost) -> Iterator[None]:
    before = host.sh(SHOW_NETWORK)
    yield
    wait("the trial has ended", lambda: not (host.root / "var/lib/palisade-bridge").exists())
    host.await_ssh()
    assert host.sh(SHOW_NETWORK) == before


def reset(host: BareHost, interfaces: str = LOOPBACK, networkd: str = "") -> None:
    """Boots with this network, and without a host of Palisade."""
    host.sh("systemctl disable --now palisade")
    host.sh("rm -rf /etc/palisade/* /var/lib/palisade/* /etc/systemd/network/*")
    host.write("/etc/network/interfaces", interfaces)
    host.write("/etc/systemd/network/10-lan.network", networkd)
    host.sh(f"systemctl {'enable' if networkd else 'disable'} systemd-networkd")
    host.reboot()


def assert_refused(host: BareHost, options: str, *reasons: str) -> None:
    with ending_as_before(host):
        assert_has(Terminal(host, f"palisade setup --new --no-questions {options}").end(2), *reasons)


def unconfirmed_bridge(host: BareHost) -> Terminal:
    terminal = Terminal(host, BRIDGE)
    terminal.expect("Keep the bridge?")
    return terminal


def decline_and_then_keep_the_bridge(host: BareHost, tool: str) -> None:
    with ending_as_before(host):
        terminal = unconfirmed_bridge(host)
        terminal.answer("Keep the bridge?", "no")
        assert "taken back: you did not confirm it" in terminal.end(1)
    assert_has(Terminal(host, f"{BRIDGE} --no-questions").end(), f"with {tool}", "one-time password")
    host.reboot()
    assert_has(host.sh("ip address show br0"), host.address, host.mac)
    assert "palisade-bridge" not in host.sh(SHOW_NETWORK)
    assert "inet" not in host.sh("ip address show eth0 scope global")


@pytest.mark.parametrize(
    ("kind", "make"),
    [("swap", "mkswap"), ("gpt", "echo label:gpt | sfdisk --no-reread --no-tell-kernel"), ("btrfs", "mkfs.btrfs")],
    ids=["swap", "gpt", "btrfs"],
)
def test_a_disk_with_data_is_refused(host: BareHost, kind: str, make: str):
    host.sh(f"{make} /dev/sdc")
    before = host.sh(DIGEST_OF_DISKS)

    assert_refused(host, "--bridge-on auto --erase-disks sdb,sdc", f"'/dev/sdc' holds data ({kind})")

    assert host.sh(DIGEST_OF_DISKS) == before
    host.sh("wipefs --all --force /dev/sdc")


def test_a_disk_that_is_named_twice_is_refused(host: BareHost):
    host.sh("ln -s sdb /dev/same")
    assert_refused(host, "--erase-disks sdb,same", "'same' is named twice")


def test_a_mounted_disk_is_not_offered_and_yes_erases_no_disk(host: BareHost):
    host.sh("mkfs.btrfs /dev/sdc; mount /dev/sdc /mnt")
    assert_refused(host, "--erase-disks sdc", "'/dev/sdc' is in use")

    with ending_as_before(host):
        terminal = Terminal(host, BRIDGE.replace("--erase-disks none", "--yes"))
        terminal.answer("Disks to ERASE", "yes")
        terminal.answer("Disks to ERASE", END_OF_INPUT)
        assert_has(terminal.end(2), "  /dev/sdb  16", "[none]", "'yes' is not a disk")

    assert "/dev/sdc" not in terminal.screen
    assert host.sh("wipefs /dev/sdb") == ""
    host.sh("umount /mnt; wipefs --all /dev/sdc")


@pytest.mark.parametrize(
    ("change", "undo", "reason"),
    [
        pytest.param(
            "nft 'add table inet own; add chain inet own in; add rule inet own in iifname eth0 accept'",
            "nft delete table inet own",
            "table inet own names 'eth0'",
            id="firewall",
        ),
        pytest.param(
            "mv /etc/network/interfaces .",
            "mv interfaces /etc/network",
            "neither ifupdown nor systemd-networkd",
            id="unknown-tool",
        ),
        pytest.param(
            "echo '# by cloud-init' >>/etc/network/interfaces",
            "sed -i '$d' /etc/network/interfaces",
            "cloud-init writes",
            id="cloud-init",
        ),
        pytest.param(
            "ip link add upper link eth0 type macvlan", "ip link del upper", "not plain Ethernet", id="macvlan"
        ),
    ],
)
def test_an_unsafe_bridge_is_refused(host: BareHost, change: str, undo: str, reason: str):
    with ending_as_before(host):
        host.sh(change)
        screen = Terminal(host, "palisade setup --new --no-questions --bridge-on eth0").end(2)
        host.sh(undo)
    assert_has(screen, reason, "networks.md")


def test_addresses_that_do_not_fit_the_network_are_refused(host: BareHost):
    assert_refused(host, "--bridge-on eth0 --reach 192.0.2.9", "answers no ping")
    assert_refused(host, "--bridge-on eth0 --server-addresses 10.0.0.1-10.0.0.9", "is not in 192.0.2.0/24")


def test_a_bridge_that_cuts_the_host_off_is_taken_back(host: BareHost):
    host.sh("nft add table bridge own")
    host.sh("nft 'add chain bridge own in { type filter hook input priority 0; policy drop; }'")
    with ending_as_before(host):
        assert f"taken back: {GATEWAY} no longer answered ping" in Terminal(host, f"{BRIDGE} --no-questions").end(1)
    host.sh("nft delete table bridge own")


def test_an_address_without_a_file_is_not_lost(host: BareHost):
    host.ip("address add 192.0.2.111/24 dev eth0", "route add 203.0.113.128/25 via 192.0.2.2")
    with ending_as_before(host):
        assert "taken back: it did not get the address 192.0.2.111" in Terminal(host, BRIDGE).end(1)
    host.reboot()


def test_the_bridge_is_taken_back_if_the_session_dies(host: BareHost):
    with ending_as_before(host):
        unconfirmed_bridge(host).process.kill()


def test_the_bridge_is_taken_back_if_the_power_fails(host: BareHost):
    with ending_as_before(host):
        unconfirmed_bridge(host)
        host.reboot()


def test_the_bridge_takes_over_ipv6_and_routes_from_ifupdown(host: BareHost):
    host.write("/etc/network/interfaces.d/lan", NIC.format(address=host.address) + IPV6_AND_ROUTES)
    reset(host, "source interfaces.d/*\n")

    decline_and_then_keep_the_bridge(host, "ifupdown")

    assert_has(host.sh("ip address show br0"), "mtu 1400", "2001:db8::11")
    assert "via 192.0.2.2 dev br0" in host.sh("ip route")
    host.sh("rm /etc/network/interfaces.d/lan")


def test_the_bridge_takes_over_dhcp_from_ifupdown(host: BareHost):
    only_dhcp = ["--no-daemon", "--conf-file=/dev/null", "--port=0", "--leasefile-ro"]
    lease = ["--dhcp-range=192.0.2.0,static", f"--dhcp-host={host.mac},{host.address}"]
    host.premises.lab.start("dhcp", "dnsmasq", *only_dhcp, *lease)
    reset(host, "auto eth0\niface eth0 inet dhcp\n")

    decline_and_then_keep_the_bridge(host, "ifupdown")


def test_the_bridge_is_made_with_networkd(host: BareHost):
    reset(host, networkd=NETWORKD)
    decline_and_then_keep_the_bridge(host, "systemd-networkd")


def test_the_command_for_scripts_finishes_interrupted_runs(host: BareHost):
    reset(host, INTERFACES.format(address=host.address))
    [command] = commands(section("install.md", "Set up from a script"))
    keys = f"RESTIC_REST_USERNAME=pbx\nRESTIC_REST_PASSWORD={PASSWORD}\nRESTIC_PASSWORD=another {PASSWORD}\n"
    host.write("keys.env", keys, mode="600")
    host.write("mail.txt", "wrong\n", mode="600")

    terminal = unconfirmed_bridge(host)
    assert "another `palisade setup` runs" in Terminal(host, command).end(3)
    terminal.answer("Keep the bridge?", INTERRUPT)
    terminal.process.wait()

    host.sh("systemctl mask palisade-engines")
    assert_has(Terminal(host, command).end(1), "took back the bridge", "made the bridge", "made a mirror")
    host.sh("systemctl unmask palisade-engines")
    host.write("/srv/palisade/proof", "kept\n")
    host.reboot()
    assert_has(Terminal(host, command).end(1), "made the pool", "the test mail failed")

    host.write("mail.txt", f"{PASSWORD}\n", mode="600")
    finished = json.loads(host.sh(f"{command} 2>log || cat log"))
    assert finished["changed"]
    assert finished["join"]
    assert finished["one_time_password"]

    before = host.fingerprint()
    again = json.loads(host.sh(f"{command} 2>log || cat log"))
    assert not again["changed"]
    assert "join" not in again
    assert host.fingerprint() == before
    assert host.sh("cat /srv/palisade/proof") == "kept\n"
    subjects = host.premises.services.subjects("owner@example.com")
    assert sum("test" in subject.lower() for subject in subjects) == 1

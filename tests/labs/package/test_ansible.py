"""The sections on Ansible in docs/install.md, with Debian's ansible-core on a fourth machine."""

import json
import re
import shutil
from pathlib import Path

import pytest

from labs.harness import Lab, run
from labs.harness.debian import DebianHost, await_whole
from labs.harness.manual import assert_has, manual
from labs.package.machines import NEEDS, start_machine
from labs.package.repository import Repository

pytestmark = [NEEDS, pytest.mark.minutes(6)]

INVENTORY = "Use the cluster as an Ansible inventory"
# Ansible refuses to start without UTF-8.
SHELL = "export LC_ALL=C.UTF-8 ANSIBLE_PIPELINING=true\n"
PLAY = SHELL + manual("install.md", "Set up hosts with Ansible").strip()
*EXPORTS, GRAPH = manual("install.md", INVENTORY, 1).splitlines(keepends=True)
SIGNED_IN = SHELL + "".join(EXPORTS)
DISPLAY_NAME = "Bänk {{ 6 * 7 }} {% if true %}"
FINGERPRINT = """
find /etc -type f -printf '%p %T@\\n'
systemctl show -p InvocationID palisade palisade-engines
wipefs /dev/sdb
"""
GROUPS_OF_THE_BANK = {
    "palisade_servers": ["server_proc1"],
    "palisade_running": ["server_proc1"],
    "host_proc2": ["server_proc1"],
    "customer_city_bank": ["server_proc1"],
}

Hosts = list[DebianHost]


def changes(output: str) -> dict[str, int]:
    recap = re.findall(r"^(\S+) +: ok=\d+ +changed=(\d+) +unreachable=0 +failed=0", output, re.MULTILINE)
    return {name: int(count) for name, count in recap}


def mirror_the_cache(debian: Path, mirror: Path) -> None:
    """Ansible takes a mirror out of reach for a failure, so the packages in apt's cache become the mirror."""
    mirror.mkdir()
    for package in debian.glob("var/cache/apt/archives/*.deb"):
        shutil.copy(package, mirror / package.name.replace("%", "-"))
    (mirror / "Packages").write_text(run("env", "--chdir", mirror, "dpkg-scanpackages", "."))


def prepare_host(host: DebianHost, key: str) -> None:
    host.sh("apt-get install -y ifupdown openssh-server")
    host.write(".ssh/authorized_keys", key, mode="600")
    host.write("/etc/apt/sources.list", "deb [trusted=yes] https://apt.example.com/debian ./\n")
    nic = f"auto eth0\niface eth0 inet static\n\taddress {host.address}/24\n\tgateway {host.gateway}\n"
    host.append("etc/network/interfaces", nic)
    host.shut_down()
    host.configures_network = True
    host.add_disk("sdb")
    host.power_on()


@pytest.fixture(scope="module")
def hosts(shared_lab: Lab, debian: Path) -> Hosts:
    return [start_machine(shared_lab, debian) for _ in range(3)]


@pytest.fixture(scope="module")
def desk(shared_lab: Lab, debian: Path, dist: Path, hosts: Hosts) -> DebianHost:
    """The machine with the playbook. It reaches the bare hosts by SSH."""
    desk = start_machine(shared_lab, debian)
    repository = Repository(shared_lab, dist.glob("*.deb"))
    mirror_the_cache(debian, repository.served / "debian")
    repository.introduce(desk)
    install = manual("install.md", "Install from your own repository")
    desk.sh(install.replace("palisade-host", "palisade ansible-core openssh-client"))
    desk.sh("cp /usr/share/palisade/ansible/* .")
    desk.sh("sed -i 's/# palisade_erase/palisade_erase/' hosts.yml")
    desk.sh("ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519")
    for host in hosts:
        repository.introduce(host)
        prepare_host(host, desk.sh("cat .ssh/id_ed25519.pub"))
        desk.await_output(f"ssh -o StrictHostKeyChecking=accept-new {host.address} hostname", host.name)
    return desk


@pytest.fixture(scope="module")
def first_play(desk: DebianHost, hosts: Hosts) -> str:
    """What the playbook has printed while it set up the cluster. Before, it must refuse what is unsafe."""
    assert_has(desk.says(f"{PLAY} --limit proc2"), "may have the cluster already", "failed=1")
    assert_has(desk.says(f"{PLAY} -e palisade_erase_disks=/dev/sdx"), "/dev/sdx", "failed=1")
    assert not any((host.root / "etc/palisade/palisade.toml").exists() for host in hosts)
    output = desk.sh(f"{PLAY} -v")
    await_whole(hosts)
    return output


@pytest.fixture(scope="module")
def inventory(desk: DebianHost, hosts: Hosts, first_play: str) -> None:
    """The desk has a token, and the cluster has customers and servers whose names collide."""
    one = hosts[0]
    for customer, server, number in (("city-bank", "proc1", 2), ("city_bank", "localhost", 3)):
        one.palisade(f"customer add {customer} --display-name '{DISPLAY_NAME}'")
        one.palisade(f"network add net{number} 10.9{number}.0.0/24 --customer {customer}")
        place = f"--customer {customer} --network net{number} --host proc{number}"
        one.palisade(f"server add {server} {place} --memory 64M --grace 5")
    one.palisade("server stop localhost")
    one.sh(manual("install.md", INVENTORY))
    desk.put(one.root / "root/token", one.root / "var/lib/palisade/keys/ca.pem")
    desk.await_output(f"{SIGNED_IN}{GRAPH.strip()} palisade_running", "server_proc1")


def groups(desk: DebianHost, variables: str = "") -> dict[str, list[str]]:
    """A warning of Ansible would spoil the JSON."""
    found = json.loads(desk.sh(f"{SIGNED_IN}{variables} ansible-inventory -i inventory.py --list"))
    return {name: sorted(group["hosts"]) for name, group in found.items() if "hosts" in group}


def test_the_playbook_sets_up_a_cluster(first_play: str, hosts: Hosts):
    assert changes(first_play) == {"proc1": 1, "proc2": 2, "proc3": 2}, first_play
    assert not re.search("WARNING|one_time_password", first_play)
    for host in hosts:
        assert "master br0" in host.sh("ip link show eth0")
        assert "btrfs" in host.sh("findmnt --source /dev/sdb")
        assert "VOICE" in host.sh("palisade network list")


@pytest.mark.usefixtures("first_play")
def test_a_second_play_changes_nothing(desk: DebianHost, hosts: Hosts):
    before = [host.sh(FINGERPRINT) for host in hosts]

    output = desk.sh(PLAY)

    assert changes(output) == {"proc1": 0, "proc2": 0, "proc3": 0}, output
    assert [host.sh(FINGERPRINT) for host in hosts] == before


@pytest.mark.usefixtures("inventory")
def test_the_inventory_has_what_its_token_may_see(desk: DebianHost, hosts: Hosts):
    assert groups(desk) == GROUPS_OF_THE_BANK | {
        "palisade_hosts": ["proc1", "proc2", "proc3"],
        "palisade_servers": ["server_localhost", "server_proc1"],
        "host_proc3": ["server_localhost"],
        "customer_cityUbank": ["server_localhost"],
    }
    token = hosts[0].palisade("token add bank --user ansible@example.net --customer city-bank").strip()
    assert groups(desk, f"PALISADE_TOKEN={token}") == GROUPS_OF_THE_BANK


@pytest.mark.usefixtures("inventory")
def test_a_play_reaches_a_server_through_its_host(desk: DebianHost):
    desk.write("uptime.yml", manual("install.md", INVENTORY, 2))
    output = desk.sh(f"{SIGNED_IN}ansible-playbook -v -i inventory.py uptime.yml")
    assert_has(output, "server_proc1 -> proc2", "load average")


@pytest.mark.usefixtures("inventory")
def test_the_name_of_a_customer_is_not_taken_for_a_template(desk: DebianHost):
    show = "server_proc1 -m debug -a 'msg=<{{palisade_customer_display_name}}>'"
    assert f"<{DISPLAY_NAME}>" in desk.sh(f"{SIGNED_IN}ansible -i inventory.py {show}")


@pytest.mark.usefixtures("inventory")
@pytest.mark.parametrize(
    ("variables", "reason"),
    [
        pytest.param("PALISADE_SERVER=", "such as https://", id="no-server"),
        pytest.param("PALISADE_SERVER=http://10.0.0.1:8443", "'http://10.0.0.1:8443' is not", id="plain-http"),
        pytest.param("PALISADE_SERVER=https://10.0.0.1:8444", "cannot reach", id="closed-port"),
        pytest.param(
            "PALISADE_SERVER=https://apt.example.com PALISADE_CA=", "does not answer as Palisade", id="other-server"
        ),
        pytest.param("PALISADE_CA=", "is not trusted", id="no-authority"),
        pytest.param("PALISADE_CA=hosts.yml", "'hosts.yml' is not", id="no-certificate"),
        pytest.param("PALISADE_TOKEN=", "does not hold an API token", id="no-token"),
    ],
)
def test_the_inventory_explains_a_wrong_setting(desk: DebianHost, variables: str, reason: str):
    assert reason in desk.sh(f"{SIGNED_IN}! {variables} ./inventory.py --list")


@pytest.mark.usefixtures("inventory")
def test_the_inventory_fails_once_its_token_is_removed(desk: DebianHost, hosts: Hosts):
    hosts[0].palisade("token remove --all --user ansible@example.net")
    assert "401" in desk.sh(f"{SIGNED_IN}! {GRAPH}")


@pytest.mark.usefixtures("first_play")
def test_a_replaced_first_host_joins_the_others(desk: DebianHost, hosts: Hosts):
    one, two, _ = hosts
    two.palisade("host remove proc1 --yes")
    one.sh(manual("install.md", "Remove Palisade"))

    output = desk.sh(f"{PLAY} -e palisade_erase_disks=none")

    assert changes(output) == {"proc1": 4, "proc2": 0, "proc3": 0}, output
    await_whole(hosts)

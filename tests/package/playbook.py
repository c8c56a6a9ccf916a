"""Steps that follow the sections on Ansible in docs/install.md with Debian's ansible-core, from a fourth machine over SSH."""

import json
import re
from typing import TYPE_CHECKING

from machines import run
from pages import has, manual

if TYPE_CHECKING:
    from run import World

PAGE = "install.md"
# Ansible refuses to start without UTF-8.
SHELL = "export LC_ALL=C.UTF-8 ANSIBLE_PIPELINING=true\n"
PLAY = SHELL + manual(PAGE, "Set up hosts with Ansible").strip()
*EXPORTS, GRAPH = manual(PAGE, "Use the cluster as an Ansible inventory", 1).splitlines(keepends=True)
SIGNED_IN = SHELL + "".join(EXPORTS)
DISPLAY_NAME = "Bänk {{ 6 * 7 }} {% if true %}"


def changes(output: str) -> dict[str, int]:
    return {name: int(count) for name, count in re.findall(r"^(\S+) +: ok=\d+ +changed=(\d+) +unreachable=0 +failed=0", output, re.MULTILINE)}


def prepare_machines(world: "World") -> None:
    """Ansible takes a mirror out of reach for a failure, so the packages in apt's cache become the mirror."""
    desk = world.desk = world.hosts.pop()
    mirror = world.repository.served / "debian"
    run(["cp", "--recursive", desk.root / "var/cache/apt/archives", mirror])
    run(["env", "--chdir", mirror, "sh", "-c", r"for file in *%*; do mv $file $(echo $file | tr % -); done; dpkg-scanpackages . >Packages"])
    desk.sh(manual("install.md", "Install from your own repository").replace("palisade-host", "palisade ansible-core openssh-client"))
    desk.sh("cp /usr/share/palisade/ansible/* .; sed -i 's/# palisade_erase/palisade_erase/' hosts.yml; ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519")
    for host in world.hosts:
        host.sh("apt-get install -y ifupdown openssh-server")
        host.sh("install -D -m 600 /dev/stdin .ssh/authorized_keys", desk.sh("cat .ssh/id_ed25519.pub"))
        host.sh("cat >/etc/apt/sources.list", "deb [trusted=yes] https://apt.example.com/debian ./\n")
        nic = f"auto eth0\niface eth0 inet static\n\taddress {host.address}/24\n\tgateway {world.repository.address}\n"
        host.sh("cat >>/etc/network/interfaces", nic)
        host.halt()
        host.network.ip("address flush dev eth0")
        host.add_disk("sdb")
        host.boot()
        desk.wait_for(f"ssh -o StrictHostKeyChecking=accept-new {host.address} hostname", host.name)
    print("    " + desk.sh(SHELL + "ansible --version").splitlines()[0])


def refuse_what_is_unsafe(world: "World") -> None:
    has(world.desk.says(f"{PLAY} --limit proc2"), "may have the cluster already", "failed=1")
    has(world.desk.says(f"{PLAY} -e palisade_erase_disks=/dev/sdx"), "/dev/sdx", "failed=1")
    assert not any((host.root / "etc/palisade/palisade.toml").exists() for host in world.hosts)


def set_up_hosts(world: "World") -> None:
    output = world.desk.sh(f"{PLAY} -v")
    assert changes(output) == {"proc1": 1, "proc2": 2, "proc3": 2}, output
    assert not re.search("WARNING|one_time_password", output), output
    world.wait_until_whole()
    for host in world.hosts:
        has(host.sh("ip link show eth0; findmnt --source /dev/sdb; palisade network list"), "master br0", "btrfs", "VOICE")


def change_nothing(world: "World") -> None:
    def states() -> list[str]:
        look = "find /etc -type f -printf '%p %T@\\n'; systemctl show -p InvocationID palisade palisade-engines; wipefs /dev/sdb"
        return [host.sh(look) for host in world.hosts]

    before = states()
    output = world.desk.sh(PLAY)
    assert changes(output) == {"proc1": 0, "proc2": 0, "proc3": 0}, output
    assert states() == before


def groups(world: "World", variables: str = "") -> dict[str, list[str]]:
    """A warning of Ansible would spoil the JSON."""
    found = json.loads(world.desk.sh(f"{SIGNED_IN}{variables} ansible-inventory -i inventory.py --list"))
    return {name: sorted(group["hosts"]) for name, group in found.items() if "hosts" in group}


def list_servers(world: "World") -> None:
    one = world.hosts[0]
    for customer, server, host in (("city-bank", "proc1", "proc2"), ("city_bank", "localhost", "proc3")):
        one.sh(f"palisade customer add {customer} --display-name '{DISPLAY_NAME}'")
        one.sh(f"palisade network add net-{host} 10.9{host[-1]}.0.0/24 --customer {customer}")
        one.sh(f"palisade server add {server} --customer {customer} --network net-{host} --host {host} --memory 64M --grace 5")
    one.sh("palisade server stop localhost\n" + manual(PAGE, "Use the cluster as an Ansible inventory"))
    world.desk.put(one.root / "root/token", one.root / "var/lib/palisade/keys/ca.pem")
    world.desk.wait_for(f"{SIGNED_IN}{GRAPH.strip()} palisade_running", "server_proc1")
    of_the_bank = {group: ["server_proc1"] for group in ("palisade_servers", "palisade_running", "host_proc2", "customer_city_bank")}
    assert (found := groups(world)) == of_the_bank | {
        "palisade_hosts": ["proc1", "proc2", "proc3"],
        "palisade_servers": ["server_localhost", "server_proc1"],
        "host_proc3": ["server_localhost"],
        "customer_cityUbank": ["server_localhost"],
    }, found
    token = one.sh("palisade token add bank --user ansible@example.net --customer city-bank 2>/dev/null").strip()
    assert (found := groups(world, f"PALISADE_TOKEN={token}")) == of_the_bank, found


def use_the_inventory(world: "World") -> None:
    output = world.desk.sh(f"cat >uptime.yml\n{SIGNED_IN}ansible-playbook -v -i inventory.py uptime.yml", manual(PAGE, "Use the cluster as an Ansible inventory", 2))
    has(output, "server_proc1 -> proc2", "load average")
    show = "server_proc1 -m debug -a 'msg=<{{palisade_customer_display_name}}>'"
    has(world.desk.sh(f"{SIGNED_IN}ansible -i inventory.py {show}"), f"<{DISPLAY_NAME}>")


def explain_wrong_settings(world: "World") -> None:
    for variable, reason in (
        ("PALISADE_SERVER=", "such as https://"),
        ("PALISADE_SERVER=http://10.0.0.1:8443", "'http://10.0.0.1:8443' is not"),
        ("PALISADE_SERVER=https://10.0.0.1:8444", "cannot reach"),
        ("PALISADE_SERVER=https://apt.example.com PALISADE_CA=", "does not answer as Palisade"),
        ("PALISADE_CA=", "is not trusted"),
        ("PALISADE_CA=hosts.yml", "'hosts.yml' is not"),
        ("PALISADE_TOKEN=", "does not hold an API token"),
    ):
        has(world.desk.sh(f"{SIGNED_IN}! {variable} ./inventory.py --list"), reason)
    world.hosts[0].sh("palisade token remove --all --user ansible@example.net")
    has(world.desk.sh(f"{SIGNED_IN}! {GRAPH}"), "401")


def replace_the_first_host(world: "World") -> None:
    """It must join the others, and not begin a cluster again."""
    one, two, _ = world.hosts
    two.sh("palisade host remove proc1 --yes")
    one.sh(manual("install.md", "Remove Palisade"))
    output = world.desk.sh(f"{PLAY} -e palisade_erase_disks=none")
    assert changes(output) == {"proc1": 4, "proc2": 0, "proc3": 0}, output
    world.wait_until_whole()


STEPS = [
    prepare_machines,
    refuse_what_is_unsafe,
    set_up_hosts,
    change_nothing,
    list_servers,
    use_the_inventory,
    explain_wrong_settings,
    replace_the_first_host,
]

"""Three hosts from the package's installation to its purge. The last test ends the cluster."""

import json
import re
import subprocess
from functools import partial
from pathlib import Path

import pytest

from labs.harness import Lab, Namespace, sip, wait
from labs.harness.debian import PATIENCE, DebianHost, await_whole
from labs.harness.manual import DOCS, assert_has, manual
from labs.package.machines import start_machine
from labs.package.registrations import is_answered, register, repeating, start_registrar

pytestmark = pytest.mark.minutes(4)

ATTACKER = "203.0.113.66"
DENIED = "198.51.100.9"
PASSWORD = "a password of the package test"
# The worst rating of `systemd-analyze security`.
EXPOSURE = 2.5
SUPPORT = "Give temporary SSH access"
OPEN_SUPPORT = manual("users.md", SUPPORT)
SSH = "ssh -p 2244 -o BatchMode=yes -o StrictHostKeyChecking=accept-new -o LogLevel=error root@10.0.0.2"
COMPLETE_IN_BASH = """
. /usr/share/bash-completion/completions/palisade
COMP_WORDS=(palisade setu)
COMP_CWORD=1
_palisade palisade setu palisade
echo "${COMPREPLY[@]}"
"""
FIND_REMAINS = """
find / /run /tmp /dev -xdev -iname '*palisade*' ! -path '/var/cache/man/*'
find / -xdev '(' -nouser -o -nogroup ')'
nft list ruleset
ip link | grep xdp || true
grep palisade /etc/passwd /etc/group || true
pgrep -a palisade || true
systemctl list-units --all --no-legend 'palisade*'
"""

Hosts = list[DebianHost]


def install(host: DebianHost, dist: Path) -> None:
    host.put(*dist.glob("palisade_*.deb"), dist / "SHA256SUMS")
    assert "palisade setup" in host.sh(manual("install.md", "Install the packages", 1))
    assert "(commit " in host.sh(manual("install.md", "Check the machine"))
    assert host.says("systemctl is-active palisade") == "inactive\n"


@pytest.fixture(scope="module")
def hosts(shared_lab: Lab, debian: Path, dist: Path) -> Hosts:
    """Each comes into the cluster in another way."""
    hosts = [start_machine(shared_lab, debian) for _ in range(3)]
    for host in hosts:
        install(host, dist)
    one, two, three = hosts
    setup = manual("install.md", "Set up the host")
    start = manual("install.md", "Start the service")

    output = one.sh(setup, "\n\n10.0.0.2\n\neth9\n\n192.0.2.0/24\n")
    assert_has(output, "'10.0.0.2' is not an address of this machine", "'eth9' is not a device", "watches eth0")
    last_line = one.sh(start).splitlines()[-1]
    password = max(last_line.split(), key=len)
    assert password not in one.sh("journalctl")

    two.sh(setup, "join\n\n\n\n\n10.0.0.1\n" + one.sh("palisade cluster token add"))
    two.sh(start)

    join = re.findall("palisade cluster join .*", (DOCS / "hosts.md").read_text())[0]
    three.sh(join.replace("proc4", "proc3").replace(".4:", ".3:"), one.sh("palisade cluster token add"))
    three.sh(start)
    await_whole(hosts)
    return hosts


@pytest.fixture
def host(hosts: Hosts) -> DebianHost:
    return hosts[0]


def test_the_service_is_confined(host: DebianHost):
    [rating] = re.findall(r"palisade.service: ([\d.]+)", host.sh("systemd-analyze security palisade"))
    assert float(rating) <= EXPOSURE
    assert host.sh("systemd-analyze verify --man=no palisade.service") == ""
    assert host.sh("ps -o user= -C palisade") == "palisade\n"
    assert host.sh("ls /etc/palisade") == "palisade.toml\n"
    processes = host.sh(f"palisade doctor --config {host.configuration} | grep -E '^[a-z]+ +process '")
    assert_has(processes, "host (", "sensor eth0 (", "firewall palisade (", "no capabilities; seccomp, Landlock")
    assert "limited" not in processes
    print(f"exposure {rating}")
    print(host.sh("grep -E '^(VmRSS|Rss)' /proc/$(pgrep -x palisade)/status; du -sm /var/lib/palisade"))


def test_the_confined_service_has_all_its_parts(host: DebianHost):
    assert "xdp" in host.sh("ip link show eth0")
    findings = host.sh(f"palisade doctor --config {host.configuration}")
    assert_has(findings, "good     countries", "good     console", "good     sandbox")
    assert "/assets/" in host.sh("curl -sS --cacert /var/lib/palisade/keys/ca.pem https://10.0.0.1:8443/")


def test_the_manual_pages_and_the_completions_are_found(host: DebianHost):
    host.sh("apt-get install -y man-db zsh fish")
    assert_has(host.sh("man palisade; man palisade-cluster-join"), "palisade-setup(1)", "--via")
    assert "setup" in host.sh(COMPLETE_IN_BASH)
    assert "setup" in host.sh("fish -c 'complete -C \"palisade setu\"'")
    host.sh("zsh -n /usr/share/zsh/vendor-completions/_palisade")
    assert "_palisade" in host.sh("zsh -c 'autoload compinit; compinit -D; echo $_comps[palisade]'")


def test_a_host_without_the_tools_for_servers_says_what_it_lacks(hosts: Hosts, host: DebianHost):
    assert "does not run; run `sudo palisade setup`" in host.sh("palisade server list")
    assert "only root can start" in host.says("runuser -u palisade -- palisade storage init --loop 8G")
    assert "install btrfs-progs" in host.says("palisade storage init --loop 8G")
    assert host.sh("systemctl is-enabled palisade-engines") == "enabled\n"
    assert host.sh("systemctl is-active palisade-engines") == "active\n"
    hosts[1].await_output("palisade storage list", "install lxc")


def test_a_reload_warns_of_a_setting_that_needs_a_restart(host: DebianHost):
    host.sh(f"sed -i 's/^.firewall.$/&\\non_stop = \"keep\"/' {host.configuration}")

    host.sh(manual("install.md", "Change the configuration"))

    host.await_output("journalctl -u palisade -p warning", "needs a restart")
    host.await_output("journalctl -u palisade -p info", "reloaded")
    assert "reloaded" not in host.sh("journalctl -u palisade -p warning")


def test_the_check_finds_a_file_that_only_root_can_read(host: DebianHost):
    host.sh(f"cp -p {host.configuration} .")
    host.sh("install -m 600 /var/lib/palisade/keys/ca.pem /etc/palisade/company.pem")
    host.sh(f"cat >>{host.configuration}", '[outside]\nca = "company.pem"\n')

    findings = host.says("palisade check")

    host.sh("rm /etc/palisade/company.pem; mv palisade.toml /etc/palisade/")
    assert_has(findings, "bad      outside", "Permission denied")


def test_a_log_file_is_rotated(host: DebianHost):
    host.sh("apt-get install -y logrotate")
    host.write("/etc/systemd/system/palisade.service.d/override.conf", manual("install.md", "Read the logs"))
    host.write("rotation", manual("install.md", "Read the logs", 1))
    host.sh("systemctl daemon-reload; systemctl restart palisade")

    host.sh("logrotate --force rotation")

    host.await_output("cat /var/log/palisade/palisade.log", "reloaded")
    assert "serves" in host.sh("cat /var/log/palisade/palisade.log.1")
    host.sh("systemctl revert palisade; systemctl restart palisade")


@pytest.fixture(scope="module")
def engineer(hosts: Hosts) -> DebianHost:
    """The third machine has the key `helper` for remote support of the second, where root's own key is `other`."""
    _, host, engineer = hosts
    engineer.sh("apt-get install -y openssh-client")
    for key in ("helper", "other"):
        engineer.sh(f"ssh-keygen -q -t ed25519 -N '' -f {key}")
    host.put(engineer.root / "root/helper.pub")
    assert "install the package openssh-server" in host.says(OPEN_SUPPORT)
    # Most servers have the module that moves sessions out of their unit, and a locked root.
    host.sh("apt-get install -y openssh-server libpam-systemd")
    host.sh("usermod -p '!' root")
    host.write(".ssh/authorized_keys", engineer.sh("cat other.pub"), mode="600")
    return engineer


def assert_support_is_closed(engineer: DebianHost) -> None:
    assert "Connection refused" in engineer.says(f"{SSH} -i helper true")


def test_remote_support_admits_one_key_until_it_is_closed(hosts: Hosts, engineer: DebianHost):
    host = hosts[1]
    assert_support_is_closed(engineer)
    assert "is damaged" in host.says("head -c 40 helper.pub >cut.pub; palisade support open --key cut.pub --for 1h")

    assert_has(host.sh(OPEN_SUPPORT), "open on port 2244", "host key: ")
    assert "refused" in host.says(OPEN_SUPPORT)
    assert engineer.sh(f"{SSH} -i helper hostname") == f"{host.name}\n"
    assert "Permission denied" in engineer.says(f"{SSH} -i other true")

    command = engineer.shell(f"{SSH} -i helper 'setsid -f tail -f /dev/null; cat'")
    session = subprocess.Popen(command, stdin=subprocess.PIPE)
    host.await_output("pgrep -l tail", "tail")
    assert_has(host.sh(manual("users.md", SUPPORT, 1)), "is open", "is closed")
    session.wait(PATIENCE)
    assert host.says("pgrep tail") == "", "a session has outlived the opening"
    assert_support_is_closed(engineer)

    host.await_output("palisade audit list support", "support.close")
    fingerprint = engineer.sh("ssh-keygen -lf helper.pub").split()[1]
    records = host.sh(manual("users.md", SUPPORT, 2))
    assert_has(records, "support.open", "support.sign-in", f"from {engineer.address}", fingerprint)


def test_remote_support_closes_by_itself_while_the_service_is_stopped(hosts: Hosts, engineer: DebianHost):
    host = hosts[1]
    host.sh("systemctl stop palisade")

    # On a slow machine the time is over before the command has seen the port open.
    host.says("palisade support open --key helper.pub --for 3s")

    host.await_output("palisade support show", "is closed")
    assert_support_is_closed(engineer)
    host.sh("systemctl start palisade")
    engineer.await_output("palisade audit list support.close", "systemd")


def behind_router(lab: Lab, name: str, address: str) -> Namespace:
    router = f"{address.rpartition('.')[0]}.1"
    machine = lab.switch.attach(name, router=f"{router}/25")
    machine.ip(f"address add {address}/25 dev eth0", f"route add default via {router}")
    return machine


def assert_dropped(hosts: Hosts, source: Namespace, address: str) -> None:
    for index, host in enumerate(hosts):
        host.await_output("nft list ruleset", address)
        wait("others are answered", partial(is_answered, hosts[index - 1].network, host.address))
        assert not is_answered(source, host.address), f"{host.name} answers {address}"


def have_a_guesser_blocked(lab: Lab, hosts: Hosts) -> None:
    attacker = behind_router(lab, "attacker", ATTACKER)
    wait("the registrar answers", lambda: is_answered(attacker, hosts[0].address))
    with repeating(lambda: register(attacker, hosts[0].address, password=sip.token())):
        hosts[0].await_output("palisade blocks", ATTACKER)
    assert_dropped(hosts, attacker, ATTACKER)


def add_a_user(host: DebianHost) -> None:
    def is_added() -> bool:
        host.attempt("user add ada@example.net --role administrator --password-stdin", PASSWORD)
        return "ada@" in host.attempt("user list").stdout

    wait("a user is added", is_added)


def renew_certificates(hosts: Hosts) -> None:
    await_whole(hosts)
    hosts[0].sh("palisade cluster authority rotate")
    for host in hosts:
        host.await_output("journalctl -u palisade", "certificate renewed")


def reboot_all_at_once(hosts: Hosts) -> None:
    """The first host gets its address late."""
    late = hosts[0]
    for host in hosts:
        host.shut_down()
    late.configures_network = True
    for host in hosts:
        host.power_on()
    late.ip("link set eth0 up")
    late.await_output("systemctl status palisade", f"waiting for the address {late.address}")
    assert "waiting for it" in late.sh("journalctl -b -u palisade -p warning")
    late.configure_network()
    for host in hosts:
        host.await_output("systemctl show -p ActiveState palisade", "ActiveState=active")
    assert late.sh("systemctl show -p NRestarts palisade") == "NRestarts=0\n"
    await_whole(hosts)


def assert_state_is_kept(hosts: Hosts) -> None:
    credentials = json.dumps({"email": "ada@example.net", "password": PASSWORD})
    for host in hosts:
        host.await_output(f"palisade audit list {ATTACKER}", "address.block")
        answer = host.sh(f"curl -sSki --json @- https://{host.address}:8443/api/v1/session", credentials)
        assert "set-cookie" in answer.lower()
        host.sh("palisade log verify --data /var/lib/palisade/data")

    def agree() -> bool:
        statuses = [host.says("palisade cluster status --state-hash") for host in hosts]
        hashes = {"".join(re.findall(r"state \w+ at \d+", status)) for status in statuses}
        return len(hashes) == 1 and "" not in hashes

    wait("all hosts have the same state", agree)


def recover_alone(hosts: Hosts) -> None:
    """Root recovers, and the service's user goes on."""
    for host in hosts:
        host.sh("systemctl stop palisade")
    one = hosts[0]
    one.sh(f"palisade recover --config {one.configuration} --force-new-cluster")
    one.sh("systemctl start palisade")
    one.await_output("palisade cluster status", "leader ")
    one.await_output("palisade blocks", DENIED)


def test_the_state_outlasts_a_reboot_and_a_recovery_and_a_purge_leaves_nothing(
    shared_lab: Lab, hosts: Hosts, engineer: DebianHost
):
    lab = shared_lab
    one, two, _ = hosts
    await_whole(hosts)
    for host in hosts:
        start_registrar(lab, host)
        host.at_boot.append(lambda booted: start_registrar(lab, booted))
        lab.watch(host.name, host.address)
    have_a_guesser_blocked(lab, hosts)
    denied = behind_router(lab, "denied", DENIED)
    one.sh(f"palisade deny {DENIED}")
    add_a_user(one)
    renew_certificates(hosts)
    two.sh(OPEN_SUPPORT)

    with lab.probe.allowing_silence():
        reboot_all_at_once(hosts)
        lab.probe.await_answer()
    assert_dropped(hosts, denied, DENIED)
    assert_state_is_kept(hosts)
    assert two.sh("palisade support show; ss -Htln 'sport 2244'") == "remote support is closed\n"

    # The purge must close this opening.
    two.sh(OPEN_SUPPORT)
    recover_alone(hosts)
    for host in hosts:
        host.sh("rm palisade_*.deb")
        host.sh(manual("install.md", "Remove Palisade"))
        assert host.sh(FIND_REMAINS) == ""
    wait("nothing is dropped any more", lambda: is_answered(denied, one.address))

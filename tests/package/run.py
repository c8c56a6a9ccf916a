#!/usr/bin/env python3
"""Installs and purges the package on fresh Debian systems under systemd.

Commands that an administrator would copy are taken from the manual, word by word.
"""

import argparse
import fcntl
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from contextlib import ExitStack
from pathlib import Path

import playbook
import signatures
from machines import HERE, TIMEOUT, Machine, Switch, run, wait
from pages import SOURCE, has, manual
from repository import Repository

WORK = SOURCE / "target/test-package"
ATTACKER = "203.0.113.66"
PASSWORD = "a password of the package test"
# The worst rating of `systemd-analyze security`.
EXPOSURE = 2.5


class World:
    """Machines, and beside them the apt repository and an attacker."""

    def __init__(self, cleanup, base, dist, count):
        folder = WORK / f"machines-{os.getpid()}"
        folder.mkdir()
        cleanup.callback(shutil.rmtree, folder)
        self.cleanup = cleanup
        self.dist = dist
        self.switch = Switch(cleanup)
        self.hosts = [Machine(f"proc{n}", f"10.0.0.{n}", base, folder, self.switch) for n in range(1, count + 1)]
        self.attacker = self.switch.plug(ATTACKER)
        self.repository = Repository(self.switch, dist.glob("*.deb"))
        for host in self.hosts:
            self.repository.introduce(host)
            host.boot()

    def start(self, namespace, *words):
        process = subprocess.Popen([*namespace.enter, HERE / "sip.py", *words], stdout=subprocess.PIPE, text=True)
        self.cleanup.callback(process.wait)
        self.cleanup.callback(process.kill)
        return process

    def is_answered(self, namespace, host):
        return run([*namespace.enter, HERE / "sip.py", "ask", host.address]) == "answered\n"

    def wait_until_whole(self):
        def is_whole(host):
            status = host.says("palisade cluster status")
            return len(re.findall(r"(leader|follower) +active .* enforcing", status)) == len(self.hosts)

        for host in self.hosts:
            wait(f"{host.name} sees all hosts vote and enforce", lambda host=host: is_whole(host))

    def attack(self):
        """Guesses passwords at the first host until all hosts drop the attacker."""
        for host in self.hosts:
            assert self.start(host.network, "registrar").stdout.readline() == "listens\n"
        wait("the registrar answers", lambda: self.is_answered(self.attacker, self.hosts[0]))
        guesser = self.start(self.attacker, "guess", self.hosts[0].address)
        self.hosts[0].wait_for("palisade blocks", ATTACKER)
        guesser.kill()
        self.expect_dropped(ATTACKER, self.attacker)

    def expect_dropped(self, address, namespace):
        for host, neighbour in zip(self.hosts, self.hosts[1:] + self.hosts):
            host.wait_for("nft list ruleset", address)
            wait("others are answered", lambda neighbour=neighbour, host=host: self.is_answered(neighbour.network, host))
            assert not self.is_answered(namespace, host), f"{host.name} answers {address}"

    def fill(self):
        """Stores what must outlast everything: a denied address, and a user with a password."""
        self.denied = self.switch.plug("198.51.100.9")
        self.hosts[0].sh("palisade deny 198.51.100.9")
        add = "palisade user add ada@example.net --role administrator --password-stdin"
        wait("a user is added", lambda: self.hosts[0].says(add, PASSWORD) and "ada@" in self.hosts[0].says("palisade user list"))

    def expect_nothing_lost(self):
        self.wait_until_whole()
        self.expect_dropped("198.51.100.9", self.denied)
        body = json.dumps({"email": "ada@example.net", "password": PASSWORD})
        for host in self.hosts:
            host.wait_for(f"palisade audit list {ATTACKER}", "address.block")
            answer = host.sh(f"curl -sSki --json @- https://{host.address}:8443/api/v1/session", body)
            has(answer.lower(), "set-cookie")
            host.sh("palisade log verify --data /var/lib/palisade/data")

        def hashes():
            lines = [host.says("palisade cluster status --state-hash") for host in self.hosts]
            return {"".join(re.findall(r"state \w+ at \d+", line)) for line in lines}

        wait("all hosts have the same state", lambda: len(found := hashes()) == 1 and "" not in found)

    def reboot(self):
        """Reboots all hosts at once. The first one gets its address late."""
        late = self.hosts[0]
        for host in self.hosts:
            host.halt()
        late.network.ip(f"address del {late.address}/24 dev eth0")
        for host in self.hosts:
            host.boot()
        late.wait_for("systemctl status palisade", f"waiting for the address {late.address}")
        has(late.sh("journalctl -b -u palisade -p warning"), "waiting for it")
        late.network.ip(f"address add {late.address}/24 dev eth0")
        late.network.ip("route replace default dev eth0")
        for host in self.hosts:
            host.wait_for("systemctl show -p ActiveState -p NRestarts palisade", "ActiveState=active")
        has(late.sh("systemctl show -p NRestarts palisade"), "NRestarts=0")

    def bring_package(self, host):
        host.put(*self.dist.glob("palisade_*.deb"), self.dist / "SHA256SUMS")

    def purge(self):
        for host in self.hosts:
            host.sh("rm -f palisade_*.deb\n" + manual("install.md", "Remove Palisade"))
            left = host.sh(
                "find / /run /tmp /dev -xdev -iname '*palisade*' ! -path '/var/cache/man/*'; find / -xdev '(' -nouser -o -nogroup ')'\n"
                "nft list ruleset; ip link | grep xdp || true; grep palisade /etc/passwd /etc/group || true\n"
                "pgrep -a palisade || true; systemctl list-units --all --no-legend 'palisade*'"
            )
            assert left == "", f"left on {host.name}:\n{left}"
        wait("nothing is dropped any more", lambda: self.is_answered(self.denied, self.hosts[0]))


def install(world):
    one, two, three = world.hosts
    for host in world.hosts:
        world.bring_package(host)
        has(host.sh(manual("install.md", "Install the packages", 1)), "palisade setup")
        has(host.sh(manual("install.md", "Check the machine")), "(commit ")
        assert host.says("systemctl is-active palisade") == "inactive\n"
    setup = manual("install.md", "Set up the host")
    start = manual("install.md", "Start the service")
    output = one.sh(setup, "\n\n10.0.0.2\n\neth9\n\n192.0.2.0/24\n")
    has(output, "'10.0.0.2' is not an address of this machine", "'eth9' is not a device", "watches eth0")
    password = max(one.sh(start).splitlines()[-1].split(), key=len)
    assert password not in one.sh("journalctl"), "the journal has the password"
    two.sh(setup, "join\n\n\n\n\n10.0.0.1\n" + one.sh("palisade cluster token add"))
    two.sh(start)
    join = re.search("palisade cluster join .*", (SOURCE / "docs/hosts.md").read_text())[0]
    three.sh(join.replace("proc4", "proc3").replace(".4:", ".3:"), one.sh("palisade cluster token add"))
    three.sh(start)
    world.wait_until_whole()


def engines(world):
    """The machines have no loop devices, so this ends where a pool would be made."""
    one = world.hosts[0]
    has(one.sh("palisade server list"), "does not run; run `sudo palisade setup`")
    has(one.says("runuser -u palisade -- palisade storage init --loop 8G 2>&1"), "only root can start")
    has(one.says("palisade storage init --loop 8G 2>&1"), "install btrfs-progs")
    has(one.sh("systemctl is-enabled palisade-engines; systemctl is-active palisade-engines"), "enabled", "active")
    world.hosts[1].wait_for("palisade storage list", "install lxc")


def inspect(world):
    one = world.hosts[0]
    rating = float(re.search(r"palisade.service: ([\d.]+)", one.sh("systemd-analyze security palisade"))[1])
    assert rating <= EXPOSURE, rating
    assert one.sh("systemd-analyze verify --man=no palisade.service") == ""
    assert one.sh("ps -o user= -C palisade; ls /etc/palisade") == "palisade\npalisade.toml\n"
    has(one.sh("ip link show eth0"), "xdp")
    has(one.sh("palisade doctor --config /etc/palisade/palisade.toml"), "good     countries", "good     console", "good     sandbox")
    confined = one.sh("palisade doctor --config /etc/palisade/palisade.toml | grep -E '^[a-z]+ +process '")
    has(confined, "host (", "sensor eth0 (", "firewall palisade (", "no capabilities; seccomp, Landlock")
    assert "limited" not in confined, confined
    has(one.sh("curl -sS --cacert /var/lib/palisade/keys/ca.pem https://10.0.0.1:8443/"), "/assets/")
    memory = one.sh("grep -E '^(VmRSS|Rss)' /proc/$(pgrep -x palisade)/status; du -sm /var/lib/palisade")
    print(f"    exposure {rating}; {' '.join(memory.split())}")
    one.sh("apt-get install -y man-db zsh fish logrotate")
    has(one.sh("man palisade; man palisade-cluster-join"), "palisade-setup(1)", "--via")
    complete = ". /usr/share/bash-completion/completions/palisade; COMP_WORDS=(palisade setu) COMP_CWORD=1"
    has(one.sh(f'{complete}; _palisade palisade setu palisade; echo "${{COMPREPLY[@]}}"'), "setup")
    has(one.sh("fish -c 'complete -C \"palisade setu\"'"), "setup")
    has(one.sh("zsh -n /usr/share/zsh/vendor-completions/_palisade; zsh -c 'autoload compinit; compinit -D; echo $_comps[palisade]'"), "_palisade")


def reload_and_rotate(world):
    one = world.hosts[0]
    one.sh("sed -i 's/^.firewall.$/&\\non_stop = \"keep\"/' /etc/palisade/palisade.toml")
    one.sh(manual("install.md", "Change the configuration"))
    one.wait_for("journalctl -u palisade -p warning", "needs a restart")
    one.wait_for("journalctl -u palisade -p info", "reloaded")
    assert "reloaded" not in one.sh("journalctl -u palisade -p warning")
    # Root could read this file, and the service cannot.
    one.sh("cd /etc/palisade; cp -p palisade.toml ~; install -m 600 /var/lib/palisade/keys/ca.pem company.pem")
    one.sh("printf '[outside]\\nca = \"company.pem\"\\n' >>/etc/palisade/palisade.toml")
    has(one.says("palisade check"), "bad      outside", "Permission denied")
    one.sh("rm /etc/palisade/company.pem; mv palisade.toml /etc/palisade/")

    one.sh("install -D -m 644 /dev/stdin /etc/systemd/system/palisade.service.d/override.conf", manual("install.md", "Read the logs"))
    one.sh("cat >rotation; systemctl daemon-reload; systemctl restart palisade", manual("install.md", "Read the logs", 1))
    one.sh("logrotate --force rotation")
    one.wait_for("cat /var/log/palisade/palisade.log", "reloaded")
    has(one.sh("cat /var/log/palisade/palisade.log.1"), "serves")
    one.sh("systemctl revert palisade; systemctl restart palisade")


def renew_certificates(world):
    world.wait_until_whole()
    world.hosts[0].sh("palisade cluster authority rotate")
    for host in world.hosts:
        host.wait_for("journalctl -u palisade", "certificate renewed")


def support(world):
    host, helper = world.hosts[1:]
    helper.sh("apt-get install -y openssh-client")
    helper.sh("for name in helper other; do ssh-keygen -q -t ed25519 -N '' -f $name; done")
    host.put(helper.root / "root/helper.pub")
    opening = manual("users.md", "Give temporary SSH access")
    has(host.says(opening), "install the package openssh-server")
    # With the module that moves sessions out of their unit, and a locked root, as on most servers.
    host.sh("apt-get install -y openssh-server libpam-systemd; usermod -p '!' root")
    host.sh("install -D -m 600 /dev/stdin .ssh/authorized_keys", (helper.root / "root/other.pub").read_text())
    ssh = f"ssh -p 2244 -o BatchMode=yes -o StrictHostKeyChecking=accept-new -o LogLevel=error root@{host.address}"
    has(helper.says(f"{ssh} -i helper true"), "Connection refused")
    has(host.says("head -c 40 helper.pub >cut.pub; palisade support open --key cut.pub --for 1h"), "is damaged")

    has(host.sh(opening), "open on port 2244", "host key: ")
    has(host.says(opening), "refused")
    assert helper.sh(f"{ssh} -i helper hostname") == f"{host.name}\n"
    has(helper.says(f"{ssh} -i other true"), "Permission denied")
    session = subprocess.Popen(helper.command(f"{ssh} -i helper 'setsid -f tail -f /dev/null; cat' 2>&1"), stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    host.wait_for("pgrep -l tail", "tail")
    has(host.sh(manual("users.md", "Give temporary SSH access", 1)), "is open", "is closed")
    session.wait(TIMEOUT)
    assert host.says("pgrep tail") == "", "a session has outlived the opening"
    has(helper.says(f"{ssh} -i helper true"), "Connection refused")
    host.wait_for("palisade audit list support", "support.close")
    fingerprint = helper.sh("ssh-keygen -lf helper.pub").split()[1]
    has(host.sh(manual("users.md", "Give temporary SSH access", 2)), "support.open", "support.sign-in", f"from {helper.address}", fingerprint)

    # It closes by itself, and needs no running host. A slow machine may not see it open.
    host.sh("systemctl stop palisade")
    host.says("palisade support open --key helper.pub --for 3s")
    host.wait_for("palisade support show", "is closed")
    has(helper.says(f"{ssh} -i helper true"), "Connection refused")
    host.sh("systemctl start palisade")
    helper.wait_for("palisade audit list support.close", "systemd")
    # The reboot must close this one.
    host.sh(opening)


def support_is_closed(world):
    assert world.hosts[1].sh("palisade support show; ss -Htln 'sport 2244'") == "remote support is closed\n"
    # The purge must close this one.
    world.hosts[1].sh(manual("users.md", "Give temporary SSH access"))


def recover(world):
    """Root recovers, and the service's user goes on."""
    one = world.hosts[0]
    for host in world.hosts:
        host.sh("systemctl stop palisade")
    one.sh("palisade recover --config /etc/palisade/palisade.toml --force-new-cluster; systemctl start palisade")
    one.wait_for("palisade cluster status", "leader ")
    one.wait_for("palisade blocks", "198.51.100.9")


def tarball(world):
    (host,) = world.hosts
    host.put(*world.dist.glob("*.tar.gz"), world.dist / "SHA256SUMS")
    host.sh("apt-get install -y nftables libpcap0.8\n" + manual("install.md", "Install the tarball"))
    host.sh("palisade cluster init --out new --device eth0 --host proc1=10.0.0.1:7100")
    has(host.sh("palisade setup --from new/proc1"), "good     countries")
    host.sh(manual("install.md", "Start the service"))
    world.wait_until_whole()


FIRST = [World.attack, World.fill]
REBOOT = [World.reboot, World.expect_nothing_lost]
# The stories, each with its number of machines and its steps.
STORIES = {
    "install": (3, [install, inspect, engines, *FIRST, reload_and_rotate, renew_certificates, support, *REBOOT, support_is_closed, recover, World.purge]),
    "repository": (1, signatures.STEPS),
    "ansible": (4, playbook.STEPS),
    "tarball": (1, [tarball]),
}


def play(story, base, dist):
    count, steps = STORIES[story]
    with ExitStack() as cleanup:
        world = World(cleanup, base, dist, count)
        for step in steps:
            started = time.monotonic()
            try:
                step(world)
            except (Exception, SystemExit):
                for host in filter(lambda host: host.init, world.hosts):
                    print(f"--- {host.name}\n{host.says('journalctl -n 30; palisade cluster status')}")
                raise
            print(f"{base.name} {story}: {step.__name__} ... ok, {time.monotonic() - started:.0f} s", flush=True)
    return len(steps)


def root_of(suite, work=WORK):
    """A minimal system, made again when its recipe changes; None if the mirror lacks Debian 13."""
    base = work / suite
    script = HERE / "root.sh"
    recipe = script.read_text() + re.findall("^Depends:.*", (SOURCE / "packaging/debian/palisade-host.control").read_text(), re.MULTILINE)[0]
    made = work / f"{suite}.recipe"
    work.mkdir(parents=True, exist_ok=True)
    # Several suites share these systems.
    with made.open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if made.read_text() != recipe:
            made.write_text("")
            shutil.rmtree(base, ignore_errors=True)
            code = subprocess.run([script, suite, base], check=False).returncode
            if code == 3 and suite != "bookworm":
                return None
            assert code == 0, f"cannot make a root file system of {suite}"
            made.write_text(recipe)
    return base


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--dist", type=Path, required=True, help="what `scripts/package.sh release` wrote")
    parser.add_argument("--suite", action="append", help="Debian's release (default: bookworm and trixie)")
    parser.add_argument("--story", action="append", choices=STORIES, help="(default: all)")
    options = parser.parse_args()
    if os.geteuid() != 0:
        parser.error("it needs root, for namespaces and control groups")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    WORK.mkdir(parents=True, exist_ok=True)
    stories = options.story or list(STORIES)
    passed = 0
    for suite in options.suite or ["bookworm", "trixie"]:
        if base := root_of(suite):
            passed += sum(play(story, base, options.dist) for story in stories)
        else:
            print(f"NOT RUN {suite}: the mirror does not have it")
    print(f"{passed} passed, 0 failed")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Upgrades three hosts and a site of the last release by apt, one after the other, while the reference guest has calls.

Every minute the guest is copied to a host and to the site, and backed up to a pool and to a repository of restic.
No call may fail or lose a packet, no copy may fail for the versions, and every list must say afterwards what it said before.

With --defaults the cluster's defaults copy the guest to a host, and the hosts are upgraded in turn or all at once. No lists are compared.
With --began-with the cluster is first made by the release before, and must end with the defaults of a new one.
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
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path

from lists import Comparison, Row
from machines import HERE, Machine, Namespace, Switch, run, wait
from pages import SOURCE, has, manual
from repository import Repository
from run import WORK, root_of

PBX = "10.77.0.20"
SECOND_ADDRESS = "10.78.0.2"
# The jobs that copy the reference guest every minute, and their commands.
JOBS = {"offsite": "replication", "geo": "replication", "minutely": "backup job", "to-restic": "backup job"}
OUTSIDE_JOBS = ("geo", "to-restic")
LISTS = ["server list", "replication list", "backup job list", "backup list", "backup dataset list", "network list", "storage list", "template list", "site list"]
RESTIC_PASSWORD = "a password of the upgrade test"
# A short call waits for this many echoes, which takes about five seconds.
ECHOES = 16
RESTART = "systemctl restart palisade-engines"
# Debian asks this script before the package stops or restarts a service. It holds the first step,
# the stop of the host, until the test releases it. The answer 101 forbids the restart of the engine
# service.
POLICY = """#!/bin/sh
case "$*" in
*palisade.service*stop*) touch /run/waits; read -r _ </run/go ;;
*palisade-engines*restart*) systemctl is-active palisade >/run/host-was; exit {answer} ;;
esac
"""


def rows(host: Machine, words: str) -> list[Row]:
    return [json.loads(line) for line in host.sh(f"palisade {words} --format jsonl").splitlines()]


def document(host: Machine, words: str) -> Row:
    answer: Row = json.loads(host.sh(f"palisade {words} --format json"))
    return answer


def readiness_of(host: Machine) -> Row:
    """The command fails while there is a gap."""
    answer: Row = json.loads(host.says("palisade readiness --format json"))
    return answer


class Cluster:
    """Three hosts and a site with a pool each, the apt repository, and a phone on each of two more switches."""

    def __init__(self, cleanup: ExitStack, base: Path, options: argparse.Namespace) -> None:
        folder = options.work / f"machines-{os.getpid()}"
        folder.mkdir()
        cleanup.callback(shutil.rmtree, folder)
        self.options = options
        switch = Switch(cleanup)
        lan = Switch(cleanup)
        other = Switch(cleanup)
        self.hosts = [Machine(f"proc{n}", f"10.0.0.{n}", base, folder, switch) for n in (1, 2, 3)]
        self.site = Machine("far1", "10.0.0.9", base, folder, switch)
        self.machines = [*self.hosts, self.site]
        repository = Repository(switch, [options.older, *options.dist.glob("*.deb")])
        self.phone = lan.plug("10.77.0.200")
        self.other_phone = other.plug("10.78.0.200")
        self.records = options.work / f"{options.defaults or options.suite}.records"
        shutil.rmtree(self.records, ignore_errors=True)
        self.records.mkdir()
        self.first_lists: dict[str, Row] = {}
        self.copies: Counter[str] = Counter()
        self.judged: set[str] = set()
        # The run continues after these faults, and fails at its end.
        self.faults: list[str] = []
        self.guest = ""
        self.lost = 0
        self.jobs = {job: kind for job, kind in JOBS.items() if not options.defaults or job in OUTSIDE_JOBS}
        self.cleanup = cleanup
        for host in self.machines:
            repository.introduce(host)
            lan.bridge(host.network, "br0")
            other.bridge(host.network, "br1")
            host.prepare_for_servers()
            host.boot()

    def wait_until_whole(self) -> None:
        def is_whole(host: Machine) -> bool:
            return len(re.findall(r"(leader|follower) +active .* enforcing", host.says("palisade cluster status"))) == 3

        for host in self.hosts:
            wait(f"{host.name} sees all hosts vote and enforce", lambda host=host: is_whole(host))

    def lead(self, leader: Machine) -> None:
        leader.says(f"palisade cluster transfer --to {leader.name}")
        for host in self.hosts:
            wait(f"{leader.name} leads", lambda host=host: re.search(f"{leader.name} .*leader", host.says("palisade cluster status")))

    def registers(self, phone: Namespace, address: str) -> None:
        wait(f"a phone registers at {address}", lambda: run([*phone.enter, HERE / "sip.py", "phone", address]) == "registered\n")

    def asterisk(self) -> str:
        """Its process, the time of its start, and its scheduling class."""
        process: str = self.hosts[0].sh("id=$(pgrep -xo asterisk); echo $id $(cut -d' ' -f22 /proc/$id/stat) $(ps -o class= $id)")
        return process

    def guest_runs_on(self) -> None:
        self.registers(self.phone, PBX)
        assert self.asterisk() == self.guest, "Asterisk has been started again"
        self.hears_the_call()

    def begin_the_calls(self) -> None:
        self.call = subprocess.Popen([*self.phone.enter, HERE / "call.py", PBX], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.cleanup.callback(self.call.kill)
        self.hears_the_call()
        self.is_over = threading.Event()
        self.short_calls = self.cleanup.enter_context(ThreadPoolExecutor()).submit(self.call_again_and_again)
        self.cleanup.callback(self.is_over.set)

    def call_again_and_again(self) -> int:
        """The long call would not notice if new calls were refused. Returns their number."""
        count = 0
        while not self.is_over.is_set():
            count += 1
            output = run([*self.phone.enter, HERE / "call.py", PBX], "\n" * ECHOES, may_fail=True)
            if not output.endswith(" 0\n200\n"):
                self.faults.append(f"short call {count}, at {time.strftime('%T')}: {output}")
                break
        return count

    def hears_the_call(self) -> int:
        """Returns how many of its packets have come back."""
        print(file=self.call.stdin, flush=True)
        counts = self.call.stdout.readline().split()
        assert counts, "the call has ended"
        received, lost = map(int, counts)
        if lost > self.lost:
            self.faults.append(f"by {time.strftime('%T')} the call has lost {lost} of {received + lost} packets")
        self.lost = lost
        return received

    def runs(self, job: str) -> list[Row]:
        found: list[Row] = document(self.hosts[0], f"{JOBS[job]} show {job}")["runs"]
        return found

    def copies_by_schedule(self, state: str) -> None:
        """Waits until each job has begun and ended another run."""
        known = {run["id"] for job in self.jobs for run in self.runs(job)}
        for job in self.jobs:
            wait(f"a run of {job}", lambda job=job: any(run["id"] not in known and run["ended_at"] and run["state"] != "skipped" for run in self.runs(job)))
        self.judge_copies(state)
        self.guest_runs_on()

    def judge_copies(self, state: str, has_restarted: bool = False) -> None:
        """Prints the copies that have ended since the last check. Only a restart may interrupt one.
        """
        ended = [task for task in rows(self.hosts[0], "tasks --limit 200") if task["ended_at"] and task["id"] not in self.judged]
        self.judged |= {task["id"] for task in ended}
        lines: Counter[str] = Counter()
        for task in reversed([task for task in ended if task["kind"] in ("replicate", "backup")]):
            trouble = task["fallback_reason"] or (task["problem"] or {}).get("detail")
            was_cut = task["attempt"] > 1 or task["resumed_from"]
            notes = [task["state"], task["sync"], was_cut and "cut and continued", trouble]
            to = task["site"] or (task["to"]["name"] if task["to"] else "the repository")
            line = f"{task['kind']} {task['vps']['name']} from {task['host']['name']} to {to}: {', '.join(filter(None, notes))}"
            lines[line] += 1
            self.copies[task["state"]] += 1
            # A restart can also cut off the answer to a copy that has arrived.
            was_repeated = re.fullmatch(r"the target has recovery point \w+ already", trouble or "")
            has_failed = task["state"] != "completed" or (trouble and not was_repeated)
            if has_failed or ((was_cut or was_repeated) and not has_restarted):
                self.faults.append(f"{state}: {line}")
        for line, count in lines.items():
            print(f"    {state}: {count} x {line}")

    @contextmanager
    def without_copies(self) -> Iterator[None]:
        """Pauses the jobs: on a slow machine, one of the four would always be running."""
        self.hosts[0].sh("\n".join(f"palisade {kind} pause {job}" for job, kind in self.jobs.items()))
        wait("no copy is at work", lambda: all(run["ended_at"] for job in self.jobs for run in self.runs(job)))
        yield
        self.hosts[0].sh("\n".join(f"palisade {kind} resume {job}" for job, kind in self.jobs.items()))

    def read_lists(self) -> dict[str, Row]:
        with self.without_copies():
            return {host.name: wait(f"{host.name} lists while no copy is at work", lambda host=host: lists_of(host)) for host in self.hosts}

    def compare_lists(self, what: str, before: dict[str, Row]) -> None:
        after = self.read_lists()
        comparison = Comparison()
        (self.records / f"{what}.json").write_text(json.dumps({"before": before, "after": after}, indent=1))
        for host, lists in before.items():
            for words, listed in lists.items():
                comparison.compare(words, listed, after[host][words], {})
        count = sum(map(len, before.values()))
        print(f"    {what}: {count} lists, {comparison.equal} equal values, {len(comparison.differences)} differences")
        print(f"        added members: {', '.join(sorted(comparison.added)) or 'none'}")
        for line, times in Counter(found.reason() or f"UNEXPECTED: {found}" for found in comparison.differences).items():
            print(f"        {times} x {line}")
        self.faults += [f"{what}: {found}" for found in comparison.differences if not found.reason()]


def lists_of(host: Machine) -> Row | None:
    """The lists by their commands; None if a copy ran meanwhile."""
    tasks = rows(host, "tasks --limit 200")
    if any(not task["ended_at"] or task["cleaning_up"] for task in tasks):
        return None
    lists: Row = {words: rows(host, words) for words in LISTS}
    for name in (server["name"] for server in lists["server list"]):
        lists[f"server show {name}"] = document(host, f"server show {name}")
        lists[f"server points {name}"] = rows(host, f"server points {name}")
    # The troubles of the working guest depend on the audio quality of its last calls.
    for row in (lists["server show pbx"], *(server for server in lists["server list"] if server["name"] == "pbx")):
        del row["troubles"]
    for kind in sorted(set(JOBS.values())):
        for show in (f"{kind} show {job['name']}" for job in lists[f"{kind} list"]):
            runs = document(host, show)["runs"]
            if not all(run["ended_at"] for run in runs):
                return None
            lists[show] = document(host, f"{show} --run {runs[-1]['id']}")
    lists["tasks"] = rows(host, "tasks --limit 200")
    return lists if lists["tasks"] == tasks else None


def install_older(cluster: Cluster) -> None:
    one = cluster.hosts[0]
    site = cluster.site
    first = cluster.options.began_with or cluster.options.older
    for host in cluster.machines:
        host.put(first)
        host.sh(f"apt-get install -y ./{first.name} lxc btrfs-progs busybox-static restic openssh-client; rm palisade_*.deb")
    members = " ".join(f"--host {host.name}={host.address}:7100" for host in cluster.hosts)
    one.sh(f"palisade cluster init --out new --device br0 {members}")
    for host in cluster.hosts:
        host.sh("mkdir own")
        run(["cp", "--archive", one.root / "root/new" / host.name, host.root / "root/own"])
        host.sh(f"palisade setup --from own/{host.name}")
        host.sh("cat >>/etc/palisade/palisade.toml; systemctl enable --now palisade", f'[outside]\nallow = ["{site.address}/32"]\n')
    site.sh(f"palisade cluster init --out new --device br0 --host {site.name}={site.address}:7100")
    site.sh(f"palisade setup --from new/{site.name}; systemctl enable --now palisade")
    site.wait_for("palisade cluster status", "enforcing")
    cluster.wait_until_whole()
    if not cluster.options.defaults:
        # Only the servers of the jobs below are copied, and only by these: no row may change or leave a list by itself.
        one.sh("palisade readiness defaults --copy-every off")
        # A choice that equals the default of 0.2.0, and must outlast the upgrade too.
        one.wait_for("palisade settings show", "block_scope: servers")
        one.sh("palisade settings scope signalling")
    for host in cluster.machines:
        host.sh("palisade storage init --path /srv/pool")
    print("    " + "; ".join(one.sh("palisade --version; btrfs --version | sed -n 1p; lxc-start --version").splitlines()))


def start_guest(cluster: Cluster) -> None:
    one = cluster.hosts[0]
    one.sh("palisade network add LAN 10.77.0.0/24 --bridge br0; palisade network add OTHER 10.78.0.0/24 --bridge br1")
    run(["cp", "--recursive", "--dereference", "--no-preserve=mode", cluster.options.guest, one.root / "srv/image"])
    one.sh(f"palisade server add pbx --image /srv/image --network LAN --address {PBX} --grace 120 --root-password-stdin", "Vb7-kq2-Lm9x\n")
    cluster.registers(cluster.phone, PBX)
    cluster.guest = cluster.asterisk()
    assert cluster.guest.split()[-1] == "TS", f"Asterisk has a special scheduling class: {cluster.guest}"
    cluster.begin_the_calls()


def upgrade_to_the_last_release(cluster: Cluster) -> None:
    older = cluster.options.older
    for host in cluster.machines:
        host.put(older)
        has(host.sh(f"apt-get install -y ./{older.name}; rm palisade_*.deb"), "Unpacking palisade")
        host.wait_for("palisade cluster status", "enforcing")
        cluster.wait_until_whole()
        cluster.guest_runs_on()


def pair_the_site(cluster: Cluster) -> None:
    cluster.hosts[0].sh("palisade site add far", cluster.site.sh("palisade site invite main --quota 3G 2>/dev/null"))


def add_a_restic_repository(cluster: Cluster) -> None:
    """The repository is reached over SFTP, on the machine of the site."""
    one = cluster.hosts[0]
    site = cluster.site
    site.sh("apt-get install -y openssh-server; ssh-keygen -q -t ed25519 -N '' -f key; install -D -m 600 key.pub .ssh/authorized_keys")
    keys = site.sh("echo SFTP_PRIVATE_KEY=$(base64 -w0 key); echo SFTP_HOST_KEY=$(cut -d' ' -f1,2 /etc/ssh/ssh_host_ed25519_key.pub)")
    one.sh("umask 077; cat >keys.env", keys)
    repository = f"--restic sftp:root@{site.address}:/srv/restic --env-file keys.env --password-stdin"
    one.sh(f"palisade backup dataset add cloud --host proc3 {repository} --with-state --keep-last 64", RESTIC_PASSWORD)


def add_jobs(cluster: Cluster) -> None:
    """The jobs keep all their copies, so that no row may leave a list."""
    one = cluster.hosts[0]
    if not cluster.options.defaults:
        one.sh("palisade replication add offsite --to proc2 --every 1m --keep 64 --servers pbx --no-measure")
        one.sh("palisade backup dataset add vault --host proc3 --keep-last 64")
        one.sh("palisade backup job add minutely --dataset vault --every 1m --servers pbx")
    one.sh("palisade replication add geo --to-site far --every 1m --keep 64 --servers pbx --no-measure")
    one.sh("palisade backup job add to-restic --dataset cloud --every 1m --servers pbx")


def run_job(host: Machine, job: str) -> None:
    """A new job copies a server that has moved at once, so a run may be at work."""
    wait(f"{job} has no run at work", lambda: all(run["ended_at"] for run in document(host, f"replication show {job}")["runs"]))
    host.sh(f"palisade replication run {job}")


def take_over_plain_server(cluster: Cluster, name: str, network: str, source: Machine, target: Machine) -> None:
    """Its job stays, and leads back, so that the server can be copied again."""
    source.sh(f"palisade server add {name} --network {network} --memory 64M --grace 5 --host {source.name}")
    for origin, to in ((source, target), (target, source)):
        job = f"{name}-to-{to.name}"
        origin.sh(f"palisade replication add {job} --to {to.name} --every 24h --servers {name} --no-measure; palisade replication pause {job}")
        for _ in range(2):
            run_job(origin, job)
        if to is target:
            has(target.sh(f"palisade server takeover {name} --to {target.name}"), f"runs on {target.name}")


def remove_what_is_left_behind(host: Machine, name: str) -> None:
    """Five minutes after the takeover its alert would change the server's row, in the middle of a comparison."""
    for point in wait(f"{name} has left data behind", lambda: [row for row in rows(host, f"server points {name}") if row["kind"] == "diverged"]):
        host.sh(f"palisade server points {name} --remove {point['id']}")


def make_a_history(cluster: Cluster) -> None:
    """More kinds of rows for the lists, all written by the older version."""
    one, two, three = cluster.hosts
    one.sh("palisade network add TRIALS 10.79.0.0/24")
    take_over_plain_server(cluster, "early", "TRIALS", three, two)
    one.sh("palisade server drill early --on proc3")
    one.sh("palisade server set early --memory 96M --rule sweep=observe --bad-registrations-per-minute 30 --exclude-from-backup always")
    one.sh("palisade server clone early twin; palisade server move twin --to proc1; palisade server stop twin; palisade server rename twin spare")
    one.sh("palisade server add remote --network TRIALS --memory 64M --host proc3")
    one.sh("palisade replication add from-old --to-site far --every 24h --servers remote --no-measure; palisade replication pause from-old")
    run_job(one, "from-old")
    # The first copies are full.
    for _ in range(2):
        cluster.copies_by_schedule("all old")
    wait("the data that early has left behind has its alert", lambda: "alert" in document(one, "server show early")["troubles"])
    cluster.first_lists = cluster.read_lists()
    # For later servers, which would change the counts of a listed network.
    one.sh("palisade network add LATER 10.81.0.0/24")


def install_during_a_copy(host: Machine, source: Machine, target: Machine, keeps_engines: bool) -> None:
    """The package restarts the services while one of them sends or receives a copy of about 16 s."""
    name = f"slow-{host.name}"
    asked = target if host is source else source
    # A new server on a new network, so that no row of a list changes.
    asked.sh(f"palisade network add {name} 10.80.{host.name[-1]}.0/24; palisade server add {name} --network {name} --memory 64M --host {source.name}")
    asked.sh(f"palisade replication add {name} --to {target.name} --every 24h --servers {name} --limit-mbps 1 --no-measure; palisade replication pause {name}")
    host.sh("mkfifo /run/go; install /dev/stdin /usr/sbin/policy-rc.d", POLICY.format(answer=101 if keeps_engines else 0))
    with ThreadPoolExecutor() as background:
        installed = background.submit(host.sh, manual("upgrade.md", "Upgrade from your own repository", 1))
        wait("the package is about to restart", lambda: installed.done() or not host.says("test -e /run/waits || echo no"))
        try:
            asked.sh(f"palisade replication run {name} --no-wait")
            wait("the copy is at work", lambda: any(task["kind"] == "replicate" and task["done_bytes"] for task in rows(asked, f"tasks --servers {name}")))
        finally:
            host.sh("if [ -e /run/waits ]; then echo >/run/go; fi")
        has(installed.result(), "Unpacking palisade", "\nactive\n")
    assert host.sh("rm /usr/sbin/policy-rc.d; cat /run/host-was") == "inactive\n", "the old host needs its engine service to stop"


def upgrade(cluster: Cluster, host: Machine, slow_copy: tuple[Machine, Machine], keeps_engines: bool = False) -> None:
    cluster.judge_copies(f"before {host.name}")
    before = cluster.read_lists()
    host.sh(manual("upgrade.md", "Before each host"))
    host.sh(manual("upgrade.md", "Upgrade from your own repository"))
    install_during_a_copy(host, *slow_copy, keeps_engines)
    assert runs_installed_program(host, "palisade")
    cluster.wait_until_whole()
    cluster.guest_runs_on()
    cluster.compare_lists(f"upgrade of {host.name}", before)
    cluster.judge_copies(f"upgrade of {host.name}", has_restarted=True)
    assert runs_installed_program(host, "palisade-engines") != keeps_engines


def runs_installed_program(host: Machine, unit: str) -> bool:
    return not host.says(f"cmp /usr/bin/palisade /proc/$(systemctl show --value -p MainPID {unit})/exe")


def work_with_both_versions(cluster: Cluster, state: str, new: Machine, old: Machine) -> None:
    for age, leader, other in (("old", old, new), ("new", new, old)):
        cluster.lead(leader)
        take_over_plain_server(cluster, f"{other.name}-{leader.name}", "LATER", other, leader)
        remove_what_is_left_behind(leader, f"{other.name}-{leader.name}")
        cluster.copies_by_schedule(f"{state}, {age} leader")


def upgrade_the_target(cluster: Cluster) -> None:
    """The guest is then replicated from an old host to a new one."""
    _, two, three = cluster.hosts
    upgrade(cluster, two, slow_copy=(three, two))
    work_with_both_versions(cluster, "proc2 new", two, three)


def upgrade_the_source(cluster: Cluster) -> None:
    """The guest is then backed up from a new host to an old one."""
    one, _, three = cluster.hosts
    upgrade(cluster, one, slow_copy=(one, three))
    work_with_both_versions(cluster, "proc3 old", one, three)


def upgrade_the_site(cluster: Cluster) -> None:
    """So far it took copies from a newer host. Now it also takes them from an older one."""
    site = cluster.site
    three = cluster.hosts[2]
    before = {point["id"] for point in rows(site, "site points")}
    has(site.sh(manual("upgrade.md", "Upgrade from your own repository") + manual("upgrade.md", "Upgrade from your own repository", 1)), "Unpacking palisade", "\nactive\n")
    assert runs_installed_program(site, "palisade") and runs_installed_program(site, "palisade-engines")
    site.wait_for("palisade cluster status", "enforcing")
    with cluster.without_copies():
        cluster.judge_copies("upgrade of the site", has_restarted=True)
    assert before and before <= {point["id"] for point in rows(site, "site points")}
    run_job(three, "from-old")
    cluster.copies_by_schedule("site new")


def upgrade_the_last_but_for_its_engines(cluster: Cluster) -> None:
    """As with the tarball, if the restart of the engine service is forgotten."""
    _, two, three = cluster.hosts
    upgrade(cluster, three, slow_copy=(three, two), keeps_engines=True)
    three.sh("palisade replication run proc2-proc3-to-proc2")
    cluster.copies_by_schedule("old engine service")


def cpu_limit(host: Machine, name: str) -> int:
    """What the kernel allows a server, in microseconds of each 100 ms."""
    cgroup = f"*/lxc.payload.palisade-*-{document(host, f'server show {name}')['id']}"
    return int(host.sh(f"find /sys/fs/cgroup -path '{cgroup}/cpu.max' -o -path '{cgroup}/cpu.cfs_quota_us' | xargs cat").split()[0])


def first_process(host: Machine, name: str) -> int:
    cgroup = f"lxc.payload.palisade-.*-{document(host, f'server show {name}')['id']}"
    return min(map(int, host.sh(f"{{ grep -ls '{cgroup}' /proc/[0-9]*/cgroup || true; }} | cut -d/ -f3").split()))


def restart_the_engines(cluster: Cluster) -> None:
    three = cluster.hosts[2]
    name = "proc2-proc3"
    before = first_process(three, name)
    three.sh(RESTART)
    wait("the limit is accepted", lambda: three.says(f"palisade server set {name} --cpus 1.5") == f"changed {name}\n")
    assert cpu_limit(three, name) == 150_000
    assert first_process(three, name) == before, "the server has been started again"
    cluster.judge_copies("restart of the engine service", has_restarted=True)
    cluster.copies_by_schedule("all new")
    cluster.compare_lists("the whole upgrade", cluster.first_lists)


def change_the_guest(cluster: Cluster) -> None:
    one = cluster.hosts[0]
    assert one.sh("palisade server set pbx --cpus 1.5") == "changed pbx\n"
    assert cpu_limit(one, "pbx") == 150_000
    output = one.sh("palisade server address add pbx --network OTHER")
    has(output, f"pbx has {SECOND_ADDRESS} on ")
    cluster.registers(cluster.other_phone, SECOND_ADDRESS)
    cluster.copies_by_schedule("with a limit and a second card")


def add_the_host_package(cluster: Cluster) -> None:
    has(cluster.hosts[0].sh(manual("install.md", "Install from your own repository")), "Setting up palisade-host")
    cluster.guest_runs_on()


def start_the_copies(cluster: Cluster) -> None:
    """The site's newest point rests on those of the older version, which also wrote the first backup."""
    one = cluster.hosts[0]
    with cluster.without_copies():
        backups = rows(one, "backup list --dataset cloud --servers pbx")
        for backup in (backups[-1], backups[0]):
            print("    " + one.sh(f"palisade backup check {backup['id']}").splitlines()[-1])
        print("    " + cluster.site.sh("palisade site drill main pbx").splitlines()[-1])
        has(cluster.site.sh("restic --repo /srv/restic check --no-lock --read-data", RESTIC_PASSWORD), "no errors were found")
    cluster.judge_copies("at the end")


def find_the_choices_kept(cluster: Cluster) -> None:
    one = cluster.hosts[0]
    assert readiness_of(one)["defaults"]["copy_every"] == "off"
    assert document(one, "settings show")["block_scope"] == "signalling"


def await_the_defaults_of_a_new_cluster(cluster: Cluster) -> None:
    """This run has not overridden any default."""
    one = cluster.hosts[0]
    wait("blocks close all ports of the servers", lambda: document(one, "settings show")["block_scope"] == "servers")
    wait("the networks have the gateway's fence", lambda: all(row["fence"] == "gateway" for row in rows(one, "network list")))
    readiness = readiness_of(one)
    defaults = readiness["defaults"]
    assert (defaults["copy_every"], defaults["failover"], defaults["prove_every"]) == ("5m", "automatic", "30d"), defaults
    assert not any(host["need_a_person"] or host["no_copy"] for host in readiness["hosts"]), readiness["gaps"]
    # A new cluster has this gap too, until it is given a mail server.
    assert [gap["kind"] for gap in readiness["gaps"]] == ["no_mail_server"], readiness["gaps"]
    if cluster.options.began_with:
        has(one.sh("palisade audit list"), "network.fence", "settings.change")
    cluster.guest_runs_on()


def await_the_defaults(cluster: Cluster) -> None:
    """A server that would fail over has a lease, which an upgrade could let run out."""
    one = cluster.hosts[0]
    wait("the guest would fail over", lambda: (document(one, "server show pbx")["survival"] or {}).get("fate") == "fails_over")
    cluster.copies_by_schedule("with the defaults")


def upgrade_by_apt(cluster: Cluster) -> None:
    """Upgrades the hosts and the site."""
    groups = [cluster.machines] if cluster.options.defaults == "at-once" else [[host] for host in cluster.machines]
    for host in cluster.machines:
        host.sh(manual("upgrade.md", "Upgrade from your own repository") + "apt-get update; apt-get install -y --download-only palisade")
    for group in groups:
        with ThreadPoolExecutor() as together:
            for output in together.map(lambda host: host.sh(manual("upgrade.md", "Upgrade from your own repository", 1)), group):
                has(output, "Unpacking palisade", "\nactive\n")
        assert all(runs_installed_program(host, unit) for host in group for unit in ("palisade", "palisade-engines"))
        cluster.wait_until_whole()
        cluster.guest_runs_on()
    with cluster.without_copies():
        cluster.judge_copies("upgrade by apt", has_restarted=True)
        cluster.hosts[0].sh("palisade server copy pbx")


def hang_up(cluster: Cluster) -> None:
    """Asterisk accepts the BYE only if it still knows the call."""
    print(f"    the call: {cluster.hears_the_call()} packets came back, and {cluster.lost} were lost")
    assert cluster.call.communicate()[0] == "200\n"
    cluster.is_over.set()
    print(f"    short calls beside it: {cluster.short_calls.result()}")


STEPS: list[Callable[[Cluster], None]] = [
    install_older,
    start_guest,
    pair_the_site,
    add_a_restic_repository,
    add_jobs,
    make_a_history,
    upgrade_the_target,
    upgrade_the_source,
    upgrade_the_site,
    upgrade_the_last_but_for_its_engines,
    restart_the_engines,
    change_the_guest,
    add_the_host_package,
    start_the_copies,
    find_the_choices_kept,
    hang_up,
]
STEPS_WITH_DEFAULTS = [*STEPS[: STEPS.index(make_a_history)], await_the_defaults, upgrade_by_apt, await_the_defaults, await_the_defaults_of_a_new_cluster, hang_up]


def play(cluster: Cluster, steps: list[Callable[[Cluster], None]]) -> None:
    for step in steps:
        started = time.monotonic()
        try:
            step(cluster)
        except (Exception, SystemExit):
            for host in cluster.machines:
                print(f"--- {host.name}\n{host.says('journalctl -n 30; palisade cluster status; palisade server list; palisade tasks')}")
            raise
        finally:
            for host in cluster.machines:
                (cluster.records / f"{host.name}.log").write_text(host.says("journalctl -u palisade -u palisade-engines"))
        print(f"{step.__name__} ... done, {time.monotonic() - started:.0f} s", flush=True)
    print(f"    copies: {dict(cluster.copies)}")
    for job in cluster.jobs:
        print(f"    runs of {job}: {dict(Counter(run['state'] for run in cluster.runs(job)))}")
    assert not cluster.faults, "\n".join(cluster.faults)


def package_of(commit: str, work: Path) -> Path:
    """Builds it once. Several suites share these packages."""
    package = work / f"palisade_{commit}.deb"
    with package.with_suffix(".lock").open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not package.exists():
            subprocess.run([HERE / "packed.sh", commit, package], check=True)
    return package


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--dist", type=Path, required=True, help="what `scripts/package.sh release` wrote")
    parser.add_argument("--older", type=Path, help="the package of the last release, from packed.sh; without it one is built, once")
    parser.add_argument("--guest", type=Path, default=SOURCE / "target/tools/reference-guest", help="the OCI layout of the reference guest")
    parser.add_argument("--suite", default="trixie", help="Debian's release (default: trixie)")
    parser.add_argument("--defaults", choices=["in-turn", "at-once"], help="a shorter run with the default copies")
    parser.add_argument("--began-with", metavar="COMMIT", help="with --defaults: the release before the last")
    parser.add_argument("--work", type=Path, default=WORK, help="the folder for the machines, and for SUITE.records: their journals and lists")
    options = parser.parse_args()
    if options.began_with and not options.defaults:
        parser.error("--began-with needs --defaults")
    if os.geteuid() != 0:
        parser.error("it needs root, for namespaces and control groups")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    options.work = options.work.resolve()
    options.work.mkdir(parents=True, exist_ok=True)
    if not options.older:
        options.older = package_of(run([SOURCE / "scripts/releases.py", "last"]).strip(), options.work)
    if options.began_with:
        options.began_with = package_of(options.began_with, options.work)
    base = root_of(options.suite, options.work)
    assert base, f"the mirror does not have {options.suite}"
    steps = list(STEPS_WITH_DEFAULTS if options.defaults else STEPS)
    if options.began_with:
        steps.insert(steps.index(start_guest) + 1, upgrade_to_the_last_release)
    with ExitStack() as cleanup:
        play(Cluster(cleanup, base, options), steps)
    print(f"{len(steps)} passed, 0 failed")


if __name__ == "__main__":
    main()

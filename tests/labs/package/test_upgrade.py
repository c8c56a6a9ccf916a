"""Three hosts and a site of the last release are upgraded by apt, one after the other, while a guest has calls.

Every minute the guest is copied to a host and to the site, and backed up to a pool and to restic. No call may fail or
lose a packet, no copy may fail for the versions, and every list must say afterwards what it said before.

The guest's gateway is absent, so its lease depends on the hosts that restart. No phone outside can reach it, then.
"""

import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from labs.harness import Row, wait
from labs.harness.debian import PATIENCE, DebianHost, await_whole
from labs.harness.manual import manual
from labs.harness.switch import ip
from labs.package.copies import BACKUP, REPLICATION
from labs.package.installation import (
    ABSENT_GATEWAY,
    ADD_SOURCE,
    RESTIC_PASSWORD,
    UPGRADE,
    Installation,
    assert_upgraded,
    readiness_of,
    runs_installed_program,
)
from labs.package.lists import compare_lists, read_lists
from labs.package.machines import NEEDS
from labs.package.registrations import registers

SECOND_ADDRESS = "10.78.0.2"
# Debian asks this script before the package stops or restarts a service. It holds the first step, the stop of the
# host, until the test releases it. The answer 101 forbids the restart of the engine service.
POLICY = """#!/bin/sh
case "$*" in
*palisade.service*stop*) touch /run/waits; read -r _ </run/go ;;
*palisade-engines*restart*) systemctl is-active palisade >/run/host-was; exit {answer} ;;
esac
"""


def add_paused_job(host: DebianHost, job: str, server: str, options: str) -> None:
    reason = "# Only the test begins its runs."
    host.palisade(f"replication add {job} --every 24h --servers {server} --no-measure {options}  {reason}")
    host.palisade(f"replication pause {job}  {reason}")


def run_job(host: DebianHost, job: str) -> None:
    """A new job copies a server that has moved at once, so a run may be at work."""

    def is_idle() -> bool:
        return all(run["ended_at"] for run in host.document(f"replication show {job}")["runs"])

    wait(f"{job} has no run at work", is_idle, PATIENCE)
    host.palisade(f"replication run {job}")


def copy_twice(server: str, source: DebianHost, target: DebianHost) -> None:
    job = f"{server}-to-{target.name}"
    add_paused_job(source, job, server, f"--to {target.name}")
    run_job(source, job)
    run_job(source, job)


def take_over_plain_server(name: str, network: str, source: DebianHost, target: DebianHost) -> None:
    """It keeps a job that leads back, so that it can be copied again."""
    source.palisade(f"server add {name} --network {network} --memory 64M --grace 5 --host {source.name}")
    copy_twice(name, source, target)
    assert f"runs on {target.name}" in target.sh(f"palisade server takeover {name} --to {target.name}")
    copy_twice(name, target, source)


def remove_what_is_left_behind(host: DebianHost, name: str) -> None:
    """Five minutes after the takeover its alert would change the server's row, in the middle of a comparison."""

    def left_behind() -> list[Row]:
        return [point for point in host.rows(f"server points {name}") if point["kind"] == "diverged"]

    for point in wait(f"{name} has left data behind", left_behind, PATIENCE):
        host.palisade(f"server points {name} --remove {point['id']}")


def make_choices(host: DebianHost) -> None:
    host.palisade("readiness defaults --copy-every off  # No row may change or leave a list by itself.")
    # This choice equals the default of 0.2.0, and must outlast the upgrade too.
    host.await_output("palisade settings show", "block_scope: servers")
    host.palisade("settings scope signalling")


def add_jobs(installation: Installation) -> None:
    copies = installation.copies
    installation.add_outside_jobs()
    copies.add_job(REPLICATION, "offsite", "--to proc2 --keep 64 --no-measure  # Each stage must see a copy.")
    installation.hosts[0].palisade("backup dataset add vault --host proc3 --keep-last 64")
    copies.add_job(BACKUP, "minutely", "--dataset vault")


def make_a_history(installation: Installation) -> None:
    """Gives the lists more kinds of rows, all written by the older version."""
    one, two, three = installation.hosts
    one.palisade("network add TRIALS 10.79.0.0/24")
    take_over_plain_server("early", "TRIALS", three, two)
    one.palisade("server drill early --on proc3")
    limits = "--memory 96M --rule sweep=observe --bad-registrations-per-minute 30"
    one.palisade(f"server set early {limits} --exclude-from-backup always")
    one.palisade("server clone early twin")
    one.palisade("server move twin --to proc1")
    one.palisade("server stop twin")
    one.palisade("server rename twin spare")
    one.palisade("server add remote --network TRIALS --memory 64M --host proc3")
    add_paused_job(one, "from-old", "remote", "--to-site far")
    run_job(one, "from-old")
    # The first copies are full.
    for _ in range(2):
        installation.copy_by_schedule("all old")

    def has_alert() -> bool:
        return "alert" in one.document("server show early")["troubles"]

    wait("the data that early has left behind has its alert", has_alert, PATIENCE, pause=1)


def install_during_a_copy(host: DebianHost, source: DebianHost, target: DebianHost, keeps_engines: bool) -> None:
    """The package restarts the services while one of them sends or receives a copy of about 16 s."""
    name = f"slow-{host.name}"
    asked = target if host is source else source

    def is_copying() -> bool:
        tasks = asked.rows(f"tasks --servers {name}")
        return any(task["kind"] == "replicate" and task["done_bytes"] for task in tasks)

    # The server and its network are new, so that no row of a list changes.
    asked.palisade(f"network add {name} 10.80.{host.number}.0/24")
    asked.palisade(f"server add {name} --network {name} --memory 64M --host {source.name}")
    add_paused_job(asked, name, name, f"--to {target.name} --limit-mbps 1")
    host.sh("mkfifo /run/go")
    host.write("/usr/sbin/policy-rc.d", POLICY.format(answer=101 if keeps_engines else 0), mode="755")
    with ThreadPoolExecutor() as background:
        installed = background.submit(host.sh, UPGRADE)
        wait("the package is about to restart", lambda: installed.done() or not host.says("cat /run/waits"), PATIENCE)
        try:
            asked.palisade(f"replication run {name} --no-wait")
            wait("the copy is at work", is_copying)
        finally:
            host.sh("if [ -e /run/waits ]; then echo >/run/go; fi")
        assert_upgraded(installed.result())
    host.sh("rm /usr/sbin/policy-rc.d")
    assert host.sh("cat /run/host-was") == "inactive\n", "the old host needs its engine service to stop"


def upgrade(
    installation: Installation, host: DebianHost, source: DebianHost, target: DebianHost, keeps_engines: bool = False
) -> None:
    """Meanwhile a slow copy goes from `source` to `target`."""
    installation.copies.judge(f"before {host.name}")
    before = read_lists(installation)
    host.sh(manual("upgrade.md", "Before each host"))
    host.sh(ADD_SOURCE)
    install_during_a_copy(host, source, target, keeps_engines)
    assert runs_installed_program(host, "palisade")
    installation.assert_whole()
    compare_lists(installation, f"upgrade of {host.name}", before)
    installation.copies.judge(f"upgrade of {host.name}", has_restarted=True)
    assert runs_installed_program(host, "palisade-engines") != keeps_engines


def lead(installation: Installation, leader: DebianHost) -> None:
    def follows(host: DebianHost) -> bool:
        return bool(re.search(f"{leader.name} .*leader", host.says("palisade cluster status")))

    # The command fails if the host leads already.
    leader.attempt(f"cluster transfer --to {leader.name}")
    wait(f"{leader.name} leads", lambda: all(map(follows, installation.hosts)))


def work_with_both_versions(installation: Installation, new: DebianHost, old: DebianHost) -> None:
    for leader, other in ((old, new), (new, old)):
        name = f"{other.name}-{leader.name}"
        lead(installation, leader)
        take_over_plain_server(name, "LATER", other, leader)
        remove_what_is_left_behind(leader, name)
        installation.copy_by_schedule(f"{new.name} new, {old.name} old, {leader.name} leads")


def upgrade_the_site(installation: Installation) -> None:
    """So far it took copies from a newer host. Now it also takes them from an older one."""
    site = installation.site
    before = {point["id"] for point in site.rows("site points")}
    assert before
    site.sh(ADD_SOURCE)
    assert_upgraded(site.sh(UPGRADE))
    assert runs_installed_program(site, "palisade")
    assert runs_installed_program(site, "palisade-engines")
    await_whole([site])
    with installation.copies.paused():
        installation.copies.judge("upgrade of the site", has_restarted=True)
    assert before <= {point["id"] for point in site.rows("site points")}
    run_job(installation.hosts[2], "from-old")
    installation.copy_by_schedule("site new")


def cgroup_of(host: DebianHost, name: str) -> str:
    """A pattern for its name."""
    return f"lxc.payload.palisade-.*-{host.document(f'server show {name}')['id']}"


def cpu_limit(host: DebianHost, name: str) -> int:
    """What the kernel allows a server, in microseconds of each 100 ms."""
    files = rf".*/{cgroup_of(host, name)}/cpu.\(max\|cfs_quota_us\)"
    return int(host.sh(f"find /sys/fs/cgroup -regex '{files}' | xargs cat").split()[0])


def first_process(host: DebianHost, name: str) -> int:
    files = host.says(f"grep -ls '{cgroup_of(host, name)}' /proc/[0-9]*/cgroup")
    return min(map(int, re.findall(r"\d+", files)))


def restart_the_engines(installation: Installation, host: DebianHost, server: str) -> None:
    """The new service must take over a server that the old one has started."""
    before = first_process(host, server)
    host.sh("systemctl restart palisade-engines")
    set_limit = f"palisade server set {server} --cpus 1.5"
    wait("the limit is accepted", lambda: host.says(set_limit) == f"changed {server}\n")
    assert cpu_limit(host, server) == 150_000
    assert first_process(host, server) == before, "the server has been started again"
    installation.copies.judge("restart of the engine service", has_restarted=True)
    installation.copy_by_schedule("all new")


def change_the_guest(installation: Installation) -> None:
    one = installation.hosts[0]
    assert one.sh("palisade server set pbx --cpus 1.5") == "changed pbx\n"
    assert cpu_limit(one, "pbx") == 150_000
    assert f"pbx has {SECOND_ADDRESS} on " in one.sh("palisade server address add pbx --network OTHER")
    phone = installation.lab.switch.attach("other-phone")
    ip("link set other-phone master other")
    phone.ip("address add 10.78.0.200/24 dev eth0")
    wait("a phone registers at the second address", lambda: registers(phone, SECOND_ADDRESS))
    installation.copy_by_schedule("with a limit and a second NIC")


def start_the_copies(installation: Installation) -> None:
    """The site's newest point rests on those of the older version, which also wrote the first backup."""
    one = installation.hosts[0]
    site = installation.site
    with installation.copies.paused():
        backups = one.rows("backup list --dataset cloud --servers pbx")
        for backup in (backups[-1], backups[0]):
            one.palisade(f"backup check {backup['id']}")
        site.palisade("site drill main pbx")
        findings = site.sh("restic --repo /srv/restic check --no-lock --read-data", RESTIC_PASSWORD)
        assert "no errors were found" in findings
    installation.copies.judge("at the end")


@NEEDS
@pytest.mark.minutes(36)
def test_calls_copies_and_lists_outlast_every_mix_of_versions(installation: Installation, last_package: Path):
    installation.begin_with(last_package)
    one, two, three = installation.hosts
    make_choices(one)
    installation.start_guest(ABSENT_GATEWAY)
    add_jobs(installation)
    make_a_history(installation)
    first_lists = read_lists(installation)
    # Later servers would change the counts of a listed network.
    one.palisade("network add LATER 10.81.0.0/24")

    # The guest is then replicated from an old host to a new one.
    upgrade(installation, two, source=three, target=two)
    work_with_both_versions(installation, new=two, old=three)

    # It is then backed up from a new host to an old one.
    upgrade(installation, one, source=one, target=three)
    work_with_both_versions(installation, new=one, old=three)
    upgrade_the_site(installation)

    # The last host keeps its old engine service, as with the tarball if that restart is forgotten.
    upgrade(installation, three, source=three, target=two, keeps_engines=True)
    three.palisade("replication run proc2-proc3-to-proc2")
    installation.copy_by_schedule("old engine service")
    restart_the_engines(installation, three, "proc2-proc3")
    compare_lists(installation, "the whole upgrade", first_lists)

    change_the_guest(installation)
    assert "Setting up palisade-host" in one.sh(manual("install.md", "Install from your own repository"))
    installation.guest.assert_runs_on()
    start_the_copies(installation)
    assert readiness_of(one)["defaults"]["copy_every"] == "off"
    assert one.document("settings show")["block_scope"] == "signalling"
    installation.guest.hang_up()

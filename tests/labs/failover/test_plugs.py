"""Does what a new user would, with every default: three hosts, some customers, then each host's plug in turn.

Before each death `readiness` must say that the host's servers fail over. Then every phone must ring again, and the
administrator must get one alarm. The host comes back, and so do its servers. At the end a host is shut down in order,
which must lose no write.
"""

import re
import signal
import time
from datetime import UTC, datetime

import pytest

from labs.harness import TIMEOUT, Cluster, Host, Lab, mail, wait
from labs.harness.dialler import Dialler, Line
from labs.harness.office import Office
from labs.harness.softphones import Baresip
from labs.harness.systems import add_accounts

TEMPLATE = "asterisk"
RINGS_WITHIN = 120
# Seconds between two default copies.
CYCLE = 300
# Seconds for which further mails are awaited: longer than any alert waits for the one that explains it.
QUIET = 100
# Mails that report no fault, and the notice that a cluster without a dataset gets.
NO_ALARM = re.compile("Resolved|Servers Back After Takeover|Backups Lacking")


def add_customer(cluster: Cluster, number: int) -> Line:
    """A customer with a phone in an office. Returns the line that calls that phone."""
    lab = cluster.lab
    name = f"customer{number}-pbx"
    began = time.monotonic()
    cluster.palisade(f"customer add customer{number} --template {TEMPLATE}")
    cluster.host.standby_of(name)
    copy = next(task for task in cluster.host.read("/vps-tasks")["items"] if task["kind"] == "replicate")
    print(f"{name} would fail over after {time.monotonic() - began:.1f} s; its copy took {copy['duration_ms']} ms")

    address = cluster.host.server(name)["address"]
    cluster.addresses[name] = address
    lab.watch(name, address)
    add_accounts(cluster.host, name, TEMPLATE)
    office = lab.enter_context(Office(f"10.77.0.{240 + number}"))
    phone = lab.enter_context(Baresip(lab.folder / f"phone-{name}", office, address))
    return Line(f"10.77.0.{210 + number}", address, phone.account)


def ring_all(dialler: Dialler, since: float) -> None:
    silent = dialler.silent(dialler.lines, since, RINGS_WITHIN)
    assert not silent, f"{len(silent)} phones do not ring within {RINGS_WITHIN} s"


def await_round(cluster: Cluster) -> None:
    """The accounts and the registrations must reach the other hosts within one cycle, without a command."""
    since = datetime.now(UTC)

    def is_copied(name: str) -> bool:
        return any(datetime.fromisoformat(copy["taken_at"]) > since for copy in cluster.host.copies(name))

    wait("the defaults copy every server again", lambda: all(map(is_copied, cluster.addresses)), CYCLE + TIMEOUT, 2)
    print(f"the defaults have copied every server {(datetime.now(UTC) - since).seconds} s after the phones rang")


def standbys(cluster: Cluster, host: Host) -> dict[str, str | None]:
    """Where each server of a host would go, once every server of the cluster would fail over."""
    cluster.settle()
    wait("every server would fail over", lambda: cluster.host.would_fail_over() == set(cluster.addresses), pause=1)
    return {server: standby for server, (_, standby) in cluster.host.forecast(host).items()}


def await_places(cluster: Cluster, targets: dict[str, str | None]) -> None:
    def places() -> dict[str, str]:
        running = [server for server in cluster.host.servers() if server["state"] == "running"]
        return {server["name"]: server["host"]["name"] for server in running}

    wait(f"the servers are on {targets}", lambda: targets.items() <= places().items(), pause=1)


def pull_plug(cluster: Cluster, dialler: Dialler, mail_server: mail.MailServer, host: Host) -> None:
    probe = cluster.lab.probe
    targets = standbys(cluster, host)
    print(f"mails before the death of {host.name}: {mail_server.new_subjects()}")

    died = time.monotonic()
    with probe.allowing_silence(*targets, seconds=RINGS_WITHIN):
        host.power_off()
        ring_all(dialler, since=died + 1)
        print(f"all phones have rung after {time.monotonic() - died:.1f} s")
    await_places(cluster, targets)

    time.sleep(max(died + QUIET - time.monotonic(), 0))
    alarms = [subject for subject in mail_server.new_subjects() if not NO_ALARM.search(subject)]
    assert len(alarms) == 1
    assert host.name in alarms[0]

    other = cluster.host
    host.power_on()
    with probe.allowing_silence(*targets, seconds=RINGS_WITHIN):
        other.once_ready(f"server failback --all-of {host.name} --now")
        ring_all(dialler, since=time.monotonic())


def shut_down(cluster: Cluster, dialler: Dialler, host: Host) -> None:
    targets = standbys(cluster, host)
    for name in targets:
        host.inside(name, "tee", "/last", stdin="the last write")
    # The hosts of a lab have no systemd, which would say that the machine is stopping.
    systemctl = host.folder / "systemctl"
    systemctl.write_text("#!/bin/sh\necho stopping\n")
    systemctl.chmod(0o755)
    host.run("mount", "--bind", systemctl, "/usr/bin/systemctl")

    began = time.monotonic()
    with cluster.lab.probe.allowing_silence(*targets, seconds=RINGS_WITHIN):
        host.signal("serve", signal.SIGTERM)
        host.power_off()
        await_places(cluster, targets)
        print(f"the servers of {host.name} run {time.monotonic() - began:.1f} s after its shutdown began")
        ring_all(dialler, since=time.monotonic())
    for name in targets:
        assert cluster.host.inside(name, "cat", "/last") == "the last write"


@pytest.mark.minutes(11)
@pytest.mark.needs(templates=[TEMPLATE])
def test_with_every_default_all_phones_ring_again_and_one_mail_arrives(lab: Lab) -> None:
    """A round is one plug. The leader's comes first."""
    cluster = lab.cluster(settings=mail.SETTINGS, pool="8G")
    mail_server = mail.MailServer(lab)
    mail_server.connect(cluster.host)
    lines = [add_customer(cluster, number) for number in range(lab.size(3, 6))]
    dialler = lab.enter_context(Dialler(lines))
    ring_all(dialler, since=time.monotonic())
    await_round(cluster)

    first = cluster.hosts.index(cluster.leader())
    for index in range(first, first + lab.rounds(2, 3)):
        pull_plug(cluster, dialler, mail_server, cluster.hosts[index % 3])
    shut_down(cluster, dialler, cluster.hosts[0])

"""The kinds of steps of a month."""

import re
import signal
from collections.abc import Callable
from typing import NamedTuple

import pytest

from labs.failover.month.company import MANUAL, Company
from labs.failover.month.death import kill_host
from labs.failover.month.script import only_if
from labs.harness import Failure, wait
from labs.harness.exchange import Customer, voicemails_in


def run_jobs(company: Company) -> None:
    only_if(not company.off() and len(company.at_site) < len(company.customers))
    company.run_jobs()


def move(company: Company) -> None:
    customer = company.choose_customer()
    target = company.choose_host(other_than=company.host_of(customer))
    company.interrupt(customer, f"server move {customer.server} --to {target.name}")


def drain(company: Company) -> None:
    """Drains a customer's host, or ends the drain."""
    only_if(not company.off())
    customer = company.choose_customer()
    if company.drained:
        company.undrain()
        return
    company.drained = company.host_of(customer)
    with company.lab.probe.allowing_silence():
        company.do(f"host drain {company.drained.name} --deadline 1s")


def retarget(company: Company) -> None:
    customer = company.choose_customer()
    only_if(customer.name == MANUAL)
    target = company.choose_host(other_than=company.host_of(customer))
    job = customer.name
    option = f"--to {target.name}  # Only a job of one's own has a target to change."
    if job in company.with_own_job:
        company.do(f"replication set {job} {option}")
    else:
        company.do(f"replication add {job} --customer {customer.name} --every 24h --no-measure {option}")
        company.do(f"replication run {job}")
        company.with_own_job.add(job)


def roll_back(company: Company) -> None:
    """Takes a snapshot, or goes back to the one before."""
    only_if(not company.off())
    customer = company.choose_customer()
    server = customer.server
    label = company.snapshots.pop(customer.name, None)
    if not label:
        label = f"s{len(company.script.steps)}"
        company.do(f"server snapshot {server} {label}")
        company.snapshots[customer.name] = label
        return
    had = voicemails_in(company.host, server)
    output = company.interrupt(customer, f"server rollback {server} {label} --yes")
    [kept] = set(re.findall(r"before-rollback-\d+", output))
    [point] = [point["id"] for point in company.host.points(server) if point["keeper"] == kept]
    assert had <= company.voicemails_in_point(f"backup restore {point} --as {server}-old --isolated")
    customer.voicemails -= had - voicemails_in(company.host, server)


def update(company: Company) -> None:
    """A good update, or one whose command fails."""
    only_if(not company.off())
    customer = company.choose_customer()
    is_good = company.script.choose({"good": True, "bad": False})
    with company.lab.probe.allowing_silence(customer.server):
        if is_good:
            company.do(f"server update {customer.server} -- touch /etc/updated")
        else:
            with pytest.raises(Failure, match="was rolled back"):
                company.do(f"server update {customer.server} -- rm /usr/sbin/asterisk /absent")


def copy(company: Company) -> None:
    """Makes a second server from a customer's data, or removes that again."""
    only_if(not company.off() and not company.drained)
    customer = company.choose_customer()
    if company.has_copy:
        company.do("server remove trial --yes")
        company.has_copy = False
        return
    ways = {"clone": f"server clone {customer.server} trial", "restore": f"backup restore {customer.server} --as trial"}
    company.do(company.script.choose(ways))
    company.do("server set trial --exclude-from-backup always")
    company.has_copy = True

    def has_tried() -> bool:
        registrations = company.host.inside("trial", "sh", "-c", "asterisk -rx 'pjsip show registrations' || true")
        # Asterisk shows the second word once its request has had no answer for 32 s.
        return "Unregistered" in registrations or "Rejected" in registrations

    wait("the copy tries to register", has_tried, pause=1)
    assert company.host.alerts("trunks-off"), "no alert says that the copy's trunks are off"


def silence(company: Company) -> None:
    """Stops a server or suspends its customer, or ends that."""
    only_if(company.has_source())
    customer = company.script.choose_by_name(company.customers)
    if customer.name in company.silent:
        only_if(customer.name in company.at_site or company.host_of(customer).machine)
        company.do(company.silent.pop(customer.name))
    else:
        stop(company, customer)


def stop(company: Company, customer: Customer) -> None:
    is_at_site = customer.name in company.at_site
    if is_at_site or company.script.choose({"suspend": True, "stop": False}):
        line = f"customer suspend {customer.name} --reason unpaid --confirm"
        company.silent[customer.name] = f"customer resume {customer.name}"
    else:
        line = f"server stop {customer.server}"
        company.silent[customer.name] = f"server start {customer.server}"
    owner = company.site if is_at_site else company.host
    with company.lab.probe.allowing_silence(customer.server):
        company.do(line)
        wait(f"{customer.server} stops", lambda: owner.server(customer.server)["state"] == "stopped", pause=1)


def restart_palisade(company: Company) -> None:
    only_if(not company.off())
    host = company.script.choose_by_name(company.hosts)
    host.signal("serve", signal.SIGKILL)
    host.start("serve")


def bring_back(company: Company) -> None:
    """One host boots, or two if the source is off."""
    company.script.choose_by_name(company.off()).power_on()
    while not company.has_source():
        company.script.choose_by_name(company.off()).power_on()
    company.settle()


def lose_source(company: Company) -> None:
    only_if(not company.off() and not company.at_site and not company.has_copy and company.running_at_source())
    company.run_jobs()
    with company.lab.probe.allowing_silence():
        for host in company.hosts:
            host.power_off()
    company.site.palisade("site takeover main --all --i-know-the-source-is-off")
    company.at_site = {customer.name for customer in company.running_at_source()}
    company.unwoken |= company.at_site


def fail_back(company: Company) -> None:
    only_if(company.at_site and company.has_source())
    goes_home = company.script.choose({"home": True, "to": False})
    option = "" if goes_home else f"--to {company.choose_host().name}"
    with company.lab.probe.allowing_silence():
        company.do(f"site failback offsite --all {option}")
    company.unwoken |= company.at_site
    company.at_site.clear()
    site = company.site
    wait("the site removes its servers", lambda: not site.servers() and not site.open_tasks(), pause=1)


class Kind(NamedTuple):
    take: Callable[[Company], None]
    # How often a month draws it, compared with the others.
    weight: int


KINDS = {
    "run-jobs": Kind(run_jobs, weight=2),
    "move": Kind(move, weight=2),
    "drain": Kind(drain, weight=2),
    "retarget": Kind(retarget, weight=1),
    "roll-back": Kind(roll_back, weight=4),
    "copy": Kind(copy, weight=2),
    "silence": Kind(silence, weight=3),
    "update": Kind(update, weight=2),
    "restart-palisade": Kind(restart_palisade, weight=1),
    "kill-host": Kind(kill_host, weight=4),
    "bring-back": Kind(bring_back, weight=6),
    "lose-source": Kind(lose_source, weight=2),
    "fail-back": Kind(fail_back, weight=5),
}

"""The kinds of steps of a month. Each returns whether it had something to do."""

import re
import signal
from collections.abc import Callable
from typing import NamedTuple

import pytest

from labs.failover.month.company import MANUAL, Company
from labs.failover.month.death import kill_host
from labs.harness import Failure, wait
from labs.harness.exchange import Customer, voicemails_in


def run_jobs(company: Company) -> bool:
    if company.off() or len(company.at_site) == len(company.customers):
        return False
    company.run_jobs()
    return True


def move(company: Company) -> bool:
    customer = company.choose_customer()
    if not customer:
        return False
    target = company.choose_host(other_than=company.host_of(customer))
    if not target:
        return False
    company.interrupt(customer, f"server move {customer.server} --to {target.name}")
    return True


def drain(company: Company) -> bool:
    """Drains a customer's host, or ends the drain."""
    customer = None if company.off() else company.choose_customer()
    if not customer:
        return False
    if company.drained:
        company.undrain()
        return True
    company.drained = company.host_of(customer)
    with company.lab.probe.allowing_silence():
        company.do(f"host drain {company.drained.name} --deadline 1s")
    return True


def retarget(company: Company) -> bool:
    customer = company.choose_customer()
    if not customer or customer.name != MANUAL:
        return False
    target = company.choose_host(other_than=company.host_of(customer))
    if not target:
        return False
    job = customer.name
    option = f"--to {target.name}  # Only a job of one's own has a target to change."
    if job in company.with_own_job:
        company.do(f"replication set {job} {option}")
    else:
        company.do(f"replication add {job} --customer {customer.name} --every 24h --no-measure {option}")
        company.do(f"replication run {job}")
        company.with_own_job.add(job)
    return True


def roll_back(company: Company) -> bool:
    """Takes a snapshot, or goes back to the one before."""
    customer = None if company.off() else company.choose_customer()
    if not customer:
        return False
    server = customer.server
    label = company.snapshots.pop(customer.name, None)
    if not label:
        label = f"s{len(company.script.steps)}"
        company.do(f"server snapshot {server} {label}")
        company.snapshots[customer.name] = label
        return True
    had = voicemails_in(company.host, server)
    output = company.interrupt(customer, f"server rollback {server} {label} --yes")
    [kept] = set(re.findall(r"before-rollback-\d+", output))
    [point] = [point["id"] for point in company.points_of(customer) if point["keeper"] == kept]
    assert had <= company.voicemails_in_point(f"backup restore {point} --as {server}-old --isolated")
    customer.voicemails -= had - voicemails_in(company.host, server)
    return True


def update(company: Company) -> bool:
    """A good update, or one whose command fails."""
    customer = None if company.off() else company.choose_customer()
    if not customer:
        return False
    is_good = company.script.choose({"good": True, "bad": False})
    with company.lab.probe.allowing_silence(customer.server):
        if is_good:
            company.do(f"server update {customer.server} -- touch /etc/updated")
        else:
            with pytest.raises(Failure, match="was rolled back"):
                company.do(f"server update {customer.server} -- rm /usr/sbin/asterisk /absent")
    return True


def copy(company: Company) -> bool:
    """Makes a second server from a customer's data, or removes that again."""
    customer = None if company.off() or company.drained else company.choose_customer()
    if not customer:
        return False
    if company.has_copy:
        company.do("server remove trial --yes")
        company.has_copy = False
        return True
    ways = {"clone": f"server clone {customer.server} trial", "restore": f"backup restore {customer.server} --as trial"}
    company.do(company.script.choose(ways))
    company.do("server set trial --exclude-from-backup always")
    company.has_copy = True

    def has_tried() -> bool:
        registrations = company.host.inside("trial", "sh", "-c", "asterisk -rx 'pjsip show registrations' || true")
        # Asterisk shows the second word once its request has had no answer for 32 s.
        return "Unregistered" in registrations or "Rejected" in registrations

    wait("the copy tries to register", has_tried, pause=1)
    assert company.alerts("trunks-off"), "no alert says that the copy's trunks are off"
    return True


def silence(company: Company) -> bool:
    """Stops a server or suspends its customer, or ends that."""
    if not company.has_source():
        return False
    customer = company.script.choose_by_name(company.customers)
    if customer.name not in company.silent:
        stop(company, customer)
        return True
    if customer.name not in company.at_site and not company.host_of(customer).machine:
        return False
    company.do(company.silent.pop(customer.name))
    return True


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


def restart_palisade(company: Company) -> bool:
    if company.off():
        return False
    host = company.script.choose_by_name(company.hosts)
    host.signal("serve", signal.SIGKILL)
    host.start("serve")
    return True


def bring_back(company: Company) -> bool:
    """One host boots, or two if the source is off."""
    if not company.off():
        return False
    company.script.choose_by_name(company.off()).power_on()
    while not company.has_source():
        company.script.choose_by_name(company.off()).power_on()
    company.settle()
    return True


def lose_source(company: Company) -> bool:
    if company.off() or company.at_site or company.has_copy or not company.choose_customer():
        return False
    company.run_jobs()
    with company.lab.probe.allowing_silence():
        for host in company.hosts:
            host.power_off()
    company.site.palisade("site takeover main --all --i-know-the-source-is-off")
    company.at_site = {customer.name for customer in company.running_at_source()}
    company.unwoken |= company.at_site
    return True


def fail_back(company: Company) -> bool:
    if not company.at_site or not company.has_source():
        return False
    target = company.choose_host() if company.script.choose({"home": False, "to": True}) else None
    option = f"--to {target.name}" if target else ""
    with company.lab.probe.allowing_silence():
        company.do(f"site failback offsite --all {option}")
    company.unwoken |= company.at_site
    company.at_site.clear()
    site = company.site
    wait("the site removes its servers", lambda: not site.servers() and not site.open_tasks(), pause=1)
    return True


class Kind(NamedTuple):
    take: Callable[[Company], bool]
    # How often it is drawn.
    weight: int


KINDS = {
    "run-jobs": Kind(run_jobs, 2),
    "move": Kind(move, 2),
    "drain": Kind(drain, 2),
    "retarget": Kind(retarget, 1),
    "roll-back": Kind(roll_back, 4),
    "copy": Kind(copy, 2),
    "silence": Kind(silence, 3),
    "update": Kind(update, 2),
    "restart-palisade": Kind(restart_palisade, 1),
    "kill-host": Kind(kill_host, 4),
    "bring-back": Kind(bring_back, 6),
    "lose-source": Kind(lose_source, 2),
    "fail-back": Kind(fail_back, 5),
}

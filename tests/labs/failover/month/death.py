"""The step in which a host dies, and a person does what the alert says. What `readiness` has said must come true."""

import time

from labs.failover.month.company import MANUAL, Company
from labs.failover.month.script import only_if
from labs.harness import Host, wait
from labs.harness.exchange import Customer
from labs.harness.host import Fate


def kill_host(company: Company) -> None:
    only_if(not company.off())
    dead = company.host_of(company.choose_customer())
    # The backups are on h3. Without them, a server needs the copy that may be on its way.
    can_restore = dead.name != "h3" and not company.drained and not company.has_copy
    residents = [resident for resident in company.running_at_source() if company.host_of(resident) is dead]
    if not can_restore:
        company.settle()
    for resident in residents:
        if resident.name != MANUAL:
            await_protection(company.host, resident.server)
    shared = [resident.server for resident in residents if company.is_shared(resident)]
    newest = str(time.time())
    for server in shared:
        company.host.inside(server, "dd", "of=/newest", stdin=newest)
        # Asterisk does not sync a voicemail.
        company.host.inside(server, "sync", "--file-system", "/")

    survivor = next(host for host in company.hosts if host is not dead)
    forecasts = [survivor.forecast(dead)]
    with company.lab.probe.allowing_silence(*(resident.server for resident in residents)):
        dead.power_off()
        # A copy may have ended between the query and the host's death.
        forecasts.append(survivor.forecast(dead))
        company.settle()

    for resident in residents:
        server = resident.server
        needs_person = resident.name == MANUAL or is_held(company, resident, dead)
        assert fate_of(company, resident, dead) in [fates.get(server) for fates in forecasts]
        if resident.name == MANUAL and can_restore and server not in shared:
            print(f"{server} is restored")
            company.do(f"server remove {server} --yes")
            company.do(f"backup restore {server}")
            company.snapshots.pop(resident.name, None)
        elif needs_person:
            print(f"{server} is taken over")
            company.do(f"server takeover {server} --force --i-know-the-source-is-off")
    for server in shared:
        company.settle()
        assert company.host.inside(server, "cat", "/newest") == newest, f"{server} has lost a write to a shared pool"


def await_protection(host: Host, server: str) -> None:
    """Whatever the steps before have done, the defaults must make the server ready for a failover again."""

    def is_protected() -> bool:
        held = [gap for gap in host.read("/readiness")["gaps"] if gap["kind"] == "held"]
        return server in host.would_fail_over() or any(server in gap["servers"] for gap in held)

    wait(f"the defaults protect {server}", is_protected, pause=1)


def fate_of(company: Company, customer: Customer, dead: Host) -> Fate:
    host = company.host_of(customer)
    if host is not dead:
        return "fails_over", host.name
    has_copy = company.is_shared(customer) or company.host.holders_of_copies(customer.server) - {dead.name}
    return "needs_person" if has_copy else "no_copy", None


def is_held(company: Company, customer: Customer, dead: Host) -> bool:
    """Waits for a failover. It may wait for a person only if it would be the third of an hour, as an alert must say."""

    def is_reported() -> bool:
        failover = company.host.server(customer.server)["failover"] or {}
        return failover.get("reason") == "repeated" and bool(company.host.alerts("failover-held"))

    wait(f"{customer.server} fails over", lambda: company.host_of(customer) is not dead or is_reported(), pause=1)
    return company.host_of(customer) is dead

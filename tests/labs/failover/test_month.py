"""A month of operations on three hosts and a site, with calls between the steps.

After each step a call from the carrier must ring the right customer's phones, on UDP, TCP and TLS, and leave a
voicemail. A server that is stopped or suspended must take none. A watcher on the wire checks that each address has
one holder. At the end every voicemail must be in its server, or in data that an alert names as left behind.
Each silence of a server must have one record in `outages`, and each move a person or a fault in `history`.

With `ceph` the servers begin in a shared pool, where a host's death may lose no write.

A failure leaves its steps in steps.log. PALISADE_STEPS replaces those of the drawn month:

    PALISADE_STEPS="$(cat steps.log)" scripts/lab.sh -k 'drawn_month and local'
"""

import os
import time

import pytest

from labs.failover.month.company import MANUAL, Company
from labs.failover.month.script import NothingToDo
from labs.failover.month.steps import KINDS
from labs.harness import Lab, SetupError

EACH_KIND = """
    roll-back:acme copy:acme:clone copy:acme run-jobs
    kill-host:bolt bring-back roll-back:acme kill-host:acme bring-back
    update:acme:good update:bolt:bad retarget:bolt move:acme retarget:bolt
    drain:acme restart-palisade drain:acme silence:bolt:suspend silence:bolt
    lose-source bring-back fail-back:home
"""


def follow(company: Company, steps: str) -> None:
    """Takes these steps, and checks all after each."""
    script = company.script
    for step in steps.split():
        kind = script.begin(step)
        if kind not in KINDS:
            raise SetupError(f"'{step}' is no step; choose among {', '.join(KINDS)}")
        KINDS[kind].take(company)
        print(f"{len(script.steps):3} {time.strftime('%T', time.gmtime())} {script.steps[-1]}", flush=True)
        company.check()


def close(company: Company) -> None:
    """Brings all hosts and servers back, and checks the month as a whole."""
    while company.off():
        follow(company, "bring-back")
    if company.at_site:
        follow(company, "fail-back")
    for name in list(company.silent):
        company.do(company.silent.pop(name))
    company.check()
    company.check_records()
    company.find_every_voicemail()


@pytest.fixture(params=["local", "ceph"])
def company(lab: Lab, request: pytest.FixtureRequest) -> Company:
    company = Company(lab, ["acme", MANUAL], is_shared=request.param == "ceph")
    company.follow_stream()
    return company


@pytest.mark.minutes(3)
def test_the_phones_ring_after_a_copy_and_a_failover(lab: Lab) -> None:
    company = Company(lab, ["acme"])
    follow(company, "copy kill-host bring-back")
    close(company)


@pytest.mark.minutes(25)
@pytest.mark.needs(tools=["client"])
def test_the_phones_ring_after_each_kind_of_step(company: Company) -> None:
    follow(company, EACH_KIND)
    close(company)


@pytest.mark.soak
@pytest.mark.minutes(40)
@pytest.mark.needs(tools=["client"])
def test_the_phones_ring_all_through_a_drawn_month(lab: Lab, company: Company) -> None:
    """A round is one step."""
    if "PALISADE_STEPS" in os.environ:
        follow(company, os.environ["PALISADE_STEPS"])
    else:
        urn = [name for name, kind in KINDS.items() for _ in range(kind.weight)]
        while len(company.script.steps) < lab.rounds(40, 40):
            try:
                follow(company, lab.random.choice(urn))
            except NothingToDo:
                company.script.take_back()
    close(company)

"""Seeded searches for holes in the protection, and for honest offices that it cuts off.

The judges do not depend on Palisade: guesses.py, forgeries.py and offices.py describe them. `--rounds` is the number
of cases, and `-s` shows the figures. A failed case prints the command that repeats it.

    PALISADE_CASE=17                    only this case of the seed
    PALISADE_FORM='port=53 count=2'     this form instead of drawn ones; `;` separates several
    PALISADE_AROUND=1                   also each form that differs from PALISADE_FORM in one choice
"""

import pytest

from labs.harness import Lab
from labs.protection.forgeries import Forgeries
from labs.protection.guesses import Guesses
from labs.protection.offices import Offices

BRIEF = pytest.param(True, id="brief", marks=[pytest.mark.minutes(1), pytest.mark.ci])
LONG = pytest.param(False, id="long", marks=pytest.mark.minutes(5))
BRIEF_CASES = 16

pytestmark = [
    pytest.mark.parametrize("server", ["asterisk", "kamailio"]),
    pytest.mark.parametrize("is_brief", [BRIEF, LONG]),
]


def test_no_form_of_guessing_exceeds_its_budget(lab: Lab, request: pytest.FixtureRequest, server: str, is_brief: bool):
    cases = BRIEF_CASES if is_brief else lab.rounds(200, 2000)
    Guesses(lab, server, cases, is_brief).judge(request.node.nodeid)


def test_no_forgery_blocks_a_phone(lab: Lab, request: pytest.FixtureRequest, server: str, is_brief: bool):
    cases = BRIEF_CASES if is_brief else lab.rounds(200, 2000)
    Forgeries(lab, server, cases, is_brief).judge(request.node.nodeid)


def test_no_working_phone_of_an_office_is_cut_off(
    lab: Lab, request: pytest.FixtureRequest, server: str, is_brief: bool
):
    cases = BRIEF_CASES if is_brief else lab.rounds(100, 1000)
    Offices(lab, server, cases, is_brief).judge(request.node.nodeid)

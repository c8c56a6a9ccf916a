"""The reference guest on three hosts with OpenZFS: copied, moved and restored, and in a VLAN beside a bad neighbour.

PALISADE_ONLY='WORD…' runs other tests of tests/it.
"""

import pytest

from labs.harness import Lab
from labs.harness.paths import REFERENCE_GUEST
from labs.systems.debian13 import Debian13
from labs.systems.rust_tests import path_of, run_tests

TESTS = ["::a_telephone_system_is_copied", "telephone::neighbour::"]
ENVIRONMENT = (
    "PALISADE_STORE=zfs PALISADE_BINARY=/opt/palisade PALISADE_GUEST=/srv/guest PALISADE_PATIENCE=10 PALISADE_VLAN=20"
)


@pytest.mark.soak
@pytest.mark.minutes(45)
@pytest.mark.usefixtures("debian13_is_built")
def test_a_telephone_system_lives_on_openzfs(lab: Lab, subtests: pytest.Subtests):
    files = {"/opt/palisade": lab.program, "/opt/hosts": path_of("hosts"), "/srv/guest": REFERENCE_GUEST}
    # Three hosts and a working telephone system fill one emulated processor.
    machine = Debian13(lab, processors=2)
    machine.send(files)
    run_tests(machine, subtests, "/opt/hosts", TESTS, ENVIRONMENT)

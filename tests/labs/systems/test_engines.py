"""The tests of src/engines on Debian 13, where they find OpenZFS, the kernel's RBD, 802.1Q and AppArmor.

PALISADE_ONLY='zfs rbd' runs only the tests with one of these words in their names.
"""

import pytest

from labs.harness import PROJECT, Lab
from labs.systems.debian13 import Debian13
from labs.systems.rust_tests import path_of, run_tests

# The test programs find these by the paths with which they were built.
NEEDED = ["target/debug/engines-under-test", "src/engines/Cargo.toml", "scripts/with-zfs.sh", "tests/ceph/start.sh"]


@pytest.mark.soak
@pytest.mark.minutes(60)
@pytest.mark.usefixtures("debian13_is_built")
@pytest.mark.parametrize("program", ["stores", "conformance"])
def test_the_tests_of_the_engines_pass(lab: Lab, subtests: pytest.Subtests, program: str):
    path = path_of(program)
    machine = Debian13(lab)
    files = [path, *(PROJECT / name for name in NEEDED)]
    machine.send({str(file): file for file in files})
    run_tests(machine, subtests, str(path))

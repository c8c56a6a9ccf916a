"""Runs the project's test programs in the machine. `make test-programs` builds them."""

import os
import time
from collections.abc import Iterable
from pathlib import Path

import pytest

from labs.harness import PROJECT, SetupError, run
from labs.systems.debian import PATIENCE, Debian

# Tests with these words in their names are left to other suites.
ELSEWHERE = (
    # These say nothing about this system: they run QEMU or restic, download, or judge the speed of a link.
    "machines::",
    "a_machine_",
    "disks::",
    "virtualization::",
    "qemu",
    "qcow2",
    "bitmaps::",
    "cloud_images::",
    "migration::",
    "restic::",
    "templates::",
    "rates::",
    # Each of these would start a Ceph, which takes minutes here. The module `rbd` itself tests the kernel's RBD.
    "::rbd::",
)
# The kernel's zpools outlive the namespaces of a test, and their files must be visible outside them.
ALONE_WITH_ZFS = """
trap 'for zpool in $(zpool list -Ho name); do zpool destroy -f "$zpool"; done; umount --lazy /mnt' EXIT
mount -t tmpfs -o mode=755 test /mnt
export PALISADE_OPENZFS=1
"""


def path_of(program: str) -> Path:
    return Path(run(PROJECT / "scripts/nextest.sh", "path", program).strip())


def chosen_tests(machine: Debian, program: str, usual_words: Iterable[str]) -> list[str]:
    words = os.environ.get("PALISADE_ONLY", "").split() or list(usual_words)
    lines = machine.sh(f"{program} --list").splitlines()
    listed = [line.removesuffix(": test") for line in lines if line.endswith(": test")]
    wanted = [name for name in listed if not words or any(word in name for word in words)]
    chosen = [name for name in wanted if not any(word in name for word in ELSEWHERE)]
    if not chosen:
        raise SetupError(f"no test of {program} has one of the words {words}")
    return chosen


def run_tests(
    machine: Debian, subtests: pytest.Subtests, program: str, words: Iterable[str] = (), environment: str = ""
) -> None:
    """Runs the tests whose names have one of the words, or all, one at a time. PALISADE_ONLY replaces the words."""
    for name in chosen_tests(machine, program, words):
        machine.assert_running()
        with subtests.test(name):
            began = time.monotonic()
            command = f"{environment} timeout {PATIENCE - 60} {program} --exact {name} --include-ignored --nocapture"
            code, output = machine.attempt(ALONE_WITH_ZFS + command)
            print(f"{time.monotonic() - began:.0f} s  {name}\n{output}")
            assert code == 0, f"{name} has failed"
            assert "ok. 1 passed" in output, f"{name} was not found"
            assert "NOT RUN" not in output, f"{name} could not run"

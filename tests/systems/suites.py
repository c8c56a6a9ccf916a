"""Runs the project's own test programs in the machine."""

import json
import time
from pathlib import Path

from debian13 import attempt, send, sh
from machine import SOURCE, TIMEOUT, Failure, run

# Tests with these words say nothing about this system: they run QEMU or restic, download, or judge the speed of a link.
ELSEWHERE = ("machines::", "a_machine_", "disks::", "virtualization::", "qemu", "qcow2", "bitmaps::", "cloud_images::", "migration::",
             "restic::", "templates::", "rates::")
# Each of these would start a Ceph, which takes minutes here. The module `rbd` itself tests the kernel's RBD.
ELSEWHERE += ("::rbd::",)
# The kernel's zpools outlive the namespaces of a test, and their files must be visible outside them.
ALONE = """
trap 'for zpool in $(zpool list -Ho name); do zpool destroy -f "$zpool"; done; umount --lazy /mnt' EXIT
mount -t tmpfs -o mode=755 test /mnt
export PALISADE_OPENZFS=1
"""


def build(test: str) -> dict[str, Path]:
    """A test program and the programs that cargo builds for it, by their names."""
    arguments = ["--locked", "--workspace", "--no-run", "--message-format=json-render-diagnostics", "--test", test]
    messages = map(json.loads, run(SOURCE / "scripts/cargo.sh", "test", *arguments).splitlines())
    return {message["target"]["name"]: Path(message["executable"]) for message in messages if message.get("executable")}


def engines(suite: str, only: list[str]) -> None:
    """The tests `stores` or `conformance`. They find their files by the paths that they were built with."""
    programs = build(suite)
    files = [programs[suite], programs["engines-under-test"], SOURCE / "src/engines/Cargo.toml"]
    files += [SOURCE / "scripts/with-zfs.sh", SOURCE / "tests/ceph/start.sh"]
    send({str(file): file for file in files})
    run_tests(str(programs[suite]), only, "")


def telephone(program: Path, guest: Path, tests: Path | None, only: list[str]) -> None:
    """The reference guest on three hosts with OpenZFS: copied, moved and restored, and in a VLAN beside a bad neighbour."""
    send({"/opt/palisade": program, "/opt/hosts": tests or build("hosts")["hosts"], "/srv/guest": guest})
    settings = "PALISADE_STORE=zfs PALISADE_BINARY=/opt/palisade PALISADE_GUEST=/srv/guest PALISADE_PATIENCE=10"
    run_tests("/opt/hosts", only or ["::a_telephone_system_is_copied", "telephone::neighbour::"], settings + " PALISADE_VLAN=20")


def run_tests(program: str, only: list[str], settings: str) -> None:
    """One test at a time, since each must be alone with ZFS."""
    if sh("zpool list -Ho name"):
        raise Failure("the tests destroy all zpools, and this machine has some; run this step before `guest`")
    listed = [line.removesuffix(": test") for line in sh(f"{program} --list").splitlines() if line.endswith(": test")]
    wanted = [name for name in listed if not only or any(word in name for word in only)]
    chosen = [name for name in wanted if not any(word in name for word in ELSEWHERE)]
    failed = []
    for name in chosen:
        start = time.monotonic()
        command = f"{settings} timeout {TIMEOUT - 60} {program} --exact {name} --include-ignored --nocapture"
        code, output = attempt(ALONE + command)
        has_passed = code == 0 and "ok. 1 passed" in output and "NOT RUN" not in output
        print(f"{'ok' if has_passed else 'FAILED':6} {time.monotonic() - start:4.0f} s  {name}", flush=True)
        if has_passed:
            print("".join(line for line in output.splitlines(keepends=True) if " are lost" in line or " have failed" in line), end="", flush=True)
        else:
            print(output, flush=True)
            failed.append(name)
    print(f"{len(chosen) - len(failed)} passed, {len(failed)} failed, {len(wanted) - len(chosen)} left to other targets")
    if failed or not chosen:
        raise Failure(f"failed: {' '.join(failed)}" if failed else f"no test has one of the words {only}")

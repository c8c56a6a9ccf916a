"""The one machine of `run.py`: Debian 13 with OpenZFS, emulated and without a network."""

import shutil
import tarfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from machine import BUILT, SOURCE, Machine, disk, pack_root, run

WORK = SOURCE / "target/test-systems"
# The disks by their serial numbers, with their sizes in GiB. `parcel` holds an archive of the files that are sent.
DISKS = {"root": 24, "parcel": 4, "tank": 4}
MACHINE = Machine("debian13", WORK)
attempt = MACHINE.attempt
sh = MACHINE.sh
wait_for = MACHINE.wait_for


@contextmanager
def booted(processors: int) -> Iterator[None]:
    """A new machine. Its console stays in WORK."""
    shutil.rmtree(WORK, ignore_errors=True)
    WORK.mkdir(parents=True)
    run("cp", "--archive", "--reflink=auto", BUILT / "root", WORK / "root")
    run("cp", "--archive", BUILT / "kernel/lib/modules", WORK / "root/usr/lib")
    pack_root(WORK / "root", WORK / "root.img", DISKS["root"])
    qemu = ["qemu-system-x86_64", "-accel", "tcg", "-nic", "none", "-smp", str(processors), "-m", "6G"]
    for name, size in DISKS.items():
        run("truncate", "--size", f"{size}G", WORK / f"{name}.img")
        qemu += ["-drive", f"if=none,id={name},file={name}.img,format=raw,cache=unsafe,discard=unmap"]
    for name in ("parcel", "tank"):
        qemu += ["-device", f"virtio-blk-pci,drive={name},serial={name}"]
    try:
        with MACHINE.started(qemu, BUILT / "kernel/vmlinuz"):
            MACHINE.wait_for_boot()
            yield
    finally:
        for name in DISKS:
            (WORK / f"{name}.img").unlink()


def send(files: Mapping[str, Path]) -> None:
    """Copies files and folders to these paths in the machine, and programs without their symbols."""
    with (WORK / "parcel.img").open("r+b") as parcel, tarfile.open(fileobj=parcel, mode="w", dereference=True) as archive:
        for path, file in files.items():
            archive.add(stripped(file), path)
    sh(f"blockdev --flushbufs {disk('parcel')}; tar --extract --no-same-owner --file {disk('parcel')} --directory /")


def stripped(file: Path) -> Path:
    if file.is_file():
        with file.open("rb") as opened:
            if opened.read(4) == b"\x7fELF":
                run("strip", "-o", WORK / "stripped", file)
                return WORK / "stripped"
    return file

"""Debian 13 with cgroup v2, AppArmor, LXC 6 and OpenZFS. It has no network, so files reach it over a disk."""

import tarfile
from collections.abc import Mapping
from pathlib import Path

from labs.harness import Lab, run
from labs.systems.debian import BUILT, Debian, pack_root

# Holds an archive of the files that are sent.
PARCEL = "/dev/disk/by-id/virtio-parcel"
# An empty disk for a zpool.
TANK = "/dev/disk/by-id/virtio-tank"
# Prints the versions, and fails unless the machine is what the labs stand for.
CHECK = """
[ "$(stat -fc %T /sys/fs/cgroup)" = cgroup2fs ]
grep -q lxc /sys/kernel/security/apparmor/profiles
modprobe zfs
echo "Linux $(uname -r), OpenZFS $(cat /sys/module/zfs/version), LXC $(lxc-start --version), $(btrfs --version | sed 1q)"
"""


def drive(name: str) -> list[str]:
    return ["-drive", f"if=none,id={name},file={name}.img,format=raw,cache=unsafe,discard=unmap"]


class Debian13(Debian):
    def __init__(self, lab: Lab, processors: int = 1) -> None:
        """With two processors, QEMU 7.2 can crash a kernel that patches its own code."""
        super().__init__(lab, "debian13")
        root = self.folder / "root"
        run("cp", "--archive", "--reflink=auto", BUILT / "root", root)
        run("cp", "--archive", BUILT / "kernel/lib/modules", root / "usr/lib")
        pack_root(root, self.folder / "root.img", gibibytes=24)
        options = ["-smp", str(processors), "-m", "6G", *drive("root")]
        for name in ("parcel", "tank"):
            run("truncate", "--size", "4G", self.folder / f"{name}.img")
            options += [*drive(name), "-device", f"virtio-blk-pci,drive={name},serial={name}"]
        self.start(BUILT / "kernel/vmlinuz", options)
        self.await_boot()
        print(self.sh(CHECK))

    def send(self, files: Mapping[str, Path]) -> None:
        """Copies files and folders to these paths in the machine, and programs without their symbols."""
        with (
            (self.folder / "parcel.img").open("r+b") as parcel,
            tarfile.open(fileobj=parcel, mode="w", dereference=True) as archive,
        ):
            for path, file in files.items():
                archive.add(self.stripped(file), path)
        self.sh(f"blockdev --flushbufs {PARCEL}; tar --extract --no-same-owner --file {PARCEL} --directory /")

    def stripped(self, file: Path) -> Path:
        if file.is_dir():
            return file
        with file.open("rb") as opened:
            if opened.read(4) != b"\x7fELF":
                return file
        run("strip", "-o", self.folder / "stripped", file)
        return self.folder / "stripped"

"""Runs a command under Debian's kernel, in an emulated machine that has this machine's files and no network.

The machine's writes stay in its memory, except those to one shared folder. Its subfolder `scratch` is a disk that ends with it.
"""

import os
import re
import shlex
import shutil
import subprocess
from pathlib import Path

from labs.harness.errors import SetupError
from labs.harness.processes import run

# The kernel for clouds has no 9p.
PACKAGE = "linux-image-amd64"
BOOT_MODULES = ("virtio_pci", "9pnet_virtio", "9p", "overlay", "virtio_blk", "crc32c_generic", "ext4", "loop")
INIT = """#!/bin/busybox sh
/bin/busybox --install -s /bin
for module in /modules/*; do insmod $module; done
mount -t 9p -o trans=virtio,msize=512000,ro,cache=loose root /lower
mount -t tmpfs -o size=90% changes /changes
mkdir /changes/upper /changes/work
mount -t overlay -o lowerdir=/lower,upperdir=/changes/upper,workdir=/changes/work root /new
mount -t 9p -o trans=virtio,msize=512000 shared /new{shared}
mount -t devtmpfs dev /new/dev
mount -t ext4 /new/dev/vda /new{shared}/scratch
mount -t proc proc /new/proc
mount -t sysfs sys /new/sys
mount -t cgroup2 cgroup /new/sys/fs/cgroup
mkdir -p /new/dev/pts /new/dev/shm /new/usr/lib/modules
ln -s /proc/self/fd /new/dev/fd
ln -s /proc/self/fd/0 /new/dev/stdin
mount -t devpts pts /new/dev/pts
mount -t tmpfs run /new/run
mount --bind /new{modules} /new/usr/lib/modules
ln -s /bin/busybox /new/run/modprobe
echo /run/modprobe > /new/proc/sys/kernel/modprobe
exec switch_root /new /bin/sh -c {script}
"""


def fetch_kernel(folder: Path) -> Path:
    """The folder of its modules. apt-get downloads it once."""
    if not list(folder.glob("lib/modules/*/modules.dep")):
        found = re.search(r"Depends: (linux-image-\d\S+)", run("apt-cache", "depends", PACKAGE))
        if not found:
            raise SetupError(f"apt does not know {PACKAGE}; this test needs Debian")
        folder.mkdir(parents=True, exist_ok=True)
        run("env", "--chdir", folder, "apt-get", "download", found[1])
        (archive,) = folder.glob("*.deb")
        run("dpkg", "--extract", archive, folder)
        archive.unlink()
        if not (folder / "lib").exists():
            (folder / "lib").symlink_to("usr/lib")
        run("busybox", "depmod", "-b", folder, found[1].removeprefix("linux-image-"))
    return next(folder.glob("lib/modules/*"))


def pack_initramfs(modules: Path, shared: Path, script: str) -> Path:
    root = shared / "initramfs"
    packed = shared / "initramfs.cpio"
    for name in ("bin", "modules", "lower", "changes", "new"):
        (root / name).mkdir(parents=True, exist_ok=True)
    shutil.copy("/bin/busybox", root / "bin")
    # A line has a module, and then all that it needs, the most basic one last.
    lines = (line.replace(":", "").split() for line in (modules / "modules.dep").read_text().splitlines())
    needed = [
        module for line in lines if Path(line[0]).name.partition(".")[0] in BOOT_MODULES for module in reversed(line)
    ]
    for number, module in enumerate(dict.fromkeys(needed)):
        shutil.copy(modules / module, root / f"modules/{number:02}-{Path(module).name}")
    (root / "init").write_text(
        INIT.format(
            shared=shlex.quote(str(shared)), modules=shlex.quote(str(modules.parent)), script=shlex.quote(script)
        )
    )
    (root / "init").chmod(0o755)
    run("env", "--chdir", root, "sh", "-c", 'find . | cpio --quiet -o -H newc > "$0"', packed)
    shutil.rmtree(root)
    return packed


def run_under_debian(command: list[str], kernel: Path, shared: Path) -> int:
    """Prints the command's output, and returns its exit code. `kernel` is the folder that keeps the download."""
    (shared / "scratch").mkdir(parents=True, exist_ok=True)
    disk = shared / "scratch.ext4"
    run("mkfs.ext4", "-q", "-F", disk, "8G")
    modules = fetch_kernel(kernel).resolve()
    code = shared / "exit-code"
    code.unlink(missing_ok=True)
    script = f"""export PATH=/usr/sbin:/usr/bin HOME=/root
        cd {shlex.quote(os.getcwd())}
        {shlex.join(command)} </dev/null
        echo $? > {shlex.quote(str(code))}
        busybox poweroff -f"""
    packed = pack_initramfs(modules, shared, script)
    # With `-icount` its clock follows its instructions, so a busy machine only slows it down.
    subprocess.run(
        [
            "setpriv",
            "--pdeathsig=KILL",
            "qemu-system-x86_64",
            "-accel",
            "tcg,tb-size=1024",
            "-icount",
            "0",
            "-cpu",
            "qemu64",
            "-m",
            "4096",
            "-no-reboot",
            "-nodefaults",
            "-display",
            "none",
            "-serial",
            "stdio",
            "-nic",
            "none",
            "-kernel",
            str(kernel / f"boot/vmlinuz-{modules.name}"),
            "-initrd",
            str(packed),
            "-append",
            "console=ttyS0 quiet loglevel=1 panic=-1 mitigations=off apparmor=0",
            "-drive",
            f"file={disk},format=raw,if=virtio,cache=unsafe",
            "-virtfs",
            "local,path=/,mount_tag=root,security_model=passthrough,readonly=on,multidevs=remap",
            "-virtfs",
            f"local,path={shared},mount_tag=shared,security_model=passthrough",
        ],
        stdin=subprocess.DEVNULL,
        check=False,
    )
    packed.unlink()
    disk.unlink()
    if not code.exists():
        raise SetupError("the emulated machine has ended before its command")
    return int(code.read_text())

"""Runs tests under Debian's kernel, in an emulated machine that has this machine's files and no network.

The machine's writes stay in its memory, except those to one shared folder. That folder's `scratch` is a disk that ends
with the machine.
"""

import re
import shlex
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from labs.harness.errors import Failure, SetupError
from labs.harness.paths import EVIDENCE, PROJECT, TOOLS
from labs.harness.processes import run

# What a test that uses this module needs.
PACKAGES = ["qemu-system-x86", "busybox-static", "cpio"]
KERNEL = TOOLS / "debian-kernel"
# The kernel for clouds has no 9p.
KERNEL_PACKAGE = "linux-image-amd64"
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
# With `-icount` the machine's clock follows its instructions, so a busy machine only slows it down.
QEMU = (
    "qemu-system-x86_64 -accel tcg,tb-size=1024 -icount 0 -cpu qemu64 -m 4096 "
    "-no-reboot -nodefaults -display none -serial stdio -nic none"
)
KERNEL_OPTIONS = "console=ttyS0 quiet loglevel=1 panic=-1 mitigations=off apparmor=0"


def fetch_kernel(folder: Path) -> Path:
    """The folder of its modules. apt-get downloads it once."""
    if not list(folder.glob("lib/modules/*/modules.dep")):
        found = re.search(r"Depends: (linux-image-\d\S+)", run("apt-cache", "depends", KERNEL_PACKAGE))
        if not found:
            raise SetupError(f"apt does not know {KERNEL_PACKAGE}; this test needs Debian")
        folder.mkdir(parents=True, exist_ok=True)
        run("env", "--chdir", folder, "apt-get", "download", found[1])
        (archive,) = folder.glob("*.deb")
        run("dpkg", "--extract", archive, folder)
        archive.unlink()
        if not (folder / "lib").exists():
            (folder / "lib").symlink_to("usr/lib")
        run("busybox", "depmod", "-b", folder, found[1].removeprefix("linux-image-"))
    return next(folder.glob("lib/modules/*"))


def boot_modules(modules: Path) -> list[str]:
    """The files of `BOOT_MODULES` and of all that they need, in the order of loading."""
    needed: list[str] = []
    for line in (modules / "modules.dep").read_text().splitlines():
        # A line has a module, and then all that it needs, the most basic one last.
        files = line.replace(":", "").split()
        if Path(files[0]).name.partition(".")[0] in BOOT_MODULES:
            needed += reversed(files)
    return list(dict.fromkeys(needed))


def pack_initramfs(modules: Path, shared: Path, script: str) -> Path:
    root = shared / "initramfs"
    packed = shared / "initramfs.cpio"
    for name in ("bin", "modules", "lower", "changes", "new"):
        (root / name).mkdir(parents=True)
    shutil.copy("/bin/busybox", root / "bin")
    for number, module in enumerate(boot_modules(modules)):
        shutil.copy(modules / module, root / f"modules/{number:02}-{Path(module).name}")
    init = INIT.format(shared=quoted(shared), modules=quoted(modules.parent), script=quoted(script))
    (root / "init").write_text(init)
    (root / "init").chmod(0o755)
    run("env", "--chdir", root, "sh", "-c", 'find . | cpio --quiet -o -H newc > "$0"', packed)
    return packed


def quoted(word: object) -> str:
    return shlex.quote(str(word))


def run_under_debian(script: str, shared: Path) -> int:
    """Prints the output of a shell script that begins in the checkout, and returns its exit code."""
    (shared / "scratch").mkdir()
    disk = shared / "scratch.ext4"
    run("mkfs.ext4", "-q", "-F", disk, "8G")
    modules = fetch_kernel(KERNEL).resolve()
    code = shared / "exit-code"
    whole_script = f"""export PATH=/usr/sbin:/usr/bin HOME=/root
        cd {quoted(PROJECT)}
        sh -ec {quoted(script)} </dev/null
        echo $? > {quoted(code)}
        busybox poweroff -f"""
    command = ["setpriv", "--pdeathsig=KILL", *QEMU.split()]
    command += ["-kernel", str(KERNEL / f"boot/vmlinuz-{modules.name}"), "-append", KERNEL_OPTIONS]
    command += ["-initrd", str(pack_initramfs(modules, shared, whole_script))]
    command += ["-drive", f"file={disk},format=raw,if=virtio,cache=unsafe"]
    command += ["-virtfs", "local,path=/,mount_tag=root,security_model=passthrough,readonly=on,multidevs=remap"]
    command += ["-virtfs", f"local,path={shared},mount_tag=shared,security_model=passthrough"]
    subprocess.run(command, stdin=subprocess.DEVNULL, check=False)
    if not code.exists():
        raise SetupError("the emulated machine has ended before its command")
    return int(code.read_text())


def run_tests_under_debian(config: pytest.Config, *selection: str, without_module: str | None = None) -> None:
    """Runs the tests that these arguments of pytest select. The caller must not have a lab, which reaches no mirror."""
    with tempfile.TemporaryDirectory(prefix="lab-", dir=config.option.dir) as folder:
        shared = Path(folder).resolve()
        evidence = shared / "evidence"
        evidence.mkdir()
        options = [f"--palisade={config.option.palisade.resolve()}", f"--dir={shared}/scratch", "--capture=no"]
        lines = [f"mkdir -p {quoted(EVIDENCE)}", f"mount --bind {quoted(evidence)} {quoted(EVIDENCE)}"]
        if without_module:
            lines.append(f"find /usr/lib/modules -name '{without_module}.ko*' -delete")
        lines.append(shlex.join(["scripts/lab.sh", *options, *selection]))
        if run_under_debian("\n".join(lines), shared):
            shutil.copytree(evidence, EVIDENCE, dirs_exist_ok=True)
            raise Failure("a test has failed under Debian's kernel: see its output")

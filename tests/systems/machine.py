"""Debian 13 in QEMU, emulated and without a network. Commands reach it over a serial port, files over a disk."""

import base64
import secrets
import shutil
import socket
import subprocess
import tarfile
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import chdir, contextmanager
from pathlib import Path

HERE = Path(__file__).resolve().parent
SOURCE = HERE.parent.parent
BUILT = SOURCE / "target/tools/systems"
WORK = SOURCE / "target/test-systems"
# Longest wait for anything, in seconds: far more than a loaded machine needs.
PATIENCE = 3600
# The disks by their serial numbers, with their sizes in GiB. `parcel` holds an archive of the files that are sent.
DISKS = {"root": 24, "parcel": 4, "tank": 4}
# What only costs time under emulation.
MASKED = ["timers.target", "getty.target", "lxc-net.service", "systemd-firstboot.service", "ldconfig.service"]
MASKED += ["lxc.service", "systemd-logind.service", "systemd-journal-catalog-update.service"]
MASKED += ["ceph.target", "ceph-crash.service", "rbdmap.service"]
# Pools in a /tmp of tmpfs would count as memory of the guests that write to them.
MASKED += ["tmp.mount"]
# Without random addresses QEMU translates the code of a library once, not for each process.
FOR_EMULATION = ["norandmaps", "mitigations=off", "init_on_alloc=0", "nowatchdog", "systemd.default_timeout_start_sec=900"]


class Failure(Exception):
    """The machine did not do what was expected."""


def run(*command: str | Path) -> str:
    """Runs a program on this machine."""
    return subprocess.run(command, check=True, text=True, stdout=subprocess.PIPE).stdout


def disk(name: str) -> str:
    """The device of a disk, in the machine."""
    return f"/dev/disk/by-id/virtio-{name}"


def make_disks() -> None:
    root = WORK / "root"
    run("cp", "--archive", "--reflink=auto", BUILT / "root", root)
    run("cp", "--archive", BUILT / "kernel/lib/modules", root / "usr/lib")
    (modules,) = (root / "usr/lib/modules").iterdir()
    run("chroot", root, "depmod", modules.name)
    shutil.copy(HERE / "agent.sh", root / "usr/local/sbin/agent")
    shutil.copy(HERE / "agent@.service", root / "etc/systemd/system")
    for port in ("ttyS1", "ttyS2"):
        (root / f"etc/systemd/system/multi-user.target.wants/agent@{port}.service").symlink_to("../agent@.service")
    for unit in MASKED:
        (root / "etc/systemd/system" / unit).symlink_to("/dev/null")
    # A hundred profiles for desktop programs would be compiled at each boot.
    for profile in (root / "etc/apparmor.d").iterdir():
        if profile.is_file() and "lxc" not in profile.name:
            profile.unlink()
    (root / "etc/hostname").write_text("debian13\n")
    (root / "etc/hosts").write_text("127.0.0.1 localhost debian13\n")
    (root / "etc/resolv.conf").write_text("")
    for name, size in DISKS.items():
        run("truncate", "--size", f"{size}G", WORK / f"{name}.img")
    run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=1", "-d", root, WORK / "root.img")
    shutil.rmtree(root)


def end_at_panic(qemu: subprocess.Popen[bytes]) -> None:
    """A kernel that has panicked answers nothing, and each command would wait for an hour."""
    console = WORK / "console.log"
    while qemu.poll() is None:
        time.sleep(5)
        if console.exists() and b"end Kernel panic" in console.read_bytes():
            print(f"the machine's kernel has panicked; see {console}", flush=True)
            qemu.kill()


@contextmanager
def booted(processors: int) -> Iterator[None]:
    """A new machine, which ends with this process. Its console stays in WORK."""
    shutil.rmtree(WORK, ignore_errors=True)
    WORK.mkdir(parents=True)
    make_disks()
    command = ["setpriv", "--pdeathsig", "KILL", "qemu-system-x86_64", "-accel", "tcg", "-nodefaults", "-nic", "none"]
    command += ["-smp", str(processors), "-display", "none", "-m", "6G", "-kernel", str(BUILT / "kernel/vmlinuz")]
    # The kernel has NVMe and ext4 built in, so it needs no initrd.
    command += ["-append", " ".join(["root=/dev/nvme0n1 rw console=ttyS0 quiet", *FOR_EMULATION])]
    command += ["-serial", "file:console.log", "-serial", "unix:agent.sock,server=on,wait=off"]
    command += ["-serial", "unix:visitor.sock,server=on,wait=off"]
    for name in DISKS:
        command += ["-drive", f"if=none,id={name},file={name}.img,format=raw,cache=unsafe,discard=unmap"]
    command += ["-device", "nvme,drive=root,serial=root"]
    for name in ("parcel", "tank"):
        command += ["-device", f"virtio-blk-pci,drive={name},serial={name}"]
    qemu = subprocess.Popen(command, cwd=WORK, stdin=subprocess.DEVNULL)
    threading.Thread(target=end_at_panic, args=(qemu,), daemon=True).start()
    try:
        wait_for_boot(other_than="")
        yield
    finally:
        qemu.kill()
        qemu.wait()
        for name in DISKS:
            (WORK / f"{name}.img").unlink()


def attempt(script: str, patience: float = PATIENCE, way: str = "agent") -> tuple[int, str]:
    """Runs a script of bash as root, and returns its exit code and both outputs.

    The way `visitor` is free while a step runs.
    """
    token = secrets.token_hex(8).encode()
    with socket.socket(socket.AF_UNIX) as port:
        port.settimeout(patience)
        # The whole path may be too long for a socket's address.
        with chdir(WORK):
            port.connect(f"{way}.sock")
        port.sendall(token + b" " + base64.b64encode(script.encode()) + b"\n")
        for line in port.makefile("rb"):
            match line.rstrip(b"\n").split(b" "):
                case [first, code, output] if first == token:
                    return int(code), base64.b64decode(output).decode(errors="replace")
    raise Failure(f"the machine has ended; see {WORK / 'console.log'}")


def sh(script: str) -> str:
    """The same for a script that must succeed."""
    code, output = attempt(script)
    if code != 0:
        raise Failure(f"{script}\nended with exit code {code}:\n{output}")
    return output.strip()


def wait_for(condition: str) -> None:
    """Repeats a script until it succeeds, for at most a quarter of an hour."""
    sh(f"until {condition}; do [ $SECONDS -lt {PATIENCE // 4} ]; sleep 3; done")


def wait_for_boot(other_than: str) -> None:
    """Lines that are sent before the agent reads are lost, so this asks again and again."""
    for _ in range(PATIENCE // 20):
        try:
            code, boot = attempt("cat /proc/sys/kernel/random/boot_id", patience=5)
            if code == 0 and boot.strip() != other_than:
                return
        except OSError:
            # QEMU takes no new connection while the machine leaves an earlier line unread.
            pass
        time.sleep(5)
    raise Failure(f"the machine does not boot; see {WORK / 'console.log'}")


def reboot() -> None:
    wait_for_boot(other_than=sh("cat /proc/sys/kernel/random/boot_id; systemd-run --quiet --on-active=1 systemctl reboot"))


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

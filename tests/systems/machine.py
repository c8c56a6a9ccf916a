"""Debian in QEMU. Commands reach it over a serial port, files over a disk."""

import base64
import os
import secrets
import shutil
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

HERE = Path(__file__).resolve().parent
SOURCE = HERE.parent.parent
BUILT = SOURCE / "target/tools/systems"
# Longest wait for anything, in seconds: far more than a loaded machine needs.
TIMEOUT = 3600
# These only cost time under emulation.
MASKED = ["timers.target", "getty.target", "lxc-net.service", "systemd-firstboot.service", "ldconfig.service"]
MASKED += ["lxc.service", "systemd-logind.service", "systemd-journal-catalog-update.service"]
MASKED += ["ceph.target", "ceph-crash.service", "rbdmap.service"]
# Pools in a /tmp of tmpfs would count as memory of the guests that write to them.
MASKED += ["tmp.mount"]
# Without random addresses QEMU translates the code of a library once, not for each process.
FOR_EMULATION = ["norandmaps", "mitigations=off", "init_on_alloc=0", "nowatchdog", "no_timer_check", "cryptomgr.notests"]
FOR_EMULATION += ["systemd.default_timeout_start_sec=900"]


class Failure(Exception):
    """The machine did not do what was expected."""


def run(*command: str | Path) -> str:
    """Runs a program on this machine."""
    return subprocess.run(command, check=True, text=True, stdout=subprocess.PIPE).stdout


def expect(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise Failure(f"{what}: {found!r} instead of {wanted!r}")


def disk(name: str) -> str:
    """The device of a disk, in the machine."""
    return f"/dev/disk/by-id/virtio-{name}"


def pack_root(root: Path, image: Path, gibibytes: int) -> None:
    """Adds the agent to a copy of a root folder, and turns that into a disk."""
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
    (root / "etc/hostname").unlink(missing_ok=True)
    (root / "etc/hosts").write_text("127.0.0.1 localhost\n")
    (root / "etc/resolv.conf").write_text("")
    run("truncate", "--size", f"{gibibytes}G", image)
    run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=1", "-d", root, image)
    shutil.rmtree(root)


class Machine:
    """Its console and sockets are in the folder `work`."""

    def __init__(self, name: str, work: Path) -> None:
        self.name = name
        self.work = work

    @contextmanager
    def started(self, qemu: list[str], kernel: Path) -> Iterator[None]:
        """Runs this QEMU, which has a drive named root. It ends with this process."""
        self.work.mkdir(parents=True, exist_ok=True)
        command = ["setpriv", "--pdeathsig", "KILL", *qemu, "-nodefaults", "-display", "none", "-kernel", str(kernel)]
        # The kernel has NVMe and ext4 built in, so it needs no initrd.
        command += ["-append", " ".join([f"root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet systemd.hostname={self.name}", *FOR_EMULATION])]
        command += ["-serial", "file:console.log", "-serial", "unix:agent.sock,server=on,wait=off"]
        command += ["-serial", "unix:visitor.sock,server=on,wait=off", "-device", "nvme,drive=root,serial=root"]
        process = subprocess.Popen(command, cwd=self.work, stdin=subprocess.DEVNULL)
        threading.Thread(target=self.end_at_panic, args=(process,), daemon=True).start()
        try:
            yield
        finally:
            process.kill()
            process.wait()

    def end_at_panic(self, qemu: subprocess.Popen[bytes]) -> None:
        """A kernel that has panicked answers nothing, and each command would wait for an hour."""
        console = self.work / "console.log"
        while qemu.poll() is None:
            time.sleep(5)
            if console.exists() and b"end Kernel panic" in console.read_bytes():
                print(f"the machine's kernel has panicked; see {console}", flush=True)
                qemu.kill()

    def attempt(self, script: str, timeout: float = TIMEOUT, way: str = "agent") -> tuple[int, str]:
        """Runs a script of bash as root, and returns its exit code and both outputs.

        The way `visitor` is free while a step runs.
        """
        token = secrets.token_hex(8).encode()
        with socket.socket(socket.AF_UNIX) as port:
            port.settimeout(timeout)
            # The whole path may be too long for a socket's address.
            folder = os.open(self.work, os.O_PATH)
            try:
                port.connect(f"/proc/self/fd/{folder}/{way}.sock")
            finally:
                os.close(folder)
            port.sendall(token + b" " + base64.b64encode(script.encode()) + b"\n")
            for line in port.makefile("rb"):
                match line.rstrip(b"\n").split(b" "):
                    case [first, code, output] if first == token:
                        return int(code), base64.b64decode(output).decode(errors="replace")
        raise Failure(f"the machine has ended; see {self.work / 'console.log'}")

    def sh(self, script: str) -> str:
        """Like `attempt`, for a script that must succeed."""
        code, output = self.attempt(script)
        if code != 0:
            raise Failure(f"{script}\nended on {self.name} with exit code {code}:\n{output}")
        return output.strip()

    def wait_for(self, condition: str, seconds: int = TIMEOUT // 4) -> None:
        """Repeats a script until it succeeds, for at most so long by the machine's clock."""
        self.sh(f"until {condition}; do [ $SECONDS -lt {seconds} ]; sleep 1; done")

    def wait_for_boot(self, other_than: str = "") -> None:
        """Lines that are sent before the agent reads are lost, so this asks again and again."""
        for _ in range(TIMEOUT // 20):
            try:
                code, boot = self.attempt("cat /proc/sys/kernel/random/boot_id", timeout=5)
                if code == 0 and boot.strip() != other_than:
                    return
            except OSError:
                # QEMU takes no new connection while the machine leaves an earlier line unread.
                pass
            time.sleep(5)
        raise Failure(f"the machine does not boot; see {self.work / 'console.log'}")

    def reboot(self) -> None:
        self.wait_for_boot(self.sh("cat /proc/sys/kernel/random/boot_id; systemd-run --quiet --on-active=1 systemctl reboot"))

    def has_passed(self, name: str, step: Callable[[], None]) -> bool:
        """Runs a step, and prints its result."""
        start = time.monotonic()
        try:
            step()
        except Failure as failure:
            log = self.attempt("journalctl --boot --lines 30 --no-pager --unit 'palisade*' --quiet")[1]
            print(f"{name}: FAILED: {failure}\n{log}", flush=True)
            return False
        print(f"{name}: passed in {time.monotonic() - start:.0f} s", flush=True)
        return True

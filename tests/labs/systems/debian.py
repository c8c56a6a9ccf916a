"""Debian with systemd in QEMU. Commands reach it over a serial port, where agent.sh runs them.

With `--pdb`, a machine runs on after a failure, and `print(machine.sh("…"))` looks into it.
"""

import base64
import contextlib
import os
import re
import secrets
import shutil
import socket
import time
from collections.abc import Iterable
from pathlib import Path

from labs.harness import TOOLS, Failure, run
from labs.harness.emulated import EMULATOR, EmulatedMachine

HERE = Path(__file__).parent
# What build.sh has made.
BUILT = TOOLS / "systems"
# The longest wait for anything, in seconds: far more than a busy machine needs.
PATIENCE = 3600
MASKED = [
    # These only cost time under emulation.
    "timers.target",
    "getty.target",
    "lxc-net.service",
    "lxc.service",
    "ldconfig.service",
    "systemd-firstboot.service",
    "systemd-logind.service",
    "systemd-journal-catalog-update.service",
    "ceph.target",
    "ceph-crash.service",
    "rbdmap.service",
    # Pools in a /tmp of tmpfs would count as memory of the guests that write to them.
    "tmp.mount",
]
# The kernel has NVMe and ext4 built in, so it needs no initrd.
ROOT = "root=/dev/nvme0n1 rootwait rw"
# Without random addresses QEMU translates the code of a library once, not for each process.
FOR_EMULATION = (
    "norandmaps mitigations=off init_on_alloc=0 nowatchdog no_timer_check cryptomgr.notests "
    "systemd.default_timeout_start_sec=900"
)


def pack_root(root: Path, image: Path, gibibytes: int) -> None:
    """Adds the agent to a copy of a root folder, and turns that into a disk."""
    [modules] = (root / "usr/lib/modules").iterdir()
    run("chroot", root, "depmod", modules.name)
    units = root / "etc/systemd/system"
    shutil.copy(HERE / "agent.sh", root / "usr/local/sbin/agent")
    shutil.copy(HERE / "agent@.service", units)
    (units / "multi-user.target.wants/agent@ttyS1.service").symlink_to("../agent@.service")
    for unit in MASKED:
        (units / unit).symlink_to("/dev/null")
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


class Debian(EmulatedMachine):
    def start(self, kernel: Path, options: Iterable[object], qemu: Iterable[str] = EMULATOR) -> None:
        """`options` must have a drive with the id `root`, whose image `pack_root` has made."""
        devices = ["-serial", "unix:agent.sock,server=on,wait=off", "-device", "nvme,drive=root,serial=root"]
        self.power_on(kernel, f"{ROOT} systemd.hostname={self.name} {FOR_EMULATION}", [*options, *devices], qemu)
        self.lab.callback(self.print_journal)

    def print_journal(self) -> None:
        """pytest shows this after a failure."""
        with contextlib.suppress(OSError, Failure):
            _, journal = self.attempt("journalctl --boot --lines 30 --no-pager --unit 'palisade*' --quiet", seconds=60)
            print(f"the journal of {self.name}:\n{journal}")

    def connect(self, port: socket.socket) -> None:
        # The whole path may be too long for the address of a socket.
        folder = os.open(self.folder, os.O_PATH)
        try:
            port.connect(f"/proc/self/fd/{folder}/agent.sock")
        finally:
            os.close(folder)

    def attempt(self, script: str, seconds: float = PATIENCE) -> tuple[int, str]:
        """Runs a script of bash as root, and returns its exit code and both outputs."""
        token = secrets.token_hex(8).encode()
        end = time.monotonic() + seconds
        with socket.socket(socket.AF_UNIX) as port:
            port.settimeout(5)
            self.connect(port)
            port.sendall(token + b" " + base64.b64encode(script.encode()) + b"\n")
            received = b""
            while time.monotonic() < end:
                part = b""
                with contextlib.suppress(TimeoutError):
                    part = port.recv(1 << 16)
                if not part:
                    self.assert_running()
                received += part
                if b"\n" in part and (answer := re.search(token + rb" (\d+) (\S*)\n", received)):
                    return int(answer[1]), base64.b64decode(answer[2]).decode(errors="replace")
        raise TimeoutError(f"{script}\nhas not ended on {self.name} within {seconds} s")

    def sh(self, script: str) -> str:
        """Like `attempt`, for a script that must succeed."""
        code, output = self.attempt(script)
        if code:
            raise Failure(f"{script}\nended on {self.name} with exit code {code}:\n{output}")
        return output.strip()

    def wait_for(self, condition: str, seconds: int = PATIENCE // 4) -> None:
        """Repeats a script until it succeeds, for at most so long by the machine's clock."""
        self.sh(f"until {condition}; do [ $SECONDS -lt {seconds} ]; sleep 1; done")

    def await_boot(self, other_than: str = "") -> None:
        """Lines that are sent before the agent reads are lost, so this asks again and again."""

        def has_booted() -> bool:
            # QEMU takes no new connection while the machine leaves an earlier line unread.
            with contextlib.suppress(OSError):
                code, boot = self.attempt("cat /proc/sys/kernel/random/boot_id", seconds=5)
                return code == 0 and boot.strip() != other_than
            return False

        self.wait(f"{self.name} boots", has_booted, PATIENCE // 2, pause=5)

    def reboot(self) -> None:
        boot = self.sh("cat /proc/sys/kernel/random/boot_id; systemd-run --quiet --on-active=1 systemctl reboot")
        self.await_boot(other_than=boot)

    def assert_no_unit_has_failed(self) -> None:
        failed = self.sh("systemctl --failed --no-legend")
        assert not failed, f"on {self.name}: {failed}"

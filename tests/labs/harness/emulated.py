"""A machine in QEMU, for labs that need another kernel, or a power cut that also loses cached writes."""

from collections.abc import Callable, Iterable
from pathlib import Path

from labs.harness.errors import Failure
from labs.harness.lab import Lab
from labs.harness.waiting import Found, wait

# QEMU with an emulated processor, which needs no virtualization, and without a network.
EMULATOR = ("qemu-system-x86_64", "-accel", "tcg", "-nic", "none")


class EmulatedMachine:
    """Its first serial port is its console. QEMU runs in its folder, until `power_off` or the lab's end."""

    def __init__(self, lab: Lab, name: str) -> None:
        self.lab = lab
        self.name = name
        self.folder = lab.folder / name
        self.folder.mkdir()
        self.console_file = self.folder / "console.log"

    def power_on(
        self, kernel: Path, parameters: str, options: Iterable[object], qemu: Iterable[str] = EMULATOR
    ) -> None:
        """`parameters` are those of the kernel, and `options` give the machine its memory and its devices."""
        self.console_file.write_bytes(b"")
        console = ["-nodefaults", "-display", "none", "-serial", f"file:{self.console_file.name}"]
        boot = ["-kernel", kernel, "-append", f"console=ttyS0 quiet {parameters}"]
        self.process = self.lab.start(f"{self.name}/qemu", *qemu, *console, *boot, *options, cwd=self.folder)

    def power_off(self) -> None:
        self.process.kill()
        self.process.wait()

    def console(self) -> str:
        """The whole lines that the machine has printed since it got power."""
        text = self.console_file.read_text(errors="replace")
        return text[: text.rfind("\n") + 1]

    def assert_running(self) -> None:
        """A kernel that has panicked answers nothing, so each wait would last until its timeout."""
        if self.process.poll() is not None or "end Kernel panic" in self.console():
            last_lines = self.console().splitlines()[-15:]
            of_qemu = (self.folder / "qemu.log").read_text()
            raise Failure("\n".join([f"{self.name} has ended:", *last_lines, of_qemu]))

    def wait(self, what: str, reached: Callable[[], Found | None], seconds: float, pause: float = 0.2) -> Found:
        """Like the harness's `wait`, but it fails at once if the machine ends."""

        def reached_while_running() -> Found | None:
            self.assert_running()
            return reached()

        return wait(what, reached_while_running, seconds, pause)

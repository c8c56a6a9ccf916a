"""A single host in an emulated machine loses its power while it writes. A round is one cut.

Unlike the power cut of a `Host`, this one loses all that the machine's kernel has not yet written to its ext4.
The machine has only busybox and the program, and power_cuts_init.sh is its first process.
"""

import re
import shutil
import time
from pathlib import Path

import pytest

from labs.harness import TOOLS, Lab, run
from labs.harness.emulated import EmulatedMachine

KERNEL = TOOLS / "guest-kernel"
# On a busy machine, a boot with an election takes half a minute.
BOOT_SECONDS = 300


def configure_host(lab: Lab, folder: Path) -> None:
    """busybox speaks no TLS, and the machine has no nftables."""
    made = lab.folder / "cluster"
    run(lab.program, "cluster", "init", "--host", "alone=127.0.0.1:7100", "--console-port", 8443, "--out", made)
    (made / "alone").rename(folder)
    configuration = folder / "palisade.toml"
    text = configuration.read_text()
    text = text.replace('data = "data"', 'data = "/data/host"')
    text = text.replace("[console]\n", "[console]\nplain = true\n")
    text = text.replace("[firewall]\ndevices = []", "[firewall]\nenabled = false")
    configuration.write_text(text)


def pack_initramfs(lab: Lab) -> Path:
    root = lab.folder / "root"
    for folder in ("bin", "proc", "sys", "dev", "tmp", "data"):
        (root / folder).mkdir(parents=True)
    shutil.copy("/bin/busybox", root / "bin")
    shutil.copy(Path(__file__).with_name("power_cuts_init.sh"), root / "init")
    shutil.copytree(KERNEL / "modules", root / "modules")
    run("strip", "-o", root / "palisade", lab.program)
    run("cp", "--parents", *re.findall(r"/\S+", run("ldd", lab.program)), root)
    configure_host(lab, root / "host")
    packed = lab.folder / "initramfs.gz"
    run("env", "--chdir", root, "sh", "-c", 'find . | cpio --quiet -o -H newc | gzip -1 >"$0"', packed)
    return packed


def numbers(machine: EmulatedMachine, word: str) -> set[int]:
    return {int(number) for number in re.findall(rf"^{word} (\d+)$", machine.console(), re.MULTILINE)}


def boot(machine: EmulatedMachine, initramfs: Path, disk: Path) -> None:
    devices = ["-cpu", "max", "-m", 512, "-drive", f"file={disk},format=raw,if=virtio"]
    machine.power_on(KERNEL / "vmlinuz", "panic=-1", [*devices, "-no-reboot", "-initrd", initramfs])
    machine.wait("the host accepts writes", lambda: "\nREADY\n" in machine.console(), BOOT_SECONDS)


def cut_power_at_random(lab: Lab, machine: EmulatedMachine) -> None:
    writes = lab.random.randint(3, 60)
    machine.wait("it acknowledges", lambda: len(numbers(machine, "ACKNOWLEDGED")) >= writes, BOOT_SECONDS, pause=0.02)
    time.sleep(lab.random.random() / 5)
    machine.power_off()


@pytest.mark.soak
@pytest.mark.minutes(15)
def test_a_power_cut_loses_no_acknowledged_event(lab: Lab):
    initramfs = pack_initramfs(lab)
    disk = lab.folder / "disk.img"
    run("mkfs.ext4", "-q", disk, "640M")
    acknowledged: set[int] = set()

    machine = EmulatedMachine(lab, "machine")
    boot(machine, initramfs, disk)
    for cut in range(1, lab.rounds(20, 20) + 1):
        cut_power_at_random(lab, machine)
        acknowledged |= numbers(machine, "ACKNOWLEDGED")
        boot(machine, initramfs, disk)
        assert acknowledged - numbers(machine, "KEPT") == set(), f"after cut {cut}"
    print(f"{len(acknowledged)} events were acknowledged, and all are kept")

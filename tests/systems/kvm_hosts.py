"""Three hosts with a working /dev/kvm and the package, on a switch whose router is this process's network namespace.

Where this machine has nested KVM, the hosts run with it. Elsewhere QEMU emulates an AMD processor, whose SVM the hosts' kernels use.
"""

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from machine import BUILT, HERE, SOURCE, Machine, pack_root, run

TOOLS = SOURCE / "target/tools"
SUBNET = "192.0.2"
# The third host lacks these, and so the model x86-64-v3.
NEWER_FEATURES = ["avx", "avx2", "fma", "f16c"]
EMULATED_PROCESSOR = "qemu64,+svm,+npt,+aes,+pclmulqdq,+popcnt,+ssse3,+sse4.1,+sse4.2,+rdrand,+abm,+bmi1,+bmi2,+movbe,+xsave,+xsaveopt"
# The emulated hosts' clocks run at this share of the real one. Otherwise their guests spend all their time on timer ticks.
PACE = 0.2
SLOW_CLOCK = ["env", "LD_PRELOAD=/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1", f"FAKETIME=+0 x{PACE}"]
SLOW_CLOCK += ["FAKETIME_DONT_FAKE_MONOTONIC=0", "FAKETIME_DISABLE_SHM=1"]
PACK_GUEST = """
mkdir -p tree/{bin,proc,sys,dev,disk}; cp /bin/busybox "$agent" tree/bin; cp --parents $(ldd "$agent" | grep -o '/[^ ]*') tree
cp -r "$kernel/modules" tree; install "$init" tree/init; install -m 644 "$kernel/vmlinuz" .
(cd tree; find . | cpio --quiet -o -H newc) >initrd; rm -r tree; chmod -R a+rX .
"""


def has_nested_kvm() -> bool:
    """Only nested KVM counts: a /dev/kvm of another module is software, and boots no kernel."""
    switches = [Path(f"/sys/module/{module}/parameters/nested") for module in ("kvm_intel", "kvm_amd")]
    return Path("/dev/kvm").exists() and any(switch.exists() and switch.read_text().strip() in ("Y", "1") for switch in switches)


def qemu_of(number: int) -> list[str]:
    """The program and the processor of a host."""
    newer = ",".join(f"{feature}={'off' if number == 3 else 'on'}" for feature in NEWER_FEATURES)
    program = str(TOOLS / "qemu-10/bin/qemu-system-x86_64")
    if has_nested_kvm():
        return [program, "-accel", "kvm", "-smp", "2", "-cpu", f"host,{newer}"]
    return [*SLOW_CLOCK, program, "-accel", "tcg,tb-size=512", "-cpu", f"{EMULATED_PROCESSOR},{newer}"]


def make_root(suite: str, program: Path, work: Path) -> None:
    """The disk of all hosts: that Debian with the package, and the small guest in /srv/small."""
    root = work / "root"
    guest = work / "root/srv/small"
    run("cp", "--archive", "--reflink=auto", BUILT / suite, root)
    run(SOURCE / "scripts/package.sh", "--quick", "--out", root / "tmp/dist", "deb", program)
    run("chroot", root, "sh", "-c", "dpkg --install /tmp/dist/palisade_*.deb && rm -r /tmp/dist")
    guest.mkdir()
    files = f"agent={TOOLS}/guest-agent/usr/sbin/qemu-ga kernel={TOOLS}/guest-kernel init={HERE}/guest.sh"
    subprocess.run(["bash", "-euc", files + PACK_GUEST], cwd=guest, check=True)
    pack_root(root, work / "root.img", 16)


def set_cable(host: Machine, state: str) -> None:
    """Pulls a host's cable with `down`, and puts it back with `up`."""
    run("ip", "link", "set", host.name, state)


@contextmanager
def booted(hosts: list[Machine], suite: str, program: Path, work: Path) -> Iterator[None]:
    """New hosts, each with the bridge br0. The caller must have a network namespace of its own."""
    shutil.rmtree(work, ignore_errors=True)
    work.mkdir(parents=True)
    make_root(suite, program, work)
    run("sh", "-ec", f"ip link add switch up type bridge; ip address add {SUBNET}.1/24 dev switch")
    (work / "router.pid").write_text(str(os.getpid()))
    with ExitStack() as running:
        running.callback((work / "root.img").unlink)
        for number, host in enumerate(hosts, 1):
            run("sh", "-ec", f"ip tuntap add {host.name} mode tap; ip link set {host.name} master switch up")
            qemu = [*qemu_of(number), "-m", "2G", "-drive", f"if=none,id=root,file={work}/root.img,format=raw,snapshot=on"]
            qemu += ["-netdev", f"tap,id=cable,ifname={host.name},script=no,downscript=no"]
            qemu += ["-device", f"virtio-net-pci,netdev=cable,romfile=,mac=52:54:00:00:00:0{number}"]
            running.enter_context(host.started(qemu, BUILT / suite / "vmlinuz"))
        for number, host in enumerate(hosts, 1):
            host.wait_for_boot()
            host.sh(f"""
                udevadm settle; card=$(basename /sys/class/net/e*)
                ip link add br0 address 52:54:00:00:00:0{number} up type bridge; ip link set $card master br0 up
                ip address add {SUBNET}.1{number}/24 dev br0; ip route add default via {SUBNET}.1
            """)
        yield

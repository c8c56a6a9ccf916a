"""Three hosts with a working /dev/kvm and the package, in a subnet of their own on the lab's switch.

Where this machine has nested KVM, the hosts run with it. Elsewhere QEMU emulates an AMD processor, whose SVM the
hosts' kernels use.
"""

from pathlib import Path

from labs.harness import PROJECT, TOOLS, Lab, run
from labs.harness.host import FAKETIME
from labs.harness.switch import add_address, ip
from labs.systems.debian import BUILT, HERE, Debian, pack_root

SUBNET = "192.0.2"
ROUTER = f"{SUBNET}.1"
QEMU = str(TOOLS / "qemu-10/bin/qemu-system-x86_64")
# The third host lacks these, and so the model x86-64-v3.
NEWER_FEATURES = ["avx", "avx2", "fma", "f16c"]
EMULATED_PROCESSOR = (
    "qemu64,+svm,+npt,+aes,+pclmulqdq,+popcnt,+ssse3,+sse4.1,+sse4.2,+rdrand,+abm,+bmi1,+bmi2,+movbe,+xsave,+xsaveopt"
)
# The emulated hosts' clocks run at a fifth of the real one. Otherwise their guests spend all their time on timer ticks.
SLOW_CLOCK = [f"LD_PRELOAD={FAKETIME}", "FAKETIME=+0 x0.2", "FAKETIME_DONT_FAKE_MONOTONIC=0", "FAKETIME_DISABLE_SHM=1"]
PACK_GUEST = """
cd "$1"; agent=$2 kernel=$3 init=$4
mkdir -p tree/{bin,proc,sys,dev,disk}
cp /bin/busybox "$agent" tree/bin
cp --parents $(ldd "$agent" | grep -o '/[^ ]*') tree
cp -r "$kernel/modules" tree
install "$init" tree/init
install -m 644 "$kernel/vmlinuz" .
(cd tree; find . | cpio --quiet -o -H newc) >initrd
rm -r tree
chmod -R a+rX .
"""


def has_nested_kvm() -> bool:
    """Only nested KVM counts: a /dev/kvm of another module is software, and boots no kernel."""
    switches = [Path(f"/sys/module/{module}/parameters/nested") for module in ("kvm_intel", "kvm_amd")]
    is_nested = any(switch.exists() and switch.read_text().strip() in ("Y", "1") for switch in switches)
    return is_nested and Path("/dev/kvm").exists()


def qemu_of(number: int) -> list[str]:
    """The program and the processor of a host."""
    newer = ",".join(f"{feature}={'off' if number == 3 else 'on'}" for feature in NEWER_FEATURES)
    if has_nested_kvm():
        return [QEMU, "-accel", "kvm", "-smp", "2", "-cpu", f"host,{newer}"]
    return ["env", *SLOW_CLOCK, QEMU, "-accel", "tcg,tb-size=512", "-cpu", f"{EMULATED_PROCESSOR},{newer}"]


def mac_of(number: int) -> str:
    return f"52:54:00:00:00:{number:02x}"


def make_disk(lab: Lab, release: str) -> Path:
    """The disk of all hosts: that Debian with the package, and the small guest in /srv/small."""
    root = lab.folder / "root"
    run("cp", "--archive", "--reflink=auto", BUILT / release, root)
    run(PROJECT / "scripts/package.sh", "--quick", "--out", root / "tmp/dist", "deb", lab.program)
    run("chroot", root, "sh", "-c", "dpkg --install /tmp/dist/palisade_*.deb && rm -r /tmp/dist")
    guest = root / "srv/small"
    guest.mkdir()
    agent = TOOLS / "guest-agent/usr/sbin/qemu-ga"
    run("bash", "-euc", PACK_GUEST, "-", guest, agent, TOOLS / "guest-kernel", HERE / "guest.sh")
    pack_root(root, lab.folder / "root.img", gibibytes=16)
    return lab.folder / "root.img"


def boot_hosts(lab: Lab, release: str) -> list[Debian]:
    """host1 to host3, each with the bridge br0. A host's cable is the router's device of the same name."""
    print(f"the hosts run {'with nested KVM' if has_nested_kvm() else 'on an emulated processor'}")
    disk = make_disk(lab, release)
    add_address(ROUTER)
    hosts = [Debian(lab, f"host{number}") for number in (1, 2, 3)]
    for number, host in enumerate(hosts, 1):
        ip(f"tuntap add {host.name} mode tap", f"link set {host.name} master switch up")
        options = ["-m", "2G", "-drive", f"if=none,id=root,file={disk},format=raw,snapshot=on"]
        options += ["-netdev", f"tap,id=cable,ifname={host.name},script=no,downscript=no"]
        options += ["-device", f"virtio-net-pci,netdev=cable,romfile=,mac={mac_of(number)}"]
        host.start(BUILT / release / "vmlinuz", options, qemu_of(number))
    for number, host in enumerate(hosts, 1):
        host.await_boot()
        host.sh(f"""
            udevadm settle
            nic=$(basename /sys/class/net/e*)
            ip link add br0 address {mac_of(number)} up type bridge
            ip link set $nic master br0 up
            ip address add {SUBNET}.1{number}/24 dev br0
            ip route add default via {ROUTER}
        """)
    return hosts

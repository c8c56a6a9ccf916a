"""Debian's own kernels in QEMU, with cgroup v2, AppArmor, OpenZFS and KVM. They show behaviour, but not speed."""

#!/bin/busybox sh
# shellcheck shell=dash
# The first process of the small guest under KVM: its address, a file system on its disk, and the guest agent.
/bin/busybox --install -s /bin
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
for module in virtio_ring virtio virtio_pci_legacy_dev virtio_pci_modern_dev virtio_pci virtio_blk virtio-rng \
    failover net_failover virtio_net virtio_console evdev button; do
    [ ! -e /modules/$module.ko ] || insmod /modules/$module.ko
done
# ip=ADDRESS::GATEWAY:MASK:…
ip address add "$(sed 's/.* ip=\([^:]*\)::[^:]*:\([^:]*\):.*/\1\/\2/' /proc/cmdline)" dev eth0
ip link set eth0 up
mount -t ext4 /dev/vda /disk || { mke2fs /dev/vda && mount -t ext4 /dev/vda /disk; }
# acpid runs this file for the power button.
mkdir -p /etc/acpi/PWRF /var/run
printf '#!/bin/sh\nsync; poweroff -f\n' >/etc/acpi/PWRF/00000080
chmod +x /etc/acpi/PWRF/00000080
acpid -l /dev/null
exec qemu-ga -p /dev/vport*p1 -t / -f /pid

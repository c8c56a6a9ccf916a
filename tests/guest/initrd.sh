#!/bin/busybox sh
# shellcheck shell=dash
# The first process of the reference guest as a virtual machine: drivers, the address, then systemd.
set -e
/bin/busybox --install -s /bin
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
for module in virtio_ring virtio virtio_pci_legacy_dev virtio_pci_modern_dev virtio_pci virtio_blk virtio-rng \
    failover net_failover virtio_net evdev button; do
    # Another kernel may have it built in.
    [ ! -e /modules/$module.ko ] || insmod /modules/$module.ko
done
# ip=ADDRESS::GATEWAY:MASK:…
ip address add "$(sed 's/.* ip=\([^:]*\)::[^:]*:\([^:]*\):.*/\1\/\2/' /proc/cmdline)" dev eth0
ip link set eth0 up
ln -s "input/$(grep -l Power /sys/class/input/event*/device/name | tail -n 1 | cut -d/ -f5)" /dev/power-button
mount -t ext4 /dev/vda /disk
mount --move /dev /disk/dev
umount /proc /sys
exec switch_root /disk /sbin/init

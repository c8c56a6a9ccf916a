#!/usr/bin/env bash
# Runs systemd in a root file system until it halts: tests/package/boot.sh ROOT CGROUP NETWORK
# The machine gets namespaces of its own, and cannot change this machine's kernel settings or devices
# (https://systemd.io/CONTAINER_INTERFACE/).
set -euo pipefail
root=$1
if [ $# -eq 3 ]; then
    echo $$ >"$2/cgroup.procs"
    exec nsenter --net="$3" unshare --mount --cgroup --uts --ipc --pid --fork --kill-child "$0" "$root"
fi

mount --bind "$root" "$root"
cd "$root"
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs run
mount -t tmpfs -o mode=755 tmpfs dev
for device in null zero full random urandom tty; do cp -a /dev/$device dev/; done
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=666,mode=620,gid=5 devpts dev/pts
ln -s pts/ptmx dev/ptmx
pivot_root . mnt
umount --lazy /mnt
mount --make-rshared /
exec setpriv --bounding-set=-sys_module,-sys_time,-sys_rawio,-sys_boot,-syslog,-audit_read,-audit_control,-wake_alarm \
    env -i container=palisade-test /lib/systemd/systemd --unit=multi-user.target

#!/usr/bin/env bash
# Runs systemd in a root file system until it halts: debian_boot.sh ROOT NETWORK CGROUP...
# The machine gets namespaces of its own, and cannot change this machine's kernel settings or devices
# (https://systemd.io/CONTAINER_INTERFACE/).
# If the file ROOT.pool exists, it is mounted on /srv/pool. If the folder ROOT.dev exists, /dev gets its disks.
# With either, the machine can run containers.
set -euo pipefail
root=$1
if [ $# -gt 1 ]; then
    for cgroup in "${@:3}"; do echo $$ >"$cgroup/cgroup.procs"; done
    exec nsenter --net="$2" unshare --mount --cgroup --uts --ipc --pid --fork --kill-child "$0" "$root"
fi

mount --bind "$root" "$root"
cd "$root"
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs sysfs sys
mount -o remount,bind,ro sys
options=()
has_servers() { [ -e "$root.pool" ] || [ -e "$root.dev" ]; }
if has_servers && grep -q '^[1-9]' /proc/self/cgroup; then
    # LXC needs the controllers, and this kernel has given them to version 1.
    mount -t tmpfs -o mode=755 tmpfs sys/fs/cgroup
    while IFS=: read -r _ controllers _; do
        case $controllers in
        '') mount --mkdir -t cgroup2 cgroup2 sys/fs/cgroup/unified ;;
        name=*) mount --mkdir -t cgroup -o "none,$controllers" cgroup "sys/fs/cgroup/${controllers#name=}" ;;
        *) mount --mkdir -t cgroup -o "$controllers" cgroup "sys/fs/cgroup/$controllers" ;;
        esac
    done </proc/self/cgroup
    options=(systemd.unified_cgroup_hierarchy=0 SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1)
else
    mount -t cgroup2 cgroup2 sys/fs/cgroup
fi
mount -t tmpfs -o mode=755 tmpfs run
mount -t tmpfs -o mode=755 tmpfs dev
for device in null zero full random urandom tty; do cp -a /dev/$device dev/; done
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=666,mode=620,gid=5 devpts dev/pts
ln -s pts/ptmx dev/ptmx
[ ! -e "$root.dev" ] || cp -a "$root.dev"/* /dev/btrfs-control dev/
# The loop device is released with the machine's last process.
[ ! -e "$root.pool" ] || mount --mkdir -o loop,noatime "$root.pool" srv/pool
if has_servers; then
    # These settings belong to the machine's network.
    mount --bind proc/sys/net proc/sys/net
    mount -o remount,bind,rw proc/sys/net
    # A user namespace gets a proc and a sysfs only where whole ones are mounted, as in LXC's nesting.conf.
    mount --mkdir -t proc proc dev/.lxc/proc
    mount --mkdir -t sysfs sysfs dev/.lxc/sys
fi
pivot_root . mnt
umount --lazy /mnt
mount --make-rshared /
exec setpriv --bounding-set=-sys_module,-sys_time,-sys_rawio,-sys_boot,-syslog,-audit_read,-audit_control,-wake_alarm \
    env -i container=palisade-test /lib/systemd/systemd --unit=multi-user.target "${options[@]}"

# Starts a container from a new mount namespace: sh start.sh NAME DEFINITION ROOTFS -- COMMAND...
# Further options for lxc-start may come before the `--`.
# Its monitor stays in that namespace, so the machine sees none of these mounts.
# shellcheck shell=sh
set -eu
umask 022
name=$1
exec 3<"$2" 4<"$3"
shift 3
cd /
mount --no-mtab --no-canonicalize --all --fstab /proc/self/fd/3/mounts
exec 3<&- 4<&-
# The container gets this file as /dev/net/tun. The host's own may be missing, or closed to users.
mknod -m 666 /run/tun c 10 200 || true

# Only at the level INFO does the log say how the first process has ended.
# That process would inherit the signals that the service ignores.
env --default-signal lxc-start --lxcpath /run/vps --name "$name" --daemon --pidfile "/run/vps/$name/pid" \
    --logfile "/run/vps/$name/lxc.log" --logpriority INFO "$@" && exit

# A monitor whose container did not start ends a moment later, and leaves its cgroups behind.
for _ in $(seq 100); do
    find /sys/fs/cgroup -depth -type d -name "lxc.monitor.$name" -delete 2>/dev/null && break
    sleep 0.1
done
exit 1

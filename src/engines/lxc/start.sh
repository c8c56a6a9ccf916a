# Starts a container from a new mount namespace: sh start.sh NAME DEFINITION ROOTFS COMMAND...
# Its monitor stays in that namespace, so the machine sees none of these mounts.
set -eu
umask 022
name=$1
exec 3<"$2" 4<"$3" 5</sys/fs/cgroup
shift 3
cd /
bind() { mount --no-mtab --no-canonicalize "$@"; }

# The container's root is an ordinary user here, who may not enter the service's folder.
mount --no-mtab -t tmpfs -o mode=755 tmpfs /run
mkdir -p "/run/vps/$name" /run/rootfs /run/cgroup
bind --bind /proc/self/fd/3 "/run/vps/$name"
bind --bind -o nodev /proc/self/fd/4 /run/rootfs
bind --rbind /proc/self/fd/5 /run/cgroup
exec 3<&- 4<&- 5<&-

# LXC looks for the bridge in /sys, which after `unshare --net` shows another network.
umount --no-mtab --lazy /sys
mount --no-mtab -t sysfs sysfs /sys
mount --no-mtab -t securityfs securityfs /sys/kernel/security 2>/dev/null || true

# A mount of cgroup2 sets its options for the whole machine, so they are those of process 1.
mount_unified() {
    options=$(sed -n 's/^[^ ]* [^ ]* cgroup2 \([^ ]*\) .*/\1/p' /proc/1/mounts | head -n 1)
    mount --no-mtab -t cgroup2 -o "${options:-defaults},rw" cgroup2 "$1"
}

# `ip netns exec` leaves no cgroups below /sys.
if grep -qE ' /run/cgroup[^ ]* cgroup2? ' /proc/self/mounts; then
    bind --rbind /run/cgroup /sys/fs/cgroup
elif ! grep -qv '^0::' /proc/self/cgroup; then
    mount_unified /sys/fs/cgroup
else
    mount --no-mtab -t tmpfs -o mode=755 tmpfs /sys/fs/cgroup
    while IFS=: read -r _ controllers _; do
        folder=/sys/fs/cgroup/${controllers#name=}
        case $controllers in
        '') mkdir "${folder}unified" && mount_unified "${folder}unified" ;;
        name=*) mkdir "$folder" && mount --no-mtab -t cgroup -o "none,$controllers" cgroup "$folder" ;;
        *) mkdir "$folder" && mount --no-mtab -t cgroup -o "$controllers" cgroup "$folder" ;;
        esac
    done </proc/self/cgroup
fi

# Where these are installed, LXC wants the range of ids in /etc/subuid. Root needs neither.
for helper in newuidmap newgidmap; do
    if path=$(command -v $helper); then bind --bind /dev/null "$(realpath "$path")"; fi
done

lxc-start --lxcpath /run/vps --name "$name" --daemon --pidfile "/run/vps/$name/pid" \
    --logfile "/run/vps/$name/lxc.log" --logpriority ERROR -- "$@" && exit

# A monitor whose container did not start ends a moment later, and leaves its cgroups behind.
for _ in $(seq 100); do
    find /sys/fs/cgroup -maxdepth 2 -depth -type d -name "lxc.monitor.$name" -delete 2>/dev/null && break
    sleep 0.1
done
exit 1

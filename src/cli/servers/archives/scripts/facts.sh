# shellcheck shell=sh
# Prints what the survey needs to know of an old machine, one fact on each line. `state.sh` follows.
exec 2>/dev/null
sed -n 's/^PRETTY_NAME=/system /p' /etc/os-release
echo "processor $(uname -m)"
grep MemTotal /proc/meminfo
sed 's/^/swap /' /proc/swaps
tar --version | grep -q GNU && echo 'has tar'
find / -maxdepth 0 -readable -printf 'has find\n'
ip address save >/dev/null && echo 'has ip'
[ -e /sbin/init ] && echo "init $(readlink -f /sbin/init || echo /sbin)"
kill -0 "$(cat /run/palisade-move/pid)" && echo 'has guard'

ip -o address show scope global | while read -r _ card _ address _; do
    echo "address $card ${address%/*}"
done
ip -4 route show default | sed 's/^/route /'
for card in /sys/class/net/*; do
    echo "mac ${card##*/} $(cat "$card/address")"
done

systemctl --version | sed 1q
systemctl show -p Id -p ActiveState -p After -p RefuseManualStop '*.service' '*.socket' '*.timer' '*.path' |
    sed 's/^/unit /'
echo "login $$ ${SUDO_UID:-0}"
grep -E '^0::|:name=systemd:' /proc/[0-9]*/cgroup /dev/null | sed 's/^/process /'
find /proc/[0-9]*/fd -maxdepth 1 \( -lname 'socket:*' -o -lname '/dev/*' \) -printf 'open %h %l\n'
for device in /dev/dahdi /dev/wanpipe* /dev/mISDN*; do
    [ -e "$device" ] && echo "device $device"
done

# This also wakes each automount, so that its real file system is in the list that follows.
while read -r _ _ _ _ escaped _; do
    case $escaped/ in /dev/* | /proc/* | /run/* | /sys/*) continue ;; esac
    folder=$(printf %b "$(printf %s "$escaped" | sed 's/\\/\\0/g')")
    printf 'blocks %s %s\n' "$escaped" "$(timeout 5 stat -f -c %b "$folder/.")" &
done </proc/self/mountinfo
wait

# What the worst neighbour of the reference guest does, as root of a BusyBox guest. Each part ends by itself.
# Variables: LASTS (seconds), FILE (to fill), SINK and PORT (to flood), and the victim's IPV4, IPV6 and MAC.
# shellcheck shell=dash
own_mac=$(cat /sys/class/net/eth0/address)

for _ in 1 2 3 4 5 6 7 8; do
    timeout "$LASTS" sh -c 'while :; do :; done' &
done
timeout "$LASTS" sh -c "nc $SINK $PORT </dev/zero" &
ping -q -A -s 1400 -w "$LASTS" "$IPV4" >/dev/null &
# It writes 4 GiB at most, which is more than its pool has. Zeros would take no room on ZFS.
noise=$(head -c 90000 /dev/urandom | base64)
yes "$noise" 2>/dev/null | dd of="$FILE" bs=1M count=4096 iflag=fullblock 2>/dev/null || echo 'the disk is full'
sync
wait

echo 1 >/proc/sys/net/ipv6/conf/eth0/ndisc_notify
echo 0 >/proc/sys/net/ipv6/conf/eth0/accept_dad
ip address add "$IPV4/32" dev eth0
ip address add "$IPV6/64" dev eth0
arping -q -U -c 2 -I eth0 -s "$IPV4" "$IPV4"
ping -q -6 -c 1 -W 1 -I "$IPV6" ff02::1%eth0 >/dev/null 2>&1
ip link set eth0 address "$MAC"
arping -q -U -c 2 -I eth0 -s "$IPV4" "$IPV4"
ip link set eth0 address "$own_mac"

# A shell ends when it cannot fork.
sh -c 'for _ in $(seq 6000); do sleep 3 & done' </dev/null >/dev/null 2>&1 || echo 'no further process starts'
echo 'done'

# Lets a new network namespace send through a server's port, as if it were the guest. It runs in
# that namespace:
#   sh wake.sh connect|disconnect HOST-PID LINK PORT GATEWAY ADDRESS/PREFIX MAC
# shellcheck shell=sh
set -eu
step=$1 host=$2 link=$3 port=$4 gateway=$5 address=$6 mac=$7
on_host() { nsenter --net="/proc/$host/ns/net" "$@"; }

# The port's other filters must stay: 1 ends the lease, 2 and 3 are the private link, 4 counts audio.
on_host tc filter delete dev "$port" egress prio 5 2>/dev/null || true
[ "$step" = connect ] || exit 0

# The namespace gets copies of the neighbours' answers, and nothing else.
case $gateway in
*:*) options=nodad answers='protocol ipv6 u32 match ip6 protocol 58 0xff match u8 136 0xff at 40' ;;
*) options='' answers='protocol arp u32 match u16 2 0xffff at 6' ;;
esac

ip link add name wake address "$mac" type veth peer name "$link" netns "$host"
# It must not claim the link-local address that the guest has.
ip link set dev wake addrgenmode none 2>/dev/null || true
on_host sh -c "echo 1 >/proc/sys/net/ipv6/conf/$link/disable_ipv6" 2>/dev/null || true
on_host ip link set dev "$link" alias "wakes the peers of $port" up
ip -batch - <<END
link set dev wake up
address add $address dev wake $options
route add default via $gateway dev wake onlink
END
on_host tc -batch - <<END
qdisc add dev $link ingress
qdisc replace dev $port clsact
filter add dev $link ingress protocol all u32 match u32 0 0 action mirred ingress redirect dev $port
filter add dev $port egress prio 5 $answers action mirred egress mirror dev $link
END

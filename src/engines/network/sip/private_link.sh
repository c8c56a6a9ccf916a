# Connects a new network namespace to a machine's port. It runs in that namespace:
#   sh private_link.sh HOST-PID LINK PORT GATEWAY ADDRESS MAC
# shellcheck shell=sh
set -eu
host=$1 link=$2 port=$3 gateway=$4 address=$5 mac=$6
on_host() { nsenter --net="/proc/$host/ns/net" "$@"; }

# The namespace sends from the ports 1000 to 1007, so that the filters below can tell the answers.
echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start
echo 1000 1007 >/proc/sys/net/ipv4/ip_local_port_range
# A closed connection must not keep one of them.
echo 0 >/proc/sys/net/ipv4/tcp_max_tw_buckets
echo 1 >/proc/sys/net/ipv4/tcp_orphan_retries
ours='u16 1000 0xfff8 at'

case $gateway in
*:*)
    protocol=ipv6 header=ip6 options=nodad
    to="ip6 dst $gateway/128 match ip6 protocol"
    answer="0xff match $ours 42"
    refusal="58 0xff match u8 1 0xff at 40 match $ours 88"
    ;;
*)
    protocol=ip header=ip options=
    # No options in the header, and no later fragment.
    to="ip dst $gateway/32 match u8 5 0x0f at 0 match u16 0 0x1fff at 6 match ip protocol"
    answer="0xff match $ours 22"
    refusal="1 0xff match u8 3 0xff at 20 match $ours 48"
    ;;
esac

# Without ARP and neighbour discovery, the guest keeps the MAC address of its true gateway.
ip -batch - <<END
link add name ask type veth peer name $link netns $host
link set dev ask arp off up
address add $gateway dev ask $options
route add $address dev ask
neighbour replace $address lladdr $mac dev ask nud permanent
END
# The answers are addressed to that MAC address.
nft 'add table netdev ask; add chain netdev ask answers { type filter hook ingress device ask priority 0; }
    add rule netdev ask answers meta pkttype set host'

# The host's end takes no part in IPv6 itself.
on_host sh -c "echo 1 >/proc/sys/net/ipv6/conf/$link/disable_ipv6" 2>/dev/null || true
on_host ip link set dev "$link" alias "questions to $port" up
# An earlier link may have left its filters, and an earlier version the qdisc `ingress`. The port's
# `clsact` must stay: its filters of priority 1 end the lease.
on_host tc qdisc delete dev "$port" ingress 2>/dev/null || true
on_host tc filter delete dev "$port" ingress prio 2 2>/dev/null || true
on_host tc -batch - <<END
qdisc add dev $link ingress
qdisc replace dev $port clsact
filter add dev $link ingress protocol $protocol u32 match $header dst $address action mirred egress redirect dev $port
filter add dev $port ingress prio 2 protocol $protocol u32 match $to 17 $answer action mirred egress redirect dev $link
filter add dev $port ingress prio 2 protocol $protocol u32 match $to 6 $answer action mirred egress redirect dev $link
filter add dev $port ingress prio 2 protocol $protocol u32 match $to $refusal action mirred egress redirect dev $link
END

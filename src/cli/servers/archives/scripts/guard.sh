# shellcheck shell=sh disable=SC2046,SC2086,SC2154
# Runs on an old machine during the switch, and has it serve again unless its server takes over.
# docs/internals/transfers.md draws the states. An order is a file in its folder.
#
# It follows `neighbours.sh` and these variables:
#   waves           the units to stop; each line is stopped before the next
#   card, address   the interface with the server's address; empty if the server has another address
#   other_cards     the interfaces with further addresses of the server
#   gateway         the gateway on that interface, if there is one
#   spare_mac       what the interface uses while the server has its MAC address
#   bell            the address for which the server asks once it has passed its check
#   start_seconds   how long the server may take to appear
#   blind_seconds   how long the machine waits if nobody answers its ARP

set -f
cd /run/palisade-move || exit 1
exec 2>errors
echo $$ >pid
# Each look for a beat of the command takes a tenth of a second.
most_idle_looks=200
gone_seconds=8
# After that, a restart of the server must not bring a machine with old data back.
watch_seconds=3600

now() { cut -d. -f1 /proc/uptime; }

say() {
    echo "$1" >state.new
    mv state.new state
}

stop_units() {
    printf '%s\n' "$waves" | while read -r wave; do
        [ -n "$wave" ] || continue
        systemctl stop -- $wave
        # With KillMode=process, a stop leaves the unit's other processes running.
        systemctl kill -- $wave
    done
    [ -z "$waves" ] || ! systemctl is-active --quiet -- $waves
}

# Some drivers take a new MAC address only while their interface is down.
set_mac() {
    ip link set dev "$card" address "$1" && return
    ip link set dev "$card" down
    ip link set dev "$card" address "$1"
    ip link set dev "$card" up
}

set_kernel() {
    file=/proc/sys/net/ipv4/conf/$1
    echo "$file $(cat "$file")" >>kernel
    echo "$2" >"$file"
}

leave_network() {
    mac=$(ip -o link show dev "$card" | sed -n 's|.* link/ether \([^ ]*\).*|\1|p')
    for one in $card $other_cards; do
        ip address save dev "$one" >"addresses.$one"
        ip -4 route save table all dev "$one" >"routes4.$one"
        ip -6 route save table all dev "$one" >"routes6.$one"
    done
    # They would put the addresses back.
    for unit in systemd-networkd.socket systemd-networkd.service NetworkManager.service dhcpcd.service; do
        systemctl is-active --quiet $unit && managers="$managers $unit"
    done
    [ -z "$managers" ] || systemctl stop $managers
    has_left=yes
    for one in $card $other_cards; do
        ip address flush dev "$one" || return
    done
    for one in $other_cards; do
        ip link set dev "$one" down
    done
    for scope in all "$card"; do
        set_kernel "$scope/arp_accept" 0
        set_kernel "$scope/arp_ignore" 0
    done
    set_kernel "$card/arp_notify" 1
    set_mac "$spare_mac"
    ip address add "$bell/32" dev "$card" scope host
    [ -z "$(ip -o address show to "$address")" ]
}

rejoin_network() {
    ip address flush dev "$card"
    ip route flush dev "$card"
    set_mac "$mac"
    for one in $card $other_cards; do
        ip link set dev "$one" up
        ip address restore <"addresses.$one"
        ip -4 route restore <"routes4.$one"
        ip -6 route restore <"routes6.$one"
    done
    # Setting it again announces the address to switches and neighbours.
    ip link set dev "$card" address "$mac"
    while read -r file value; do
        echo "$value" >"$file"
    done <kernel
    [ -z "$managers" ] || systemctl start $managers
}

serve_again() {
    say returning
    [ -z "$has_left" ] || rejoin_network
    [ -z "$waves" ] || systemctl start --no-block -- $(printf '%s\n' $waves | sed '1!G;h;$!d')
    rm -r /run/palisade-move
    exit
}

switch_off() {
    say off
    sleep 0.3
    [ -z "$card" ] || ip link set dev "$card" down
    systemctl poweroff || poweroff
    exit
}

obey() {
    [ ! -e back ] || serve_again
    [ ! -e off ] || switch_off
}

await_last_pass() {
    idle=0
    while true; do
        obey
        idle=$((idle + 1))
        [ ! -e beat ] || { rm beat; idle=0; }
        if [ -e hung-up ] || [ $idle -ge $most_idle_looks ]; then
            serve_again
        fi
        [ ! -e leave ] || return
        sleep 0.1
    done
}

# A kernel remembers a neighbour that asks for one of its addresses, and calls that entry stale.
is_rung() {
    forget "$address"
    [ -z "$(neighbour "$address")" ] || return
    sleep 0.5
    neighbour "$address" | grep -q STALE
}

# Silence says that the server is gone only if the gateway shows that answers can arrive.
look_for_server() {
    if answers "$address"; then
        seen_at=$(now)
        patience=$gone_seconds
        return
    fi
    limit=$blind_seconds
    if [ -n "$gateway" ] && answers "$gateway"; then
        has_gateway=yes
        limit=$patience
    elif [ -z "$has_gateway" ] && [ "$patience" = $gone_seconds ]; then
        limit=$patience
    fi
    [ $(($(now) - seen_at)) -lt "$limit" ] || serve_again
}

watch_server() {
    left_at=$(now)
    seen_at=$left_at
    patience=$start_seconds
    while true; do
        obey
        true >errors
        # A DHCP client may have put the address back.
        ip address flush dev "$card" scope global
        [ $(($(now) - left_at)) -ge $watch_seconds ] || look_for_server
        if is_rung && is_rung; then
            switch_off
        fi
        sleep 0.05
    done
}

if ! stop_units; then
    say stuck
    sleep 1
    serve_again
fi
say stopped
await_last_pass
say leaving
if [ -n "$card" ]; then
    # The command starts the server only if it has read that state, so give it the time.
    for _ in $(seq 40); do
        [ -e understood ] || sleep 0.05
    done
    leave_network || serve_again
    say away
    watch_server
fi
say away
while true; do
    obey
    sleep 0.2
done

# shellcheck shell=sh disable=SC2016,SC2154
# Asks by ARP on the interface $card. ARP passes every firewall, and needs no address of its own.

neighbour() { ip neigh show to "$1" dev "$card" nud all; }
forget() { ip neigh del "$1" dev "$card"; }

# An older `ip` cannot have an address resolved, so a packet to the discard port does that.
answers() {
    forget "$1"
    ip route replace "$1" dev "$card"
    ip neigh replace "$1" dev "$card" use nud none ||
        bash -c 'echo >"/dev/udp/$0/9"' "$1" ||
        timeout 0.2 ping -c 1 "$1" >/dev/null
    sleep 0.25
    neighbour "$1" | grep -q REACHABLE
}

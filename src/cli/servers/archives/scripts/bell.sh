# shellcheck shell=sh disable=SC2154
# Runs in a server that has passed its check, with its $address and after `neighbours.sh`. It asks
# for the address $bell, which tells the guard of the old machine to switch off. It succeeds once
# that machine has answered, and then fallen silent.
exec 2>/dev/null
card=$(ip -o address show to "$address" | { read -r _ name _; echo "$name"; })
trap 'ip route del "$bell" dev "$card"; forget "$bell"' EXIT
has_answered=
silent=0
for _ in $(seq 50); do
    silent=$((silent + 1))
    if answers "$bell"; then
        has_answered=yes
        silent=0
    fi
    [ -z "$has_answered" ] || [ $silent -lt 4 ] || exit 0
done
exit 1

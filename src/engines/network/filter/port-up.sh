# Sets up a port before its guest can send: sh port-up CARD … PORT
# LXC runs it for each veth that it makes, also at a reboot while no engine service runs.
# shellcheck shell=sh disable=SC1090
set -eu
card=$1
for port; do :; done
cd "${0%/*}"
# A reboot brings back a card that was removed since the start. It stays without a network.
[ -e "ports/$card.sh" ] || exec ip link set dev "$port" down nomaster
exec 2>ports/errors
. "./ports/$card.sh"
echo "$port" >"ports/$card.port"
# The port is noted first, so that the service finds it if the lease changes from here on.
[ -e lease ] || exit 0
{ read -r program; read -r directory; read -r server; } <lease
exec "$program" engines --directory "$directory" --deadline-of "$server" --port "$port"

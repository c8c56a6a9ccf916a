# shellcheck shell=sh
# Prints the mounts and the listening sockets of an old machine.
sed 's/^/mount /' /proc/self/mountinfo 2>/dev/null
for table in udp udp6 tcp tcp6; do
    grep -sE ':0000 (07|0A) ' "/proc/net/$table" | sed "s/^/socket $table /"
done

#!/bin/sh
# Runs a command beside a zfs-fuse daemon of its own, which ends with the command. Needs root.
#
# The daemon's socket has a fixed path, so both get a mount namespace with a private copy of that
# folder. Other processes reach the daemon with `nsenter --mount --target PID-OF-THE-COMMAND`.
# Namespaces that the command makes see the daemon's mounts unless they are private.
#
# With PALISADE_OPENZFS set, as in the emulated machine of tests/labs/systems, the command uses the
# kernel's OpenZFS instead. Never set it elsewhere: tests then see and change all zpools of the machine.
set -eu
if [ "${1-}" != --inside ]; then
  exec unshare --mount --propagation private "$0" --inside "$@"
fi
shift
if [ -n "${PALISADE_OPENZFS-}" ]; then
  mount --make-rshared /
  exec "$@"
fi
for folder in /run/zfs /run/lock/zfs /var/lib/zfs; do
  mkdir -p "$folder"
  mount -t tmpfs zfs "$folder"
done
mount --make-rshared /
setpriv --pdeathsig KILL zfs-fuse --no-daemon --no-kstat-mount </dev/null >/dev/null 2>&1 &
tries=0
until zpool list >/dev/null 2>&1; do
  tries=$((tries + 1))
  [ "$tries" -lt 1200 ] || { echo "zfs-fuse did not start within a minute" >&2; exit 1; }
  sleep 0.05
done
exec "$@"

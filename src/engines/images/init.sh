#!/bin/sh
# Runs every program in /etc/services.d, and starts it again when it ends. At a stop, it waits until
# all processes have ended: the host decides how long that may take.
stop() {
    trap '' TERM PWR USR1 USR2
    # A shell that was forked a moment ago can miss the signal.
    : >/dev/stopping
    kill -TERM -1 2>/dev/null
    [ -z "$!" ] || kill -KILL $! 2>/dev/null
    # An interactive shell ignores SIGTERM. One that a user has opened has its parent on the host.
    for process in /proc/[0-9]*; do
        [ "$process" = /proc/1 ] || ! grep -qs '^PPid:.0$' "$process/status" || kill -HUP "${process#/proc/}"
    done
    while kill -0 -1 2>/dev/null; do sleep 0.05; done
    exit 0
}
trap stop TERM PWR USR1 USR2

for service in /etc/services.d/*; do
    [ -x "$service" ] || continue
    while [ ! -e /dev/stopping ]; do
        "$service"
        sleep 1
    done &
done
while :; do
    sleep 86400 &
    wait $!
done

#!/usr/bin/env bash
# Measures, on a host that runs the packaged units with cgroup v2, that Palisade comes before 100
# busy guests, and that a large job stalls no copy. It needs the pools `btrfs` and `btrfs-vault`.
set -euo pipefail
top=/sys/fs/cgroup
started=()

clean_up() {
    [ ${#started[@]} -eq 0 ] || kill -KILL "${started[@]}" 2>/dev/null || true
    wait 2>/dev/null
    started=()
    rmdir "$top"/busy-guest-* 2>/dev/null || true
}
trap clean_up EXIT

fail() {
    echo "FAILED $*"
    exit 1
}

cgroup_of() { echo "$top$(cut -d: -f3 "/proc/$1/cgroup")"; }

# start_in CGROUP COMMAND...
start_in() {
    (echo 0 >"$1/cgroup.procs" && exec "${@:2}") &
    started+=($!)
}

# Each loop waits for the file `go`, so that all start on an idle machine.
start_loop_in() { start_in "$1" sh -c 'read -r _ <go; while :; do :; done'; }

# share_of CGROUP: sets `share` to the percentage of a processor that it gets with a busy loop, beside the guests.
# Meanwhile it starts no program, which would wait for its turn.
share_of() {
    local number before after began
    for number in $(seq 100); do
        mkdir "$top/busy-guest-$number"
        start_loop_in "$top/busy-guest-$number"
    done
    start_loop_in "$1"
    sleep 2
    exec 3<>go
    seq 101 >&3
    read -rt 3 _ <>never || true
    read -r _ before <"$1/cpu.stat"
    began=${EPOCHREALTIME/./}
    read -rt 10 _ <>never || true
    read -r _ after <"$1/cpu.stat"
    share=$((100 * (after - before) / (${EPOCHREALTIME/./} - began)))
    clean_up
    exec 3<&-
}

# back_up: the seconds that a backup of 5 MiB takes.
back_up() {
    palisade server exec small -- dd if=/dev/urandom of=/root/new bs=1M count=5 2>/dev/null
    local began=$SECONDS
    timeout 60 palisade backup job run small >/dev/null 2>&1 || fail "a copy stands still $1"
    echo "ok     a copy takes $((SECONDS - began)) s $1"
}

cd "$(mktemp -d)"
mkfifo go never
palisade server add small --pool btrfs --template busybox --memory 64M >/dev/null
guest=$(echo "$top"/lxc.payload.palisade-* | cut -d' ' -f1)
[ "$(cat "$guest/cpu.weight")" = 100 ] || fail "a real guest is unlike the busy ones"
[ "$(cat "$guest/memory.low")" -gt 0 ] || fail "a guest's memory is not protected"

palisade backup dataset add small --pool btrfs-vault >/dev/null
palisade backup job add small --dataset small --servers small >/dev/null
back_up 'at first'
back_up 'alone'
# Like restic with a large index, it holds 1,200 MiB.
start_in "$top/palisade.background" sh -c 'dd if=/dev/zero bs=1200M count=1 iflag=fullblock | { head -c 1 >held; sleep 999; }'
until [ -s held ]; do sleep 1; done
back_up 'beside a job of 1,200 MiB'
echo 1 >"$top/palisade.background/cgroup.kill"
clean_up

# A single host starts no agent, and an agent without requests ends after a while.
palisade engines --fence-agent --directory "$(mktemp -d -p /var/lib)" &
agent=$!
until [ "$(cgroup_of "$agent")" != "$(cgroup_of $$)" ]; do sleep 1; done
of_agent=$(cgroup_of "$agent")
kill "$agent"

share_of "$(cgroup_of $$)"
echo "ok     control: another service gets $share % of a processor"
usual=$((share + 1))
for cgroup in "$(cgroup_of "$(systemctl show --value -p MainPID palisade)")" "$of_agent"; do
    share_of "$cgroup"
    [ "$share" -ge $((20 * usual)) ] || fail "${cgroup##*/} gets only $share % of a processor"
    echo "ok     ${cgroup##*/} gets $share % of a processor"
done
share_of "$(cgroup_of "$(systemctl show --value -p MainPID palisade-engines)")"
[ "$share" -ge 3 ] || fail "the engine service gets only $share % of a processor"
echo "ok     the engine service gets $share % of a processor"
palisade backup job remove small >/dev/null
palisade server remove small --purge --yes >/dev/null

#!/usr/bin/env bash
# Tests with real telephone systems that are too slow for CI: scripts/test-hosting.sh [ROW...]. Needs root.
# The rows asterisk and kamailio search for holes in the protection and for honest offices that it cuts off, with the seed in SEED.
# The row templates boots each template from Debian's packages, and tries it with phones and ssh.
# The row updates gives ten telephone systems with calls a good update and a bad one.
# The row test-calls calls the echo of both templates: around updates, in a restore test and after a failover.
# In the row neighbour-machine, a virtual machine does its worst beside the reference guest.
# The rows cloud-… boot a Debian with cloud-init, by BIOS and by UEFI, with that version of QEMU.
# They also move a telephone system in it live, and take it over. The rows live-… strike at each step of a live move,
# measure its gap in a call and the cost of a snapshot, and fail a machine over.
# The row identity brings that Debian back by every way, and clones it.
# Each other row copies, moves and restores the reference guest on one store, with one version of its tools.
# `make test-hosting` builds the test programs, and names the program in PALISADE_BINARY. ROUNDS is the number of cases of a search.
set -uo pipefail
cd "$(dirname "$0")/.." || exit

rows=(asterisk kamailio templates updates test-calls neighbour-machine btrfs-6.2 btrfs-6.14 zfs-fuse openzfs qemu-10 cloud-7.2 cloud-10 identity live-7.2 live-10)
tools=$PWD/target/tools
# The exit code of a row that cannot run here; its last line says why.
not_run=77

# needs VERSION COMMAND...: a row stands for one version, whatever this machine has.
needs() {
    local found
    found=$("${@:2}" 2>&1 | sed -n 1p)
    [[ "$found." == *[\ v]"$1".* ]] && return
    echo "it needs version $1, and '${*:2}' says: $found"
    exit $not_run
}

# telephone STORE [WRAPPER]
telephone() {
    PALISADE_STORE=$1 "${@:2}" "$PALISADE_TESTS" servers::telephone:: --nocapture 2>&1 | tee "$TMPDIR/test.log" || return 1
    grep -q '^test result: ok. [1-9]' "$TMPDIR/test.log" || return 1
    PALISADE_STORE=$1 "${@:2}" "$PALISADE_TESTS" --ignored --nocapture telephone::the_phone_rings lost::a_site_of_one_host 2>&1 |
        tee -a "$TMPDIR/test.log" || return 1
    grep '^test result:' "$TMPDIR/test.log" | tail -n 1 | grep -q 'ok. 2 passed' || return 1
    ! grep '^NOT RUN' "$TMPDIR/test.log" || return $not_run
}

# cloud FIRMWARE [WRAPPER]
cloud() {
    "${@:2}" scripts/runner.py exec conformance --include-ignored cloud_images:: || return 1
    PALISADE_FIRMWARE=$1 PALISADE_PATIENCE=5 "${@:2}" "$PALISADE_TESTS" --ignored --nocapture live::a_cloud_image
}

# live [WRAPPER]
live() {
    "$@" scripts/runner.py exec conformance --include-ignored --nocapture --test-threads=1 \
        agent:: bitmaps:: migration:: || return 1
    "$@" "$PALISADE_TESTS" --ignored --nocapture --test-threads=1 servers::machines:: live::the_gap
}

row() {
    case $1 in
    asterisk | kamailio)
        local kind status=0
        for kind in guesses forgeries; do
            python3 -B tests/protection/search.py --palisade "$PALISADE_BINARY" --server "$1" --kind $kind \
                --seed "${SEED:-1}" --cases "${ROUNDS:-2000}" || status=1
        done
        python3 -B tests/protection/search.py --palisade "$PALISADE_BINARY" --server "$1" --kind offices \
            --seed "${SEED:-1}" --cases $((${ROUNDS:-2000} / 2)) --at-once 250 || status=1
        return $status
        ;;
    templates)
        scripts/runner.py exec conformance --ignored --test-threads=1 templates::
        ;;
    updates)
        "$PALISADE_TESTS" --ignored --nocapture telephone::updates::
        ;;
    test-calls)
        "$PALISADE_TESTS" --ignored --nocapture --test-threads=1 telephone::test_calls::
        ;;
    neighbour-machine)
        telephone btrfs env PALISADE_NEIGHBOUR=machine PALISADE_PATIENCE=3
        ;;
    btrfs-6.2)
        needs 6.2 btrfs --version
        telephone btrfs
        ;;
    btrfs-6.14)
        PATH=$tools/btrfs-progs-6.14/bin:$tools/btrfs-progs-6.14/sbin:$PATH
        needs 6.14 btrfs --version
        telephone btrfs
        ;;
    zfs-fuse)
        [ ! -e /sys/module/zfs ] || { echo "this kernel has OpenZFS, which the test would use"; return $not_run; }
        scripts/runner.py exec conformance --ignored rollback:: copies:: quotas:: || return 1
        PALISADE_PATIENCE=3 telephone zfs
        ;;
    openzfs)
        tests/systems/run.py telephone --palisade "$PALISADE_BINARY" --hosts "$PALISADE_TESTS"
        ;;
    cloud-7.2)
        needs 7.2 qemu-system-x86_64 --version
        cloud bios
        ;;
    cloud-10)
        needs 10 scripts/with-qemu-10.sh qemu-system-x86_64 --version
        cloud uefi scripts/with-qemu-10.sh
        ;;
    identity)
        "$PALISADE_TESTS" --ignored --nocapture servers::identity::
        ;;
    live-7.2)
        needs 7.2 qemu-system-x86_64 --version
        live
        ;;
    live-10)
        needs 10 scripts/with-qemu-10.sh qemu-system-x86_64 --version
        live scripts/with-qemu-10.sh
        ;;
    qemu-10)
        needs 10 scripts/with-qemu-10.sh qemu-system-x86_64 --version
        # Only QEMU 9.1 and newer keep the files of a backup open, which these tests look for.
        scripts/with-qemu-10.sh scripts/runner.py exec conformance disks:: machines:: || return 1
        PALISADE_PATIENCE=3 telephone qcow2 scripts/with-qemu-10.sh
        ;;
    esac
}

for name in "$@"; do
    [[ " ${rows[*]} " == *" $name "* ]] || { echo "'$name' is no row; there are ${rows[*]}" >&2; exit 2; }
done
[ $# -gt 0 ] || set -- "${rows[@]}"
[ "$(id -u)" -eq 0 ] || { echo "no row can run without root" >&2; exit 1; }

PALISADE_BINARY=${PALISADE_BINARY:-$PWD/target/release/palisade}
PALISADE_TESTS=$(scripts/runner.py path hosts) || exit
[[ ! $* =~ machine|qemu|cloud|identity|live ]] || scripts/setup.sh machines || exit
# Debian 13 keeps /tmp in memory, where a pool would count as memory of the guests that write to it.
[ "$(stat -fc %T "${TMPDIR:-/tmp}")" != tmpfs ] || export TMPDIR=/var/tmp
TMPDIR=$(mktemp -d -t hosting-XXXXXX) && chmod 1777 "$TMPDIR" || exit
trap 'rm -rf --one-file-system "$TMPDIR"' EXIT
export TMPDIR PALISADE_BINARY

results=() passed=0 failed=0 left=0
for name in "$@"; do
    printf '\n== %s\n' "$name"
    started=$SECONDS
    row "$name" 2>&1 | tee "$TMPDIR/row.log"
    case $? in
    0) result="passed in $((SECONDS - started)) s" passed=$((passed + 1)) ;;
    "$not_run") result="NOT RUN: $(tail -n 1 "$TMPDIR/row.log")" left=$((left + 1)) ;;
    *) result="FAILED after $((SECONDS - started)) s" failed=$((failed + 1)) ;;
    esac
    results+=("$name" "$result")
done
echo
printf '%-11s %s\n' "${results[@]}"
printf '\n%d passed, %d failed, %d not run\n' $passed $failed $left
[ $passed -eq $# ]

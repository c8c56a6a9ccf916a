#!/usr/bin/env bash
# Runs checks and tests, quick ones first. It ends with the sum: `N passed, N failed, N not run`.
#   scripts/test.sh                  the first stage of CI, with its set-up
#   scripts/test.sh hosts            the second stage
#   scripts/test.sh changed [BASE]   the tests of what has changed, and only their build
#   scripts/test.sh named WORD...    the whole build, and the Rust tests with one of these words in their name
# With a list in PALISADE_MAY_NOT_RUN, the run fails on any other test that did not run.
set -uo pipefail
cd "$(dirname "$0")/.." || exit

scripts/setup.sh test-programs || exit

end_descendants() {
    local child
    for child in $(pgrep -P "$1"); do
        end_descendants "$child"
        kill "$child" 2>/dev/null
    done
}

# Ctrl-C does not reach what runs in the background.
clean_up() {
    local job
    for job in $(jobs -p); do end_descendants "$job"; done
    wait
    rm -rf --one-file-system "$TMPDIR"
}

# Debian 13 keeps /tmp in memory, where a pool would count as memory of the guests that write to it.
[ "$(stat -fc %T "${TMPDIR:-/tmp}")" != tmpfs ] || export TMPDIR=/var/tmp
# Tests, browsers and tools keep their temporary files in one folder, which goes with the run. Some tests act as other users.
TMPDIR=$(mktemp -d -t tests-XXXXXX) && chmod 1777 "$TMPDIR" || exit 1
trap clean_up EXIT
export TMPDIR PALISADE_NOT_RUN=$TMPDIR/not-run PALISADE_REQUIRE_CONSOLE=1 PALISADE_REQUIRE_XDP=1
# Property tests draw the same cases each time; without this variable they look for new ones.
export PROPTEST_RNG_SEED=20 PYTHONDONTWRITEBYTECODE=1
install -m 666 /dev/null "$PALISADE_NOT_RUN"
log=$TMPDIR/steps.log
in_console=(env --chdir api/console)

# Runs one step and keeps its output for the sum.
step() {
    local name=$1 started=$SECONDS outcome='done in'
    shift
    printf '\n== %s\n' "$name"
    "$@" 2>&1 | tee -a "$log" || outcome='FAILED after'
    printf '== %s: %s %d s\n' "$name" "$outcome" $((SECONDS - started)) | tee -a "$log"
    [ "$outcome" = 'done in' ]
}

# A check without a runner of its own counts as one test.
counted() {
    local name=$1
    shift
    if "$@"; then echo "check $name ... 1 passed, 0 failed"; else echo "check $name ... 0 passed, 1 failed"; return 1; fi
}

check() { step "$1" counted "$@"; }

# Starts steps in the background. Their output waits until `join` shows it.
beside() {
    : >"$TMPDIR/beside.out"
    log=$TMPDIR/beside.log "$@" >>"$TMPDIR/beside.out" 2>&1 &
    beside_pid=$!
}

join() {
    tail --follow --pid="$beside_pid" --lines=+1 "$TMPDIR/beside.out"
    wait "$beside_pid"
}

set_up() { TMPDIR=${TMPDIR%/*} step "set-up for $1" scripts/setup.sh "$1" || exit; }

check_scripts() {
    check 'lint of scripts' scripts/lint.sh
    step 'tests of the scripts' target/tools/pytest/bin/pytest --quiet tests/scripts
}

build_console() { check 'console build' make --silent api/console/dist/index.html; }

compile() { check 'clippy and build' nice -n 10 scripts/nextest.sh build; }

build() { set_up test-hosts && build_console && compile; }

# Runs the labs that are marked `ci`. Bash makes a command in the background ignore two signals, which labs send.
run_labs() { env --default-signal=INT,QUIT scripts/lab.sh -m ci --palisade=target/debug/palisade --durations=5 "$@"; }

# pytest exits with 5 if it has found no test.
run_labs_if_any() { run_labs "$@" || [ $? -eq 5 ]; }

first_stage() {
    build_console
    # The set-up waits for the network, and the checks use one core: the compiler gets what they leave.
    beside compile
    set_up test
    check 'formatting' cargo fmt --check
    check_scripts
    check 'advisories' python3 tests/advisories/check.py
    step 'console unit tests' "${in_console[@]}" npm test --silent -- --reporter=default
    join || return
    step 'unit tests, simulated clusters and the first tests on real hosts' scripts/nextest.sh group first-stage
}

second_stage() {
    # The console's linters need the modules of the first stage, and run while the rest is fetched.
    set_up test
    beside check 'console: format, lint and types' "${in_console[@]}" npm run --silent check
    set_up test-hosts
    join
    build_console && compile || return
    step 'the other tests on real hosts' scripts/nextest.sh group second-stage
    # Each service of a lab has a session of its own, and so would starve the tests beside it.
    step 'labs' run_labs --numprocesses 3 --dist loadfile
}

# Builds only what these tests need.
run_tests() { step "$1" scripts/cargo.sh nextest run --locked --status-level slow --no-tests warn "${@:2}"; }

# Few of the tests of `engines` are quick: the others start containers and machines.
test_packages() {
    local name others=()
    for name in "$@"; do [ "$name" = engines ] || others+=(-p "$name"); done
    [[ " $* " != *' engines '* ]] || run_tests 'unit tests of engines' -p engines --lib
    [ ${#others[@]} -eq 0 ] || run_tests "tests of $*" "${others[@]}" --tests
}

changed() {
    local selected kind value
    local -a format=() console=() package=() filters=() labs=() scripts=()
    selected=$(scripts/changed.py "$@") || exit
    while read -r kind value; do
        case $kind in
        format) format+=("$value") ;;
        console) console+=("$value") ;;
        package) package+=("$value") ;;
        target) filters+=(--filterset "binary($value)") ;;
        module) filters+=(--filterset "binary(hosts) & test(/^$value/)") ;;
        labs) labs+=("$value") ;;
        scripts) scripts=(yes) ;;
        esac
    done <<<"$selected"
    run_tests 'rules for files, words, links and imports' -p rules --test rules
    [ ${#format[@]} -eq 0 ] || check 'formatting' rustfmt --check --edition 2024 "${format[@]}"
    [ ${#scripts[@]} -eq 0 ] || { scripts/setup.sh check && scripts/setup.sh pytest || exit; check_scripts; }
    [ ${#console[@]} -eq 0 ] || check 'console' "${in_console[@]}" npm run --silent quick -- "${console[@]}"
    # The program holds the console, though none of its unit tests needs the newest one.
    [[ " ${package[*]} " != *' '@(palisade|console)' '* ]] || [ -e api/console/dist/index.html ] || build_console
    test_packages "${package[@]}"
    [ $((${#filters[@]} + ${#labs[@]})) -ne 0 ] && build || return
    [ ${#filters[@]} -eq 0 ] || step 'tests on real hosts' scripts/nextest.sh run --no-tests warn "${filters[@]}"
    [ ${#labs[@]} -eq 0 ] || step 'labs' run_labs_if_any "${labs[@]}"
}

named() { build && step "tests named $*" scripts/nextest.sh run "$@"; }

case "${1:-first}" in
first) first_stage ;;
hosts) second_stage ;;
changed) changed "${@:2}" ;;
named) named "${@:2}" ;;
*)
    echo "'$1' is no selection of tests; use 'hosts', 'changed' or 'named WORD', or none for the first stage" >&2
    exit 2
    ;;
esac
[ "$(id -u)" -eq 0 ] || printf '\nWITHOUT ROOT, no test of the firewall, of virtual servers or of their pools is run.\n'
scripts/tally.py "$TMPDIR"/*.log "$PALISADE_NOT_RUN" ${PALISADE_MAY_NOT_RUN:+--may-not-run "$PALISADE_MAY_NOT_RUN"}

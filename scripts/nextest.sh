#!/usr/bin/env bash
# Builds the Rust tests once, and runs them with cargo-nextest. Only `build` compiles.
#   scripts/nextest.sh build                   compiles everything, and notes where the test programs are
#   scripts/nextest.sh group NAME              runs a place of .config/nextest.toml, such as second-stage or alerts
#   scripts/nextest.sh repeat PROGRAM WORD...  runs the tests with these words in turn, with the patience of a suite
#   scripts/nextest.sh run|list                is that command of nextest: scripts/nextest.sh run kill:: --no-capture
#   scripts/nextest.sh path PROGRAM            prints where hosts, stores or conformance is
# Further arguments go to nextest.
set -euo pipefail
cd "$(dirname "$0")/.."
folder=target/nextest

build() {
    scripts/cargo.sh build --locked --workspace --all-targets
    mkdir -p $folder
    # These are the test programs of `--all-targets`, so nothing is compiled again.
    scripts/cargo.sh nextest list --locked --workspace --tests --benches --cargo-quiet \
        --list-type binaries-only --message-format json >$folder/programs.new
    cargo metadata --locked --format-version 1 --no-deps >$folder/packages.json
    mv $folder/programs.new $folder/programs.json
}

need_build() {
    [ -e $folder/programs.json ] || { echo "the test programs are not built; run \`make test-programs\`" >&2; exit 1; }
}

nextest() {
    need_build
    # Debian 13 keeps /tmp in memory, where a pool would count as memory of the guests that write to it.
    [ "$(stat -fc %T "${TMPDIR:-/tmp}")" != tmpfs ] || export TMPDIR=/var/tmp
    exec cargo nextest "$1" --binaries-metadata $folder/programs.json --cargo-metadata $folder/packages.json "${@:2}"
}

case ${1:-} in
build)
    build
    ;;
group)
    profile=suite
    [[ ${2:?name a test group of .config/nextest.toml} != *-stage ]] || profile=$2
    nextest run --profile "$profile" --run-ignored all --filterset "group(=$2)" "${@:3}"
    ;;
repeat)
    nextest run --profile suite --test-threads 1 --filterset "binary(=${2:?name a test program})" "${@:3}"
    ;;
run | list)
    nextest "$@"
    ;;
path)
    need_build
    jq --exit-status --raw-output --arg name "${2:?name a test program}" \
        '."rust-binaries"[] | select(."binary-name" == $name)."binary-path"' $folder/programs.json
    ;;
*)
    echo "'${1:-}' is no command; use build, group, repeat, run, list or path" >&2
    exit 2
    ;;
esac

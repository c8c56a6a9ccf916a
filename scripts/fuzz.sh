#!/usr/bin/env bash
# Fuzzes the targets of tests/fuzz, or those that are named: scripts/fuzz.sh SECONDS [TARGET...]
# Inputs that fail go to target/fuzz/runs; a small one may be taken into tests/fuzz/corpus. JOBS targets run at once (2).
set -euo pipefail
cd "$(dirname "$0")/.."
seconds=${1:?name the seconds for each target, such as 600}
shift
# shellcheck disable=SC2046 # the names have no spaces
[ $# -gt 0 ] || set -- $(ls tests/fuzz/corpus)
for name in "$@"; do
    [ -d "tests/fuzz/corpus/$name" ] || { echo "'$name' is no fuzz target: see the folders of tests/fuzz/corpus" >&2; exit 2; }
done
machine=$(rustc -vV | sed -n 's/^host: //p')
# The stable compiler has the counters that libFuzzer needs. With --target, build scripts do not get them.
counters=-Cllvm-args=-sanitizer-coverage
RUSTFLAGS="--cfg fuzzing -Cpasses=sancov-module $counters-level=4 $counters-inline-8bit-counters $counters-pc-table $counters-trace-compares" \
    cargo build --locked --profile fuzz -p fuzz --target "$machine" --target-dir target/fuzz

fuzz() {
    local folder=target/fuzz/runs/$1 confined=()
    install -d -m 777 "$folder" "$folder/corpus"
    cp "tests/fuzz/corpus/$1"/* "$folder/corpus"
    [ "$1" != list ] || cp projections/golden/lists/* "$folder/corpus"
    ln --force "target/fuzz/$machine/fuzz/fuzzer" "$folder"
    cd "$folder"
    # One target writes files, so a defect that it finds must not have root.
    [ "$(id -u)" -ne 0 ] || confined=(setpriv --reuid=65534 --regid=65534 --clear-groups)
    FUZZ_TARGET=$1 "${confined[@]}" ./fuzzer corpus -max_total_time="$seconds" -max_len=8192 -timeout=10 2>log || { tail -n 40 log; return 1; }
    echo "$1: $(grep '^Done' log)"
}
export -f fuzz
export machine seconds
# shellcheck disable=SC2016 # the inner shell expands it
printf '%s\n' "$@" | xargs -n 1 -P "${JOBS:-2}" bash -ec 'fuzz "$0"'

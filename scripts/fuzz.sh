#!/usr/bin/env bash
# Fuzzes the targets of sensors/fuzz or tests/fuzz: scripts/fuzz.sh FOLDER SECONDS [TARGET...]
# Inputs that fail go to target/fuzz/runs; a small one may be taken into FOLDER/corpus. JOBS targets run at once (2).
set -euo pipefail
cd "$(dirname "$0")/.."
package=${1:?name the folder of the targets: sensors/fuzz or tests/fuzz}
seconds=${2:?name the seconds for each target, such as 600}
shift 2
# shellcheck disable=SC2046 # the names have no spaces
[ $# -gt 0 ] || set -- $(ls "$package/corpus")
machine=$(rustc -vV | sed -n 's/^host: //p')
# The stable compiler has the counters that libFuzzer needs. With --target, build scripts do not get them.
counters=-Cllvm-args=-sanitizer-coverage
RUSTFLAGS="--cfg fuzzing -Cpasses=sancov-module $counters-level=4 $counters-inline-8bit-counters $counters-pc-table $counters-trace-compares" \
    cargo build --manifest-path "$package/Cargo.toml" --target "$machine" --target-dir target/fuzz

fuzz() {
    local folder=target/fuzz/runs/$1 samples=$package/corpus/$1 confined=()
    [ "$1" != list ] || samples=projections/golden/lists
    install -d -m 777 "$folder" "$folder/corpus"
    cp "target/fuzz/$machine/debug/$1" "$samples"/* "$folder/corpus"
    cd "$folder" && mv "corpus/$1" program
    # One target writes files, so a defect that it finds must not have root.
    [ "$(id -u)" -ne 0 ] || confined=(setpriv --reuid=65534 --regid=65534 --clear-groups)
    "${confined[@]}" ./program corpus -max_total_time="$seconds" -max_len=8192 -timeout=10 2>log || { tail -n 40 log; return 1; }
    echo "$1: $(grep '^Done' log)"
}
export -f fuzz
export machine package seconds
# shellcheck disable=SC2016 # the inner shell expands it
printf '%s\n' "$@" | xargs -n 1 -P "${JOBS:-2}" bash -c 'fuzz "$0"'

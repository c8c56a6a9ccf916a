#!/usr/bin/env bash
# Everything that CI runs, quick checks first. The last line has the sum: `N passed, N failed`.
set -uo pipefail
cd "$(dirname "$0")/.."

# Tests, browsers and tools keep their temporary files in one folder, which goes with the run. Some tests act as other users.
TMPDIR=$(mktemp -d -t tests-XXXXXX) && chmod 1777 "$TMPDIR" || exit 1
export TMPDIR
log=$(mktemp)
beside=$(mktemp)
trap 'kill $(jobs -p) 2>/dev/null; rm -rf --one-file-system "$TMPDIR"' EXIT
failed_steps=0

# Runs one step and keeps its output for the sum.
step() {
    local name=$1 started=$SECONDS
    shift
    printf '\n== %s\n' "$name"
    if "$@" 2>&1 | tee -a "$log"; then
        printf '== %s: done in %d s\n' "$name" $((SECONDS - started))
    else
        printf '== %s: FAILED after %d s\n' "$name" $((SECONDS - started))
        failed_steps=$((failed_steps + 1))
    fi
}

# A check without a runner of its own counts as one test.
check() {
    local name=$1
    shift
    if "$@"; then echo "check $name ... 1 passed, 0 failed"; else echo "check $name ... 0 passed, 1 failed"; return 1; fi
}

in_console() { (cd api/console && "$@"); }

step 'formatting' check formatting cargo fmt --check
step 'advisories' check advisories python3 tests/advisories/check.py
step 'console types and lint' check console in_console npm run --silent check
step 'console unit tests' in_console npm test --silent -- --reporter=default
step 'console build' check console-build in_console npm run --silent build
export PALISADE_REQUIRE_CONSOLE=1 PALISADE_REQUIRE_XDP=1
# Clippy compiles as rustc does and checks at the same time: one pass over our packages, not two.
# All steps build the same selection of packages: another one has other features, and builds again.
clippy_driver=$(rustup which clippy-driver 2>/dev/null || command -v clippy-driver)
export RUSTC_WORKSPACE_WRAPPER=$clippy_driver CLIPPY_ARGS=-Dwarnings__CLIPPY_HACKERY__
step 'clippy and build' check clippy-and-build cargo build --locked --workspace --all-targets
# Property tests draw the same cases each time; without this variable they look for new ones.
export PROPTEST_RNG_SEED=20
# Unit tests and simulated clusters need only the processor, so they run with a lower priority beside
# the integration tests, which wait half of their time. A much lower one starves on a busy machine.
nice -n 3 cargo test --locked --workspace --no-fail-fast > "$beside" 2>&1 &
unit_tests=$!
# Each test has its own namespaces, ports and folders. Most of them wait for hosts, so three run at once.
step 'integration tests' cargo test --locked --workspace --test hosts --test stores --no-fail-fast -- --test-threads=3
started=$SECONDS
wait "$unit_tests"
unit_status=$?
show_unit_tests() { cat "$beside"; return "$unit_status"; }
step "unit tests and simulated clusters, beside them and $((SECONDS - started)) s longer" show_unit_tests

sum() { sed 's/\x1b\[[0-9;]*m//g' "$log" | grep -E "$1" | grep -oE "[0-9]+ $2" | awk '{ total += $1 } END { print total + 0 }'; }
# cargo: `test result: ok. 3 passed; 0 failed`; vitest: `Tests  39 passed`; Playwright's reporter and checks: `29 passed, 0 failed`.
lines='^(test result:|check .* \.\.\. |[0-9]+ passed, [0-9]+ failed)|^ +Tests +'
passed=$(sum "$lines" passed)
failed=$(sum "$lines" failed)
if [ "$failed" -eq 0 ] && [ "$failed_steps" -ne 0 ]; then failed=$failed_steps; fi
printf '\n%d passed, %d failed\n' "$passed" "$failed"
[ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]

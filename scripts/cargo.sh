#!/usr/bin/env bash
# Cargo as `make test` runs it, so that nothing is compiled a second time:
#   scripts/cargo.sh nextest run --workspace --test hosts kill::
#   scripts/cargo.sh test -p projections --tests lease
set -euo pipefail
# Clippy compiles as rustc does and checks at the same time: one pass over our packages, not two.
RUSTC_WORKSPACE_WRAPPER=$(rustup which clippy-driver 2>/dev/null || command -v clippy-driver)
export RUSTC_WORKSPACE_WRAPPER CLIPPY_ARGS=-Dwarnings__CLIPPY_HACKERY__
# Beside this package, every dependency has the features that it has in the whole workspace.
arguments=()
for argument in "$@"; do
    [ "$argument" != -p ] || [[ " ${arguments[*]} " == *' -p '* ]] || arguments+=(-p cluster-tests)
    arguments+=("$argument")
done
exec cargo "${arguments[@]}"

#!/usr/bin/env bash
# Cargo as `make test` runs it, so that nothing is compiled a second time:
#   scripts/cargo.sh test --workspace --test hosts kill::
# Always give --workspace: another selection of packages has other features, and builds again.
set -euo pipefail
# Clippy compiles as rustc does and checks at the same time: one pass over our packages, not two.
RUSTC_WORKSPACE_WRAPPER=$(rustup which clippy-driver 2>/dev/null || command -v clippy-driver)
export RUSTC_WORKSPACE_WRAPPER CLIPPY_ARGS=-Dwarnings__CLIPPY_HACKERY__
exec cargo "$@"

#!/usr/bin/env bash
# Cargo's runner for `make quick`: runs a test binary only if PALISADE_PACKAGES names its package.
# `cargo test -p` would select other features, and compile our packages again.
[[ " $PALISADE_PACKAGES " != *" $CARGO_PKG_NAME "* ]] || exec "$@"

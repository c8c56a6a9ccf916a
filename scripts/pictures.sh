#!/usr/bin/env bash
# Takes the pictures of README and the manual from the demo, into docs/pictures. Needs root.
#   scripts/pictures.sh [PROGRAM]    without a program, it builds the release
set -euo pipefail
program=$(realpath --canonicalize-missing "${1:-$(dirname "$0")/../target/release/palisade}")
cd "$(dirname "$0")/.."
[ $# -gt 0 ] || make build
scripts/setup.sh test-hosts
scripts/packages.sh pngquant
cd tests/console
PALISADE=$program PALISADE_CONSOLE=http://127.0.0.1:7092 exec npx playwright test --config playwright.pictures.config.ts

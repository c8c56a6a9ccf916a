#!/usr/bin/env bash
# Runs a line of bash with the installed restic, and again with that of Debian 13: scripts/with-each-restic.sh 'restic version'
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/setup.sh restic
for PATH in "$PATH" "$PWD/target/tools/restic-13/usr/bin:$PATH"; do
    restic version
    bash -e -c "${1:?give a line of bash}"
done

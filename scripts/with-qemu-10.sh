#!/usr/bin/env bash
# Runs a command with QEMU 10, as Debian 13 has it, in place of the installed one: scripts/with-qemu-10.sh COMMAND...
# The engine service looks for its programs in PATH, and the tests pass it on.
set -euo pipefail

bin=$(realpath "$(dirname "$0")/..")/target/tools/qemu-10/bin
if ! "$bin/qemu-system-x86_64" --version 2>/dev/null | grep -q 'version 10\.'; then
    echo "with-qemu-10: QEMU 10 is not in $bin; run scripts/setup.sh machines" >&2
    exit 2
fi
PATH=$bin:$PATH exec "${@:?give a command, such as: scripts/nextest.sh run machines::}"

#!/usr/bin/env bash
# Fails unless a program has this version, or one that begins so: scripts/need-version.sh 6.2 btrfs
set -euo pipefail
found=$("${2:?name a version and a program}" --version | sed -n 1p)
[[ "$found." == *[\ v]"$1".* ]] || { echo "this needs $2 in version $1, and it says: $found" >&2; exit 1; }

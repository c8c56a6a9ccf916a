#!/usr/bin/env bash
# Unpacks the root of the reference guest into a folder: tests/guest/unpack.sh FOLDER. Needs the layout of build.sh.
set -euo pipefail
layout=$(dirname "$0")/../../target/tools/reference-guest

# Prints the files of the layout that one of its files refers to.
blobs_of() { grep -o 'sha256:[0-9a-f]*' "$1" | sed "s,sha256:,$layout/blobs/sha256/,"; }

# A manifest names its configuration first, and then its layers.
for layer in $(blobs_of "$(blobs_of "$layout/index.json")" | tail -n +2); do
    tar -C "$1" --numeric-owner -xf "$layer"
done

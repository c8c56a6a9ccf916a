#!/usr/bin/env bash
# Times every page of the console at a host with ten million attacks: console.sh PALISADE
set -euo pipefail
palisade=$(realpath "$1")
folder=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null; wait; rm -rf "$folder"' EXIT

config=$("$palisade" bench query --seed-only --data "$folder/hosts" | awk 'END { print $NF }')
"$palisade" serve --log warn --config "$config" &
until "$palisade" cluster status --config "$config" >/dev/null 2>&1; do
    kill -0 $!
    sleep 1
done
cd "$(dirname "$0")/../console"
PALISADE_CONSOLE=http://127.0.0.1:7091 PALISADE_ONE_TIME_PASSWORDS="$palisade user one-time-password --config $config" \
    npx playwright test --config playwright.bench.config.ts

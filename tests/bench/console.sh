#!/usr/bin/env bash
# Times every page of the console at a host with many attacks: console.sh PALISADE [ROUNDS [ATTACKS]]
set -euo pipefail
palisade=$(realpath "$1") rounds=${2:-3} attacks=${3:-10000000}
folder=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null; wait; rm -rf "$folder"' EXIT

config=$("$palisade" bench query --seed-only --rows "$attacks" --data "$folder/hosts" | awk 'END { print $NF }')
start() {
    "$palisade" serve --log warn --config "$config" &
    until "$palisade" cluster status --config "$config" >/dev/null 2>&1; do
        kill -0 $!
        sleep 1
    done
}

# The host seals the seeded chapters, and starts again for each round, with empty caches.
start
until [ "$(find "$(dirname "$config")/data/chapters" -mindepth 1 -maxdepth 1 | wc -l)" -ge $((attacks / 16384)) ]; do
    kill -0 $!
    sleep 3
done
cd "$(dirname "$0")/../console"
for _ in $(seq "$rounds"); do
    kill $!
    wait $!
    start
    PALISADE_CONSOLE=http://127.0.0.1:7091 PALISADE_ONE_TIME_PASSWORDS="$palisade user one-time-password --config $config" \
        npx playwright test --config playwright.bench.config.ts
done

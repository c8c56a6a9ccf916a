#!/usr/bin/env bash
# Times every page of the console at a host with much data: console.sh PALISADE ROUNDS attacks|servers COUNT
set -euo pipefail
palisade=$(realpath "$1") rounds=$2 kind=$3 count=$4
folder=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null; wait; rm -rf "$folder"' EXIT

case $kind in
attacks) seed=(query --seed-only --rows "$count") chapters=$((count / 16384)) ;;
servers) seed=(day --hours 1 --servers "$count" --customers $((count / 10))) chapters=1 ;;
*) echo "'$kind' is no kind of data; use attacks or servers" >&2 && exit 2 ;;
esac
config=$("$palisade" bench "${seed[@]}" --data "$folder/hosts" | awk 'END { print $NF }')
start() {
    "$palisade" serve --log warn --config "$config" &
    until "$palisade" cluster status --config "$config" >/dev/null 2>&1; do
        kill -0 $!
        sleep 1
    done
}

# The host seals the seeded chapters, and starts again for each round, with empty caches.
start
until [ "$(find "$(dirname "$config")/data/chapters" -mindepth 1 -maxdepth 1 | wc -l)" -ge "$chapters" ]; do
    kill -0 $!
    sleep 3
done
cd "$(dirname "$0")/../console"
for _ in $(seq "$rounds"); do
    kill $!
    wait $!
    start
    PALISADE_CONSOLE=http://127.0.0.1:7091 PALISADE_ONE_TIME_PASSWORDS="$palisade user one-time-password --config $config" \
        npx playwright test --config playwright.bench.config.ts "$kind.spec.ts"
done

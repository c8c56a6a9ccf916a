#!/usr/bin/env bash
# Builds the commit again in a new clone, with another path to Cargo's home and another time zone,
# and compares the files with those that `make release` has written to target/dist.
set -euo pipefail
cd "$(dirname "$0")/.."
here=$PWD kept=target/test-reproducible

[ -z "$(git status --porcelain)" ] || { echo "the tree differs from its commit; commit the changes first" >&2; exit 1; }
[ -e target/dist/SHA256SUMS ] || { echo "target/dist/SHA256SUMS is missing; \`make release\` writes it" >&2; exit 1; }

# Outside the checkout, since Cargo and Node also read the folders above a project.
work=$(mktemp -d -p "${TMPDIR:-/var/tmp}" reproducible-XXXXXX)
trap 'rm -rf --one-file-system "$work"' EXIT
clone=$work/in/another/folder
git clone --quiet --shared --no-checkout . "$clone"
git -C "$clone" switch --quiet --detach "$(git rev-parse HEAD)"
mkdir "$clone/target"
ln -s "$here/target/tools" "$here/target/share" "$clone/target"
ln -s "$(realpath "${CARGO_HOME:-$HOME/.cargo}")" "$work/cargo"
(cd "$clone" && CARGO_HOME=$work/cargo TZ=UTC-14 make release APT_KEY= APT_URL=)

rm -rf $kept
# The apt repository has the same packages, and the time at which it was signed.
if ! diff --recursive --brief --exclude=apt target/dist "$clone/target/dist"; then
    cp -r "$clone/target/dist" $kept
    echo "the two builds differ; compare target/dist with $kept, for example with diffoscope" >&2
    exit 1
fi
cat target/dist/SHA256SUMS
echo "both folders give the same files"

#!/usr/bin/env bash
# Builds an earlier commit, and packs it with its own scripts/package.sh: packed.sh COMMIT FILE.deb
set -euo pipefail
commit=$1 package=$(realpath "$2")
cd "$(dirname "$0")/../../.."
git cat-file -e "$commit^{commit}" || { echo "commit $commit is missing; run git fetch --unshallow" >&2; exit 1; }
source=$package.source
rm -rf "$source"
# A clone, because the package's version has the time of the commit.
git clone --quiet --shared --no-checkout . "$source"
git -C "$source" switch --quiet --detach "$commit"
mkdir -p "$source/target" target/tools
ln -s "$PWD/target/tools" "$PWD/target/share" "$source/target"
today=$PWD
cd "$source"
# With today's profiles and the features of `make test`, it finds its dependencies compiled. The version keeps our own packages apart.
awk '/^\[/ { is_profile = /^\[profile/ } is_profile == (NR != FNR)' Cargo.toml "$today/Cargo.toml" >target/Cargo.toml
mv target/Cargo.toml Cargo.toml
CARGO_BUILD_BUILD_DIR=$today/target CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false \
    cargo build --locked --workspace --bin palisade --test rules --target-dir target
git restore Cargo.toml
scripts/setup.sh package
scripts/package.sh --quick deb target/debug/palisade >/dev/null
mv target/dist/palisade_*.deb "$package"
rm -rf "$source"

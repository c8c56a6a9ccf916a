#!/usr/bin/env bash
# Packs an earlier commit as its install page set it up, as root and all in /etc/palisade:
#   tests/package/older.sh COMMIT FILE.deb [BINARY]
# Without a binary of that commit it is built, once.
set -euo pipefail
cd "$(dirname "$0")/../.."
commit=$1 package=$2 work=$PWD/target/test-package/older
binary=${3:-$work/$commit}
git cat-file -e "$commit^{commit}" || { echo "commit $commit is missing; run git fetch --unshallow" >&2; exit 1; }
if [ $# -lt 3 ] && [ ! -e "$binary" ]; then
    mkdir -p "$work/source"
    git archive "$commit" | tar -x -C "$work/source"
    (cd "$work/source" && CARGO_PROFILE_DEV_DEBUG=false cargo build --locked -p palisade --target-dir "$work/source/target")
    mv "$work/source/target/debug/palisade" "$binary"
    rm -rf "$work/source"
fi

tree=$work/tree
rm -rf "$tree"
umask 022
install -D -s "$binary" "$tree/usr/bin/palisade"
mkdir -p "$tree/DEBIAN" "$tree/usr/lib/systemd/system"
git show "$commit:docs/install.md" | sed -n '/^\[Unit\]/,/^WantedBy/{s|/usr/local|/usr|;p}' \
    >"$tree/usr/lib/systemd/system/palisade.service"
cat >"$tree/DEBIAN/control" <<END
Package: palisade
Version: 0.1.0~0.$commit-1
Architecture: $(dpkg --print-architecture)
Maintainer: The Palisade authors
Depends: libpcap0.8, nftables
Description: Palisade at commit $commit
END
dpkg-deb --root-owner-group -Znone --build "$tree" "$package" >/dev/null
rm -rf "$tree"

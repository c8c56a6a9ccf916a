#!/usr/bin/env bash
# Packs a built program.
#   scripts/package.sh [OPTION...] deb BINARY        the Debian packages palisade and palisade-host
#   scripts/package.sh [OPTION...] release BINARY    those, a tarball and SHA256SUMS
# --out FOLDER      writes there, not to target/dist; what an earlier run has written is replaced
# --quick           compresses little, for a test
# --reproducible    refuses a program that holds a path of this machine, as a debug build does
set -euo pipefail
usage() { echo "usage: $0 [--out FOLDER] [--quick] [--reproducible] deb|release BINARY" >&2; exit 2; }
is_reproducible='' dist=target/dist compressor=xz level=6
while [ $# -gt 2 ]; do
    case $1 in
    --out) dist=$(realpath -m "$2"); shift ;;
    --quick) compressor=zstd level=1 ;;
    --reproducible) is_reproducible=1 ;;
    *) usage ;;
    esac
    shift
done
[[ $# -eq 2 && $1 =~ ^(deb|release)$ && -x $2 ]] || usage
kind=$1 binary=$(realpath "$2")
cd "$(dirname "$0")/.."
umask 022
# The order of files must not depend on the language.
export LC_ALL=C

[ -z "$is_reproducible" ] || scripts/reproducible.sh check "$binary"
version=$(scripts/releases.py version)
number=$("$binary" --version | cut -d' ' -f2)
if [ "$number" != "${version%%[~+]*}" ]; then
    echo "the program has version $number, but the first heading of CHANGELOG.md has ${version%%[~+]*}" >&2
    exit 1
fi

# The files as they are below /usr, for the package and the tarball alike.
fill_stage() {
    local countries=target/share/palisade/countries.mmdb doc=$stage/share/doc/palisade
    [ -e "$countries" ] || { echo "$countries is missing; \`scripts/setup.sh build\` fetches it" >&2; exit 1; }
    install -D -s "$binary" "$stage"/bin/palisade
    install -D -m 644 -t "$stage"/share/palisade "$countries"
    install -D -m 644 -t "$stage"/share/palisade/examples packaging/examples/*
    install -D -m 644 src/engines/images/catalogue/asterisk/trunk-hook "$stage"/share/palisade/examples/asterisk-trunk-hook
    install -D -m 644 -t "$stage"/share/palisade/ansible packaging/ansible/*.yml
    install -t "$stage"/share/palisade/ansible packaging/ansible/inventory.py
    install -D -m 644 -t "$stage"/lib/systemd/system packaging/*.service
    install -D -m 644 -t "$stage"/lib/sysctl.d packaging/60-palisade.conf
    install -D -m 644 packaging/palisade-modules.conf "$stage"/lib/modules-load.d/palisade.conf
    install -D -m 644 -t "$doc" README.md ARCHITECTURE.md SECURITY.md CHANGELOG.md CONTRIBUTING.md LICENSE-MIT LICENSE-APACHE
    cp -r --no-preserve=mode docs "$doc"/docs
    "$binary" manual --out "$stage"/share/man/man1
    gzip -9n "$stage"/share/man/man1/*.1
    mkdir -p "$stage"/share/{bash-completion/completions,zsh/vendor-completions,fish/vendor_completions.d}
    "$binary" completions bash >"$stage"/share/bash-completion/completions/palisade
    "$binary" completions zsh >"$stage"/share/zsh/vendor-completions/_palisade
    "$binary" completions fish >"$stage"/share/fish/vendor_completions.d/palisade.fish
}

# The packages of the libraries that the program loads. The tool only works beside a debian/control.
find_libraries() {
    install -D /dev/null "$work/debian/control"
    (cd "$work" && dpkg-shlibdeps --warnings=0 -O "$stage/bin/palisade") | sed -n 's/^shlibs:Depends=//p'
}

# Packs the folder of that name in $work.
pack() {
    local name=$1 tree=$work/$1 size
    install -D -m 644 -t "$tree/usr/share/doc/$name" packaging/copyright
    # In KiB. What du says depends on the file system.
    size=$(find "$tree/usr" -type f -printf '%s\n' | awk '{ sum += int(($1 + 1023) / 1024) } END { print sum }')
    mkdir -p "$tree/DEBIAN"
    sed "/^#/d; s/@VERSION@/$version-1/; s/@ARCHITECTURE@/$(dpkg --print-architecture)/; s/@SIZE@/$size/; s/@LIBRARIES@/$libraries/" \
        "packaging/debian/$name.control" >"$tree/DEBIAN/control"
    (cd "$tree" && find usr -type f -print0 | sort -z | xargs -0 md5sum >DEBIAN/md5sums)
    find "$tree" -exec touch --no-dereference --date="@$SOURCE_DATE_EPOCH" {} +
    dpkg-deb --root-owner-group -Z$compressor -z$level --build "$tree" "$dist" >/dev/null
}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
stage=$work/palisade/usr
fill_stage
install -D -t "$work/palisade/DEBIAN" packaging/debian/{postinst,prerm,postrm}
libraries=$(find_libraries)

mkdir -p "$dist"
rm -f "$dist"/{palisade_*.deb,palisade-host_*.deb,palisade-*.tar.gz,SHA256SUMS}
# An old repository would offer the packages of the earlier run.
[ ! -e "$dist/apt/palisade.sources" ] || rm -r "$dist/apt"
if [ -e .git ]; then
    SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
fi
# In an archive of the sources, the files have the time of the commit.
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(stat -c %Y CHANGELOG.md)}
pack palisade
pack palisade-host

if [ "$kind" = release ]; then
    name=palisade-$version-linux-$(uname -m)
    sed -i 's|/usr/bin/palisade|/usr/local/bin/palisade|' "$stage"/lib/systemd/system/*.service
    mv "$stage"/share/zsh/{vendor-completions,site-functions}
    tar -C "$stage" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" \
        --transform "s|^|$name/|" -c bin lib share | gzip -n -$level >"$dist/$name.tar.gz"
    (cd "$dist" && sha256sum -- *.deb *.tar.gz >SHA256SUMS)
fi
ls -1 "$dist"/*

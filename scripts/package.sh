#!/usr/bin/env bash
# Packs a built program into target/dist.
#   scripts/package.sh deb BINARY        the Debian package
#   scripts/package.sh release BINARY    that, a tarball and SHA256SUMS
# With --reproducible in front, it refuses a program that holds a path of this machine, as a debug build does.
set -euo pipefail
is_reproducible=
[ "${1:-}" != --reproducible ] || { is_reproducible=1; shift; }
[[ $# -eq 2 && $1 =~ ^(deb|release)$ && -x $2 ]] || { echo "usage: $0 [--reproducible] deb|release BINARY" >&2; exit 2; }
kind=$1 binary=$(realpath "$2")
cd "$(dirname "$0")/.."
umask 022
# The order of files must not depend on the language.
export LC_ALL=C
stage=target/stage dist=target/dist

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
    [ -e "$countries" ] || { echo "$countries is missing; \`make setup\` fetches it" >&2; exit 1; }
    install -D -s "$binary" $stage/bin/palisade
    install -D -m 644 -t $stage/share/palisade "$countries"
    install -D -m 644 -t $stage/share/palisade/examples packaging/examples/*
    install -D -m 644 -t $stage/lib/systemd/system packaging/*.service
    install -D -m 644 -t $stage/lib/sysctl.d packaging/60-palisade.conf
    install -D -m 644 -t $doc README.md ARCHITECTURE.md SECURITY.md CHANGELOG.md CONTRIBUTING.md LICENSE-MIT LICENSE-APACHE
    cp -r --no-preserve=mode docs $doc/docs
    "$binary" manual --out $stage/share/man/man1
    gzip -9n $stage/share/man/man1/*.1
    mkdir -p $stage/share/{bash-completion/completions,zsh/vendor-completions,fish/vendor_completions.d}
    "$binary" completions bash >$stage/share/bash-completion/completions/palisade
    "$binary" completions zsh >$stage/share/zsh/vendor-completions/_palisade
    "$binary" completions fish >$stage/share/fish/vendor_completions.d/palisade.fish
}

rm -rf $stage $dist
mkdir -p $dist
fill_stage
if [ -e .git ]; then
    SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
fi
# In an archive of the sources, the files have the time of the commit.
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(stat -c %Y CHANGELOG.md)}
target/tools/cargo-deb/bin/cargo-deb deb --quiet --no-build --no-strip --locked -p palisade \
    --compress-system --deb-version "$version-1" --output $dist/ >/dev/null

if [ "$kind" = release ]; then
    install -m 644 -t $stage/share/doc/palisade packaging/copyright
    name=palisade-$version-linux-$(uname -m)
    sed -i 's|/usr/bin/palisade|/usr/local/bin/palisade|' $stage/lib/systemd/system/*.service
    mv $stage/share/zsh/{vendor-completions,site-functions}
    tar -C $stage --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" \
        --transform "s|^|$name/|" -c bin lib share | gzip -n >"$dist/$name.tar.gz"
    (cd $dist && sha256sum -- *.deb *.tar.gz >SHA256SUMS)
fi
ls -1 $dist/*

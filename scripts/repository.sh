#!/usr/bin/env bash
# Writes a signed apt repository, which any web server can serve: scripts/repository.sh KEY URL FOLDER PACKAGE...
# KEY names a secret key of gpg, and URL is where the folder will be served. Both go into the folder's
# palisade.sources, the one file that a host needs. An earlier repository in FOLDER is replaced.
set -euo pipefail
umask 022
export LC_ALL=C
fail() { printf '%s\n' "$@" >&2; exit 2; }
[ $# -ge 4 ] || fail "usage: $0 KEY URL FOLDER PACKAGE..."
key=$1 url=${2%/} folder=$(realpath -m "$3")
shift 3

[[ $url =~ ^(https?://|file:/)[^[:space:]\#?]+$ ]] ||
    fail "'$url' is not the address at which the repository will be served; write it as APT_URL=https://apt.example.com"
[ ! -e "$folder" ] || [ -e "$folder/palisade.sources" ] || [ -z "$(ls -A "$folder")" ] ||
    fail "'$folder' holds something else than a repository of Palisade; name a new folder"

# A capital S among the abilities: the key or one of its subkeys can sign today.
fingerprint=$(gpg --batch --with-colons --list-secret-keys -- "$key" 2>/dev/null |
    awk -F: '$1 == "sec" { signs = $12 ~ /S/ } $1 == "fpr" && signs { print $10; signs = 0 }') || true
[[ -n $key && -n $fingerprint ]] ||
    fail "gpg has no secret key '$key' that can sign; write APT_KEY=FINGERPRINT with one of \`gpg --list-secret-keys\`, or make one:" \
        "    gpg --quick-generate-key 'Palisade packages' ed25519 sign never"
[[ $fingerprint != *$'\n'* ]] || fail "'$key' names several keys; write APT_KEY=FINGERPRINT with one of these:" "$fingerprint"

fill_pool() {
    local package name
    for package in "$@"; do
        name=$(dpkg-deb --show --showformat="\${Package}_\${Version}_\${Architecture}.deb" "$package" 2>/dev/null) ||
            fail "'$package' is not a Debian package, such as palisade_0.2.0-1_amd64.deb"
        [ ! -e "$new/pool/$name" ] || cmp --quiet "$package" "$new/pool/$name" ||
            fail "'$package' has the name and version of another package, but other contents; leave one out"
        install -D -m 644 "$package" "$new/pool/$name"
    done
}

# Without Valid-Until, since nothing signs it again between two releases.
release() {
    local index
    printf '%s\n' 'Origin: Palisade' 'Label: Palisade' 'Suite: stable' 'Codename: stable' "Date: $(date --utc --rfc-email)" \
        "Architectures: $architectures" 'Components: main' 'SHA256:'
    for index in dists/stable/main/*/Packages; do
        echo " $(sha256sum <"$index" | cut -d' ' -f1) $(stat -c %s "$index") ${index#dists/stable/}"
    done
}

sources() {
    printf '%s\n' "# The packages of Palisade, signed by the key $fingerprint." 'Types: deb' "URIs: $url" 'Suites: stable' \
        'Components: main' 'Signed-By:'
    gpg --batch --armor --export-options export-minimal --export "$fingerprint" | sed 's/^$/./; s/^/ /'
}

# Beside the folder, so that a failure leaves the earlier repository whole.
mkdir -p "${folder%/*}/"
new=$(mktemp -d "$folder.XXXXXX")
trap 'rm -rf "$new"' EXIT
chmod 755 "$new"
fill_pool "$@"
cd "$new"
architectures=$(basename --suffix=.deb pool/* | cut -d_ -f3 | sort -u | paste -sd' ')
for architecture in $architectures; do
    mkdir -p "dists/stable/main/binary-$architecture"
    dpkg-scanpackages --multiversion --hash sha256 --arch "$architecture" pool >"dists/stable/main/binary-$architecture/Packages"
done
release >Release
gpg --local-user "$fingerprint" --digest-algo SHA512 --output dists/stable/InRelease --clearsign Release
sources >palisade.sources
mkdir -p "$folder"
rm -rf "$folder"/{pool,dists}
mv palisade.sources pool dists "$folder"
echo "Serve $folder at $url. It is signed by the key $fingerprint."

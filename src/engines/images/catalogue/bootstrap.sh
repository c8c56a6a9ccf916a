# Installs Debian's packages into a tar archive: bootstrap.sh RELEASE PACKAGES ARCHIVE
# The archive holds no configuration of a template, and nothing that identifies one machine.
# The single quotes hold variables of apt and of the hook.
# shellcheck shell=sh disable=SC2016
set -eu
umask 022
release=$1 packages=$2 archive=$3

# Prints the host's mirror for the archive with the label $1, or else the address $2. Guests get the
# same mirror, so a local path or an address with a password is not used.
mirror() {
    apt-get indextargets --format '$(REPO_URI)' "Label: $1" 2>/dev/null |
        grep -m1 -E '^https?://[^@]+$' || echo "$2"
}
main=$(mirror Debian http://deb.debian.org/debian)
security=$(mirror Debian-Security http://deb.debian.org/debian-security)
deb='deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]'

# A host whose mirror is a snapshot has turned these checks off.
date_checks=$(apt-config dump Acquire::Check-Valid-Until Acquire::Check-Date)
proxy=
eval "$(apt-config shell proxy Acquire::http::Proxy)"
case $proxy in http*) export http_proxy="$proxy" ;; esac

clean_up='cd "$1"
rm -f etc/hostname etc/resolv.conf etc/ssh/ssh_host_* etc/dpkg/dpkg.cfg.d/99mmdebstrap
rm -f var/lib/dbus/machine-id var/lib/systemd/random-seed var/cache/debconf/*-old
: >etc/machine-id'

exec mmdebstrap --quiet --mode=root --variant=apt --format=tar --include="$packages" \
    --aptopt="$date_checks Acquire::Languages none;" \
    --dpkgopt=force-unsafe-io \
    --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-include=/usr/share/doc/*/copyright' \
    --dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt='path-exclude=/usr/share/info/*' \
    --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-include=/usr/share/man/man[1-8]' \
    --customize-hook="$clean_up" "$release" "$archive" \
    "$deb $main $release main" "$deb $main $release-updates main" \
    "$deb $security $release-security main"

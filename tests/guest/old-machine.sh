#!/usr/bin/env bash
# The root of an ordinary Debian machine with a telephone system, for the lab test_moving_in.py: tests/guest/old-machine.sh ARCHIVE
# Its packages are whole and have their stock units.
set -euo pipefail
archive=$1

# shellcheck disable=SC2016 # A variable of apt.
mirror=${DEBIAN_MIRROR:-$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)}
source="deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${mirror:-http://deb.debian.org/debian} sid main"
dates=$(apt-config dump Acquire::Check-Valid-Until Acquire::Check-Date)
packages=systemd-sysv,dbus,udev,ifupdown,iproute2,procps,tzdata,cron,nftables
packages+=,rsync,openssh-server,asterisk,mariadb-server,apache2,fail2ban,python3-systemd

unshare --mount --pid --mount-proc --kill-child mmdebstrap --mode=root --variant=apt --format=tar \
    --aptopt="$dates Acquire::Languages none;" --dpkgopt=force-unsafe-io --include="$packages" sid "$archive.new" "$source"
mv "$archive.new" "$archive"

#!/usr/bin/env bash
# The packages of the reference guest, as an archive of its root: tests/guest/packages.sh SUITE ARCHIVE
# A change of this file installs them again, which takes a minute. The configuration is in root/.
set -euo pipefail
suite=$1 archive=$2

# shellcheck disable=SC2016 # A variable of apt.
mirror=${DEBIAN_MIRROR:-$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)}
source="deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${mirror:-http://deb.debian.org/debian} $suite main"
# A machine whose mirror is a snapshot has told its apt so.
dates=$(apt-config dump Acquire::Check-Valid-Until Acquire::Check-Date)

series=
[ "$suite" != bullseye ] || series=-10.5
packages=systemd-sysv,dbus,iproute2,procps,adduser,unixodbc,odbc-mariadb,asterisk-config
packages+=,mariadb-server-core$series,mariadb-client-core$series
# Asterisk's modules depend on a hundred packages that the guest never loads. So apt installs only
# the libraries of Asterisk itself, and dpkg installs Asterisk.
libraries='?name(^lib)?reverse-depends(?exact-name(asterisk))'
finish=$(cat <<'HOOK'
set -e
cd "$1/tmp"
APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get download -qq -o APT::Sandbox::User=root asterisk asterisk-modules
chroot "$1" sh -euc '
    dpkg --force-depends --install /tmp/*.deb
    adduser --quiet --system --group --no-create-home mysql
    install -d -o mysql -g mysql /var/lib/mysql
    mariadb-install-db --no-defaults --user=mysql --datadir=/var/lib/mysql --skip-test-db --skip-name-resolve --force \
        --innodb-log-file-size=4M --innodb-autoextend-increment=4 --innodb-undo-tablespaces=0
    cd /usr/share
    rm -rf doc/* man/* info/* locale/* lintian bash-completion zsh /usr/lib/*/gconv /var/lib/dpkg/info/* /var/cache/debconf/*
    # mmdebstrap keeps its configuration of apt in /tmp. Without it, it would clean the lists of the host.
    rm -rf /tmp/*.deb /etc/asterisk/* /etc/hostname /var/lib/dbus/machine-id
    find /usr/bin -type f \( -name "mariadb-*" -o -name innochecksum -o -name my_print_defaults -o -name resolveip \) -delete
    : >/etc/machine-id
    : >/etc/resolv.conf'
HOOK
)

# In namespaces of its own, its mounts and its processes end with it.
unshare --mount --pid --mount-proc --kill-child mmdebstrap --mode=root --variant=essential --format=tar \
    --aptopt="$dates Acquire::Languages none;" --dpkgopt=force-unsafe-io \
    --include="$packages" --include="$libraries" --customize-hook="$finish" "$suite" "$archive" "$source"

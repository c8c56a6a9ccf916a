#!/usr/bin/env bash
# Makes a minimal Debian with systemd: debian_root.sh SUITE FOLDER
# The machines of the test have no route to a mirror, so apt's cache gets what they will install.
set -euo pipefail
suite=$1 root=$2
later='libpcap0.8 nftables openssh-server openssh-client libpam-systemd man-db logrotate zsh fish lxc btrfs-progs busybox-static'
later+=" ansible-core python3-apt ifupdown"
later+=$(sed -n 's/^Depends: palisade,//p' "$(dirname "$0")/../../../packaging/debian/palisade-host.control" | tr -d ,)

# shellcheck disable=SC2016 # A variable of apt.
mirror=${DEBIAN_MIRROR:-$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)}
if [ -z "$mirror" ]; then
    echo "apt knows no mirror of Debian here; run apt-get update, or set DEBIAN_MIRROR" >&2
    exit 1
fi
mkdir -p "${root%/*}"
rm -rf --one-file-system "$root.new"

# In a mount namespace of its own, so that an interruption leaves no mount.
unshare --mount mmdebstrap --quiet --mode=root --variant=minbase --skip=cleanup/apt \
    --include=systemd,systemd-sysv,dbus,iproute2,procps,curl,wget,ca-certificates \
    --aptopt='APT::Install-Recommends false' --dpkgopt=force-unsafe-io \
    --customize-hook="APT_CONFIG=\$MMDEBSTRAP_APT_CONFIG apt-get install -qq --download-only $later" \
    "$suite" "$root.new" "deb $mirror $suite main"
: >"$root.new/etc/resolv.conf"
mv "$root.new" "$root"

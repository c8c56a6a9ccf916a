#!/usr/bin/env bash
# Installs missing Debian packages without starting their services: scripts/packages.sh PACKAGE...
# The tests start Kamailio and others themselves; a running service would occupy port 5060.
set -euo pipefail

say() { printf 'setup: %s\n' "$*"; }

find_missing() {
    local package
    missing=()
    for package in "$@"; do
        dpkg-query -W -f='${Status}' "$package" 2>/dev/null | grep -q 'ok installed' || missing+=("$package")
    done
}

find_missing "$@"
[ ${#missing[@]} -eq 0 ] && exit
# Suites run side by side, and apt does not wait for another.
exec 9<"${BASH_SOURCE[0]}"
flock 9
as_root=()
if [ "$(id -u)" -ne 0 ]; then
    as_root=(sudo)
    say "root is needed once, to install packages"
fi

# Debian's packages ask policy-rc.d before they start a service; 101 forbids it. An existing policy
# is kept.
install=$(cat <<'ROOT'
policy=$1 mark='# From scripts/packages.sh, for the time of an installation.'
shift
if [ ! -e "$policy" ] || grep -qF "$mark" "$policy"; then
    trap 'rm -f "$policy"' EXIT
    printf '#!/bin/sh\n%s\nexit 101\n' "$mark" >"$policy"
    chmod 755 "$policy"
fi
export DEBIAN_FRONTEND=noninteractive
apt-get update -qq
apt-get install -y -qq --no-install-recommends "$@" >/dev/null
# The new services must not start at the next boot either.
for package in "$@"; do
    service=${package/#bird2/bird}
    [ ! -e "/etc/init.d/$service" ] || update-rc.d "$service" disable
    case $package in
    ceph-common) systemctl --quiet disable ceph.target rbdmap.service || true ;;
    ceph-mon | ceph-osd | ceph-mgr) systemctl --quiet disable "$package.target" || true ;;
    esac
done
ROOT
)
# apt removes a package that does not fit the new ones, such as a qemu-utils from the backports. The
# second pass brings it back in the version that fits.
for _ in first second; do
    say "installing with apt: ${missing[*]}"
    "${as_root[@]}" bash -euc "$install" packages "${POLICY_RC_D:-/usr/sbin/policy-rc.d}" "${missing[@]}" 9<&-
    find_missing "$@"
    [ ${#missing[@]} -ne 0 ] || exit 0
done
say "apt cannot install these beside the others: ${missing[*]}" >&2
exit 1

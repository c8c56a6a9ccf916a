# Upgrades a server's packages with apt: sh upgrade.sh DOWNLOAD-SECONDS LOCK-SECONDS UNCHANGED-CODE
# It fails with UNCHANGED-CODE as long as apt has not called dpkg.
# shellcheck shell=sh
downloads_end=$(($(date +%s) + $1)) lock_seconds=$2 unchanged=$3
export LC_ALL=C.UTF-8 LANGUAGE=C DEBIAN_FRONTEND=noninteractive UCF_FORCE_CONFFOLD=1
export APT_LISTCHANGES_FRONTEND=none APT_LISTBUGS_FRONTEND=none

if ! command -v apt-get >/dev/null; then
    echo 'This server has no apt-get; name the command that updates it.' >&2
    exit "$unchanged"
fi
folder=$(mktemp -d) || exit "$unchanged"
trap 'rm -rf "$folder"' EXIT
touch "$folder/before-dpkg" || exit "$unchanged"

give_up() {
    echo "$1" >&2
    [ ! -e "$folder/before-dpkg" ] || exit "$unchanged"
    exit 100
}

# Repeats a call while apt is locked. apt's own option waits for only two of its four locks.
when_unlocked() {
    wait_ends=$(($(date +%s) + lock_seconds)) has_waited=
    [ "$wait_ends" -le "$downloads_end" ] || wait_ends=$downloads_end
    while :; do
        "$@" 2>"$folder/errors"
        code=$?
        [ "$code" != 0 ] || break
        grep -q '^E: Could not get lock' "$folder/errors" || break
        [ "$(($(date +%s) + 3))" -lt "$wait_ends" ] || break
        [ -n "$has_waited" ] || echo 'Waiting for another program that has locked apt.'
        has_waited=yes
        sleep 2
    done
    cat "$folder/errors" >&2
    return "$code"
}

download() {
    seconds=$((downloads_end - $(date +%s)))
    [ "$seconds" -gt 0 ] && timeout "$seconds" apt-get -q "$@" && return
    [ "$(date +%s)" -lt "$downloads_end" ] || echo 'The time for downloads is over.' >&2
    return 1
}

# An apt before 2.1.16 ignores the option, and only warns of a mirror that has failed.
if ! when_unlocked download -o APT::Update::Error-Mode=any update ||
    grep -q '^W: Failed to fetch' "$folder/errors"; then
    give_up 'The lists of packages were not renewed.'
fi
when_unlocked download -y --with-new-pkgs --download-only upgrade || give_up 'The packages were not downloaded.'
when_unlocked apt-get -q -y --with-new-pkgs -o Dpkg::Use-Pty=0 \
    -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold \
    -o "DPkg::Pre-Invoke::=rm -f '$folder/before-dpkg'" upgrade || give_up 'The packages were not all installed.'

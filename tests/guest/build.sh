#!/usr/bin/env bash
# Builds the reference guest, Debian with systemd, Asterisk and MariaDB, unless it is up to date. Needs root.
#   target/tools/reference-guest           an OCI layout of two layers: the packages, and root/
#   target/tools/reference-guest-packages  the first layer, which is slow to build, and its suite
# GUEST_SUITE=sid or GUEST_SUITE=bullseye builds from that suite alone. The result stays until another suite is named.
# Its SIP passwords are public and its database has none: it belongs in the namespaces of a test.
set -euo pipefail
cd "$(dirname "$0")/../.."
umask 022
layout=target/tools/reference-guest packages=target/tools/reference-guest-packages
# Asterisk 22 and Asterisk 16; Debian 12 and 13 have none. The Release file of sid expires after a week,
# so apt refuses it on a mirror that lags. That of bullseye does not expire.
suites=(sid bullseye)
# What fails in a container, or only costs time.
masked=({sys-kernel-{config,debug,tracing},tmp,dev-mqueue}.mount systemd-{journald-audit,logind-varlink}.socket
    systemd-{logind,firstboot,journal-catalog-update}.service ldconfig.service {getty,timers}.target)

say() { printf 'setup: %s\n' "$*"; }
digest() { sha256sum | cut -d' ' -f1; }

# Links a file into the new layout, and prints its descriptor: blob FILE TYPE [DIGEST]
blob() {
    local sum=${3:-$(digest <"$1")}
    ln "$1" "$layout.new/blobs/sha256/$sum"
    printf '{"mediaType":"application/vnd.oci.image.%s","digest":"sha256:%s","size":%d}' "$2" "$sum" "$(stat -c %s "$1")"
}

install_packages() {
    local suite
    rm -rf $packages
    mkdir $packages
    for suite in "${suites[@]}"; do
        say "building the reference guest from Debian $suite (about 60 MB to fetch)"
        if tests/guest/packages.sh "$suite" $packages/root.tar >"$packages/$suite.log" 2>&1; then
            echo "$suite" >$packages/suite
            digest <$packages/root.tar >$packages/digest
            return
        fi
        say "that failed: $(grep -m1 '^E:' "$packages/$suite.log" || true); see $packages/$suite.log"
    done
    return 1
}

write_layout() {
    local draft=$layout.new/draft unit layers config
    rm -rf $layout.new
    mkdir -p $layout.new/blobs/sha256 $draft
    cp -r tests/guest/root $draft
    for unit in "${masked[@]}"; do ln -s /dev/null "$draft/root/etc/systemd/system/$unit"; done
    tar -C $draft/root --owner=0 --group=0 --mode=u=rwX,go=rX -cf $draft/root.tar etc
    layers=$(blob $packages/root.tar layer.v1.tar "$(cat $packages/digest)"),$(blob $draft/root.tar layer.v1.tar)
    printf '{"architecture":"%s","os":"linux","config":%s,"rootfs":{"type":"layers","diff_ids":["sha256:%s","sha256:%s"]}}' \
        "$(dpkg --print-architecture)" '{"Cmd":["/sbin/init"],"StopSignal":"SIGRTMIN+3"}' \
        "$(cat $packages/digest)" "$(digest <$draft/root.tar)" >$draft/config
    config=$(blob $draft/config config.v1+json)
    printf '{"schemaVersion":2,"config":%s,"layers":[%s]}' "$config" "$layers" >$draft/manifest
    printf '{"schemaVersion":2,"manifests":[%s]}' "$(blob $draft/manifest manifest.v1+json)" >$layout.new/index.json
    echo '{"imageLayoutVersion":"1.0.0"}' >$layout.new/oci-layout
    rm -rf $draft $layout
    mv $layout.new $layout
}

if [ -n "${GUEST_SUITE:-}" ]; then
    [[ " ${suites[*]} " = *" $GUEST_SUITE "* ]] || { say "GUEST_SUITE: '$GUEST_SUITE' is not one of: ${suites[*]}"; exit 2; }
    suites=("$GUEST_SUITE")
fi
mkdir -p target/tools
exec 9>$layout.lock
flock 9
recipe=$(digest <tests/guest/packages.sh)
if [ "$(cat $packages/recipe 2>/dev/null)" != "$recipe" ] || [[ " ${suites[*]} " != *" $(cat $packages/suite) "* ]]; then
    install_packages
    echo "$recipe" >$packages/recipe
fi
recipe=$(find tests/guest/root tests/guest/build.sh $packages/digest -type f -exec sha256sum {} + | LC_ALL=C sort | digest)
if [ "$(cat $layout/recipe 2>/dev/null)" != "$recipe" ]; then
    write_layout
    echo "$recipe" >$layout/recipe
fi

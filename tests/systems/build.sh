#!/usr/bin/env bash
# Makes what the emulated machine boots: tests/systems/build.sh FOLDER [kernel|root]
#   FOLDER/kernel  Debian 13's kernel with the modules of OpenZFS, which Debian has only as source
#   FOLDER/root    Debian 13 with systemd, AppArmor, LXC and the tools of both stores
# The modules take ten minutes of one processor, once. A build that was interrupted goes on where it was.
set -euo pipefail
mkdir -p "$1"
folder=$(realpath "$1") builder=$(realpath "$1")/builder

say() { printf 'setup: %s\n' "$*"; }

# debian FOLDER PACKAGES [OPTION...]
debian() {
    local root=$1 packages=$2 mirror
    shift 2
    # shellcheck disable=SC2016 # A variable of apt.
    mirror=${DEBIAN_MIRROR:-$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)}
    [ -n "$mirror" ] || { say "apt knows no mirror of Debian here; run apt-get update, or set DEBIAN_MIRROR"; exit 1; }
    rm -rf --one-file-system "$root.new"
    # In a mount namespace of its own, so that an interruption leaves no mount.
    unshare --mount mmdebstrap --quiet --mode=root --variant=minbase --include="$packages" \
        --aptopt='APT::Install-Recommends false' --dpkgopt=force-unsafe-io "$@" \
        trixie "$root.new" "deb $mirror trixie main contrib"
    mv "$root.new" "$root"
}

in_builder() {
    # shellcheck disable=SC2016 # For the inner shell.
    unshare --mount --pid --fork --kill-child --mount-proc="$builder/proc" \
        chroot "$builder" env -i PATH=/usr/sbin:/usr/bin KCFLAGS=-g0 bash -euc 'cd /usr/src/zfs-*; eval "$0"' "$1" >>"$folder/build.log" 2>&1 ||
        { tail -n 20 "$folder/build.log" >&2; exit 1; }
}

make_kernel() {
    local release new=$folder/kernel.new
    [ ! -d "$folder/kernel" ] || return 0
    say "building OpenZFS for Debian 13's kernel in $folder"
    # Both packages are only unpacked: to install them would build an initrd, and the modules with debugging data.
    # shellcheck disable=SC2016 # For the hook's shell.
    [ -d "$builder" ] || debian "$builder" gcc,libc6-dev,make,file,kmod,linux-headers-cloud-amd64 --customize-hook='
        set -e; export APT_CONFIG=$MMDEBSTRAP_APT_CONFIG; cd "$1/tmp"
        apt-get download -qq zfs-dkms "linux-image-$(ls "$1/usr/lib/modules")"
        dpkg -x zfs-dkms_*.deb "$1"; dpkg -x linux-image-*.deb "$1/image"'
    release=$(ls "$builder/usr/lib/modules")
    # Beside this file the kernel's build wants debugging data in every module.
    rm -f "$builder/usr/src/linux-headers-$release/vmlinux"
    in_builder "[ -e configured ] || ./configure --with-config=kernel --disable-dependency-tracking \
        --with-linux=/lib/modules/$release/source --with-linux-obj=/lib/modules/$release/build; touch configured"
    in_builder "make -C module -j${JOBS:-$(nproc)}"
    rm -rf "$new"
    mkdir -p "$new/lib"
    cp -a "$builder/image/usr/lib/modules" "$new/lib/"
    cp "$builder/image/boot/vmlinuz-$release" "$new/vmlinuz"
    install -D -m 644 -t "$new/lib/modules/$release/extra" "$builder"/usr/src/zfs-*/module/{spl,zfs}.ko
    mv "$new" "$folder/kernel"
    rm -rf --one-file-system "$builder"
}

make_root() {
    local packages='systemd systemd-sysv dbus udev kmod apparmor iproute2 procps netbase nftables libpcap0.8t64 curl ca-certificates'
    packages+=' lxc busybox-static btrfs-progs zfsutils-linux e2fsprogs qemu-utils acl attr xz-utils zstd openssl python3-minimal'
    packages+=' lxcfs tzdata openssh-client skopeo umoci libcap2-bin ceph-common ceph-mon ceph-osd'
    [ "$(cat "$folder/root.packages" 2>/dev/null)" != "$packages" ] || return 0
    say "making Debian 13 in $folder"
    rm -rf --one-file-system "$folder/root" "$folder/root.packages"
    debian "$folder/root" "$packages"
    echo "$packages" >"$folder/root.packages"
}

# Runs that overlap build each part only once.
for part in ${2:-kernel root}; do
    (flock 9; "make_$part") 9>"$folder/$part.lock"
done

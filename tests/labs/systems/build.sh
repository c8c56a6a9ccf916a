#!/usr/bin/env bash
# Makes what the machines of the tests boot: tests/labs/systems/build.sh FOLDER [PARTS]
#   kernel            Debian 13's kernel with the modules of OpenZFS, which Debian has only as source
#   root              Debian 13 with systemd, AppArmor, LXC and the tools of both stores
#   bookworm, trixie  that Debian with its own kernel, LXC and QEMU, as a host for the suite under KVM
# The modules take ten minutes of one processor, once. A build that was interrupted goes on where it was.
set -euo pipefail
mkdir -p "$1"
folder=$(realpath "$1") builder=$(realpath "$1")/builder

say() { printf 'setup: %s\n' "$*"; }

# debian SUITE FOLDER PACKAGES [OPTION...]
debian() {
    local suite=$1 root=$2 packages=$3 mirror
    shift 3
    # shellcheck disable=SC2016 # A variable of apt.
    mirror=${DEBIAN_MIRROR:-$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)}
    [ -n "$mirror" ] || { say "apt knows no mirror of Debian here; run apt-get update, or set DEBIAN_MIRROR"; exit 1; }
    rm -rf --one-file-system "$root.new"
    # In a mount namespace of its own, so that an interruption leaves no mount.
    unshare --mount mmdebstrap --quiet --mode=root --variant=minbase --include="$packages" \
        --aptopt='APT::Install-Recommends false' --dpkgopt=force-unsafe-io "$@" \
        "$suite" "$root.new" "deb $mirror $suite main contrib"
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
    [ -d "$builder" ] || debian trixie "$builder" gcc,libc6-dev,make,file,kmod,linux-headers-cloud-amd64 --customize-hook='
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
    debian trixie "$folder/root" "$packages"
    echo "$packages" >"$folder/root.packages"
}

# make_host SUITE LIBPCAP
make_host() {
    local root=$folder/$1 packages="systemd systemd-sysv dbus udev kmod apparmor iproute2 iputils-ping procps netbase nftables $2"
    packages+=' lxc lxcfs busybox-static btrfs-progs dnsmasq-base qemu-system-x86 qemu-utils tzdata'
    [ "$(cat "$root.packages" 2>/dev/null)" != "$packages" ] || return 0
    say "making a host with Debian $1 in $folder"
    rm -rf --one-file-system "$root" "$root.packages"
    # The kernel is only unpacked, since it needs no initrd.
    # shellcheck disable=SC2016 # For the hook's shell.
    debian "$1" "$root" "$packages" --dpkgopt='path-exclude=/usr/share/locale/*' --customize-hook='
        set -e; export APT_CONFIG=$MMDEBSTRAP_APT_CONFIG; cd "$1/tmp"
        image=$(apt-cache depends linux-image-cloud-amd64 | sed -n "s/.*Depends: \(linux-image-[0-9].*\)/\1/p")
        apt-get download -qq "$image"; dpkg -x linux-image-*.deb image
        cp image/boot/vmlinuz-* "$1/vmlinuz"; cp -a "$(find image -path "*/lib/modules" -prune)" "$1/usr/lib"
        rm -r image linux-image-*.deb'
    echo "$packages" >"$root.packages"
}

make_bookworm() { make_host bookworm libpcap0.8; }
make_trixie() { make_host trixie libpcap0.8t64; }

# Runs that overlap build each part only once.
for part in ${2:-kernel root}; do
    (flock 9; "make_$part") 9>"$folder/$part.lock"
done

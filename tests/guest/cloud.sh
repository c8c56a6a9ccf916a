#!/usr/bin/env bash
# Builds target/tools/cloud-disk/disk.qcow2 from Debian's packages, unless it is up to date: a disk
# with cloud-init that boots by BIOS and by UEFI, as a cloud image does. It has the reference guest
# in /var/lib/machines/pbx, since Debian 12 has no Asterisk. Needs root, mmdebstrap and the result of build.sh.
set -euo pipefail
cd "$(dirname "$0")/../.."
umask 022
PATH=$PATH:/usr/sbin
folder=$PWD/target/tools/cloud-disk
layout=target/tools/reference-guest
recipe=$(cat tests/guest/cloud.sh $layout/index.json | sha256sum)
[ "$(cat "$folder/recipe" 2>/dev/null)" != "$recipe" ] || exit 0
echo "setup: building a disk with cloud-init in $folder"
draft=$folder/draft root=$folder/draft/root
rm -rf "$folder"
mkdir -p "$draft"

packages=linux-image-cloud-amd64,systemd-sysv,systemd-resolved,udev,dbus,netplan.io,iproute2,openssh-server,sudo
packages+=,qemu-guest-agent,systemd-container,cloud-init,cloud-guest-utils,e2fsprogs,fdisk,grub-pc-bin,grub-efi-amd64-bin,dosfstools,mtools
# shellcheck disable=SC2016 # apt expands this.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' | head -1)
eval "$(apt-config shell proxy Acquire::http::Proxy)"
case ${proxy:-} in http*) export http_proxy=$proxy ;; esac
mmdebstrap --quiet --mode=root --variant=apt --include="$packages" --dpkgopt=force-unsafe-io \
    --aptopt="$(apt-config dump Acquire::Check-Valid-Until Acquire::Check-Date)" \
    --dpkgopt='path-exclude=/usr/share/locale/*' bookworm "$root" "${mirror:-http://deb.debian.org/debian}"

mkdir -p "$root/var/lib/machines/pbx"
tests/guest/unpack.sh "$root/var/lib/machines/pbx"
echo 'LABEL=root / ext4 defaults 0 1' >"$root/etc/fstab"
echo LANG=C.UTF-8 >"$root/etc/default/locale"
cat >"$root/boot/start.cfg" <<'GRUB'
search --label root --set root
linux /vmlinuz root=LABEL=root console=ttyS0 quiet
initrd /initrd.img
boot
GRUB
# shellcheck disable=SC2016 # The guest's shell expands this.
chroot "$root" sh -ec '
    systemctl --quiet enable systemd-networkd
    rm -f /etc/ssh/ssh_host_*; : >/etc/machine-id
    modules="part_msdos ext2 search linux boot"
    grub-mkimage -O i386-pc -c /boot/start.cfg -p / -o /boot/core.img biosdisk $modules
    grub-mkimage -O x86_64-efi -c /boot/start.cfg -p / -o /boot/BOOTX64.EFI $modules
    mkfs.fat -C /boot/esp 8192 >/dev/null
    mmd -i /boot/esp ::EFI ::EFI/BOOT
    mcopy -i /boot/esp /boot/BOOTX64.EFI ::EFI/BOOT
    truncate -s 1536M /boot/disk
    printf "1MiB,8MiB,ef\n9MiB,,83,*\n" | sfdisk --quiet /boot/disk'
mv "$root"/boot/{disk,esp,core.img} "$draft"
dd status=none conv=notrunc of="$draft/disk" if="$root/usr/lib/grub/i386-pc/boot.img" bs=440 count=1
dd status=none conv=notrunc of="$draft/disk" if="$draft/core.img" bs=512 seek=1
dd status=none conv=notrunc of="$draft/disk" if="$draft/esp" bs=1M seek=1
mke2fs -q -F -t ext4 -L root -E offset=$((9 << 20)) -d "$root" "$draft/disk" 1527M >/dev/null
qemu-img convert -f raw -O qcow2 "$draft/disk" "$folder/disk.qcow2"
rm -rf "$draft"
echo "$recipe" >"$folder/recipe"

#!/usr/bin/env bash
# Makes the reference guest a virtual machine, target/tools/reference-machine, unless it is up to date.
# Needs root, the layout of build.sh and target/tools/guest-kernel.
set -euo pipefail
cd "$(dirname "$0")/../.."
umask 022
layout=target/tools/reference-guest kernel=target/tools/guest-kernel machine=target/tools/reference-machine

# Labs run side by side.
exec 9>$machine.lock
flock 9
recipe=$(cat $layout/index.json $kernel/vmlinuz tests/guest/{machine,initrd}.sh | sha256sum)
[ "$(cat $machine/recipe 2>/dev/null)" != "$recipe" ] || exit 0
echo "setup: making the reference guest a virtual machine in $machine"
draft=$machine.new/draft
rm -rf $machine.new
mkdir -p $draft/root $draft/initrd/{bin,proc,sys,dev,disk}

tests/guest/unpack.sh $draft/root
PATH=$PATH:/usr/sbin mke2fs -q -t ext4 -d $draft/root $draft/disk 768M >/dev/null
qemu-img convert -f raw -O qcow2 $draft/disk $machine.new/disk.qcow2

cp /bin/busybox $draft/initrd/bin
cp -r $kernel/modules $draft/initrd
install tests/guest/initrd.sh $draft/initrd/init
(cd $draft/initrd && find . | cpio --quiet -o -H newc) >$machine.new/initrd
install -m 644 $kernel/vmlinuz $machine.new

echo "$recipe" >$machine.new/recipe
rm -rf $draft $machine
mv $machine.new $machine

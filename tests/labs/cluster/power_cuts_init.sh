#!/bin/busybox sh
# shellcheck shell=dash
# The first process of the machine in test_power_cuts.py. It prints "KEPT number" for each numbered block in the log,
# and then "READY". From there on it adds one block after another, and prints "ACKNOWLEDGED number" for each.
/bin/busybox --install -s /bin
export PATH=/bin
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
for module in virtio_ring virtio virtio_pci_legacy_dev virtio_pci_modern_dev virtio_pci virtio_blk; do
    [ ! -e /modules/$module.ko ] || insmod /modules/$module.ko
done
ifconfig lo up
until [ -b /dev/vda ]; do sleep 0.1; done
mount -t ext4 /dev/vda /data || { echo "the disk cannot be mounted"; poweroff -f; }
/palisade serve --config /host/palisade.toml >/dev/null 2>/data/serve.log &
server=$!

# block ADDRESS IDEMPOTENCY-KEY
block() {
    local status body="{\"address\":\"$1\",\"seconds\":86400}"
    status=$({
        printf '%s\r\n' 'POST /api/v1/blocks HTTP/1.1' 'host: 127.0.0.1:8443' 'connection: close' \
            "authorization: Bearer $(cat /data/host/local-token)" "idempotency-key: $2" \
            'content-type: application/json' "content-length: ${#body}" ''
        printf %s "$body"
    } | nc 127.0.0.1 8443 2>/dev/null | head -n 1)
    case $status in *" 201 "*) return 0 ;; esac
    kill -0 $server 2>/dev/null || { echo "the host has exited: $(tail -n 3 /data/serve.log)"; poweroff -f; }
    return 1
}

# The first write shows that there is a leader, so that all earlier entries are committed.
until block 21.0.0.1 "boot$(cat /proc/sys/kernel/random/uuid)" 2>/dev/null; do sleep 0.2; done
/palisade log dump --data /data/host | tr ' ' '\n' |
    awk -F'[=.]' '/^source=20\./ { print $3 * 65536 + $4 * 256 + $5 }' | sort -nu >/kept
echo
sed 's/^/KEPT /' /kept
echo READY
number=$(tail -n 1 /kept)
while :; do
    number=$((${number:-0} + 1))
    until block 20.$((number / 65536)).$((number / 256 % 256)).$((number % 256)) "number$number"; do :; done
    echo "ACKNOWLEDGED $number"
done

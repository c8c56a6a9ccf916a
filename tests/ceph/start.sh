#!/usr/bin/env bash
# Starts a Ceph of one monitor and one OSD: tests/ceph/start.sh FOLDER ADDRESS [memstore|bluestore]
# Call it in a PID namespace, with which the daemons end. FOLDER gets `ceph.conf`, which is the
# administrator's, and `palisade.keyring`, which has the plain `profile rbd` for the pool `pbx`.
set -euo pipefail
umask 077
folder=$1 address=$2 store=${3:-memstore}
data=$folder/data id=$(cat /proc/sys/kernel/random/uuid)
export CEPH_CONF=$folder/ceph.conf

mkdir -p "$data"
# In memory, a busy disk of this machine does not look like a stalled Ceph.
[ "$store" != memstore ] || mount -t tmpfs ceph "$data"
mkdir "$data/osd"
cat >"$CEPH_CONF" <<END
[global]
fsid = $id
mon_host = v2:$address:3300
keyring = $folder/all.keyring
run_dir = $data
crash_dir = $data
admin_socket =
log_file = $folder/\$type.log
mon_cluster_log_to_file = false
mon_data = $data/mon
mon_data_avail_crit = 0
auth_allow_insecure_global_id_reclaim = false
osd_pool_default_size = 1
osd_pool_default_pg_autoscale_mode = off
osd_crush_chooseleaf_type = 0
# They crash on the plain processor of an emulated machine.
osd_erasure_code_plugins =
[osd]
public_addr = $address
osd_data = $data/osd
osd_objectstore = $store
# The default of Debian 13 is a relative path.
osd_class_dir = $(echo /usr/lib/*/rados-classes)
osd_op_queue = wpq
osd_op_num_shards = 1
osd_op_thread_suicide_timeout = 3600
memstore_device_bytes = $((16 << 30))
bluestore_block_size = $((16 << 30))
osd_memory_target = $((1 << 30))
[client]
log_to_file = false
END

add_key() {
    ceph-authtool --create-keyring "$folder/$1.keyring" --gen-key --name "$2" --cap mon "$3" --cap osd "$4" >/dev/null
    cat "$folder/$1.keyring" >>"$folder/all.keyring"
}
add_key mon mon. 'allow *' 'allow *'
add_key osd osd.0 'allow profile osd' 'allow *'
add_key admin client.admin 'allow *' 'allow *'
add_key palisade client.palisade 'profile rbd' 'profile rbd pool=pbx'

quietly() { "$@" </dev/null >>"$folder/start.log" 2>&1 || { tail "$folder"/*.log >&2; return 1; }; }
quietly monmaptool --create --fsid "$id" --addv only "[v2:$address:3300]" "$data/map"
quietly ceph-mon --id only --mkfs --monmap "$data/map"
quietly ceph-mon --id only
quietly ceph osd new "$id" 0
quietly ceph-osd --id 0 --mkfs --osd-uuid "$id"
quietly ceph-osd --id 0
quietly ceph osd pool create pbx 4
quietly timeout 900 rbd pool init pbx

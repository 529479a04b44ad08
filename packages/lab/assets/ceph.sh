#!/bin/sh
# Starts an in-memory Ceph (one monitor, two OSDs) on the lab's storage host. It runs as long as that host does, and
# uses Debian's ceph-mon, ceph-osd and ceph-common.
#
# Environment: CEPH_DIR (made here), CEPH_ADDRESS.
set -eu

id=51554f52-4154-4500-8000-00000000ceff
monitors="[v2:$CEPH_ADDRESS:3300,v1:$CEPH_ADDRESS:6789]"
mkdir -p "$CEPH_DIR/mon" "$CEPH_DIR/osd0" "$CEPH_DIR/osd1"
export CEPH_CONF="$CEPH_DIR/ceph.conf"
cat > "$CEPH_CONF" << END
[global]
fsid = $id
mon_host = $monitors
public_addr = $CEPH_ADDRESS
auth_cluster_required = none
auth_service_required = none
auth_client_required = none
osd_pool_default_size = 1
osd_pool_default_min_size = 1
mon_allow_pool_size_one = true
osd_crush_chooseleaf_type = 0
osd_objectstore = memstore
memstore_device_bytes = 536870912
mon_data = $CEPH_DIR/mon
osd_data = $CEPH_DIR/osd\$id
run_dir = $CEPH_DIR
admin_socket = $CEPH_DIR/\$name.\$pid.asok
pid_file =
log_file = $CEPH_DIR/\$name.log
mon_cluster_log_file = $CEPH_DIR/cluster.log
END

monmaptool --create --addv a "$monitors" --fsid "$id" "$CEPH_DIR/monmap" > /dev/null
ceph-mon --mkfs -i a --monmap "$CEPH_DIR/monmap"
ceph-mon -i a
for osd in 0 1; do
  uuid=$(cat /proc/sys/kernel/random/uuid)
  ceph osd new "$uuid" "$osd" > /dev/null
  ceph-osd -i "$osd" --mkfs --osd-uuid "$uuid"
  ceph-osd -i "$osd"
done

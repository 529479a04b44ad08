#!/bin/bash
# Adds an array with two controllers to that of array.sh: the LUN 2, whose second port is on standby. It drops the
# commands that it aborts, and calls itself a NetApp, for which multipath has built-in settings. The initiators a and b
# are connected to both ports.
set -euo pipefail
target=iqn.2026-01.test.quorate:controllers
config=/sys/kernel/config/target
store=$config/core/iblock_0/lun2

modprobe scsi_dh_alua
truncate -s 64M /root/lun2.img
dmsetup create lun2 --table "0 131072 linear $(losetup --find --show /root/lun2.img) 0"
mkdir "$store"
echo udev_path=/dev/mapper/lun2 > "$store/control"
echo 1 > "$store/enable"
echo 00000002-aaaa-bbbb-cccc-dddddddddddd > "$store/wwn/vpd_unit_serial"
echo 0 > "$store/attrib/emulate_tas"
echo NETAPP > "$store/wwn/vendor_id"
echo 'LUN C-Mode' > "$store/wwn/product_id"

for port in 1 2; do
  alua=$store/alua/controller$port
  mkdir "$alua"
  echo "$port" > "$alua/tg_pt_gp_id"
  # Only the array decides which controller is active. Then: 0 is active, and 2 is on standby.
  echo 1 > "$alua/alua_access_type"
  echo $((2 * (port - 1))) > "$alua/alua_access_state"
  group=$config/iscsi/$target/tpgt_$port
  mkdir -p "$group/np/127.0.1.$port:3260" "$group/lun/lun_2"
  echo 0 > "$group/attrib/authentication"
  ln -s "$store" "$group/lun/lun_2/store"
  echo "controller$port" > "$group/lun/lun_2/alua_tg_pt_gp"
  for host in a b; do
    mkdir -p "$group/acls/iqn.2026-01.test.quorate:$host/lun_2"
    ln -s "$group/lun/lun_2" "$group/acls/iqn.2026-01.test.quorate:$host/lun_2/lun"
  done
  echo 1 > "$group/enable"
  for host in a b; do
    iscsiadm --mode node --op new --targetname "$target" --portal "127.0.1.$port:3260,$port" --interface "$host"
    iscsiadm --mode node --targetname "$target" --portal "127.0.1.$port:3260,$port" --interface "$host" --login
  done
done
udevadm settle

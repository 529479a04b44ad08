#!/bin/bash
# Makes an array and three hosts' connections to it in one kernel: LIO with two LUNs, and the initiators a, b and c.
# a and b have two paths.
set -euo pipefail
target=iqn.2026-01.test.quorate:array
config=/sys/kernel/config/target

# One multipathd would merge the paths of all hosts, so the tests make the maps themselves.
systemctl stop multipathd.socket multipathd.service
# udev would probe a disk after each write, which takes longer under emulation than the tests themselves.
echo 'SUBSYSTEM=="block", OPTIONS:="nowatch"' > /etc/udev/rules.d/99-nowatch.rules
modprobe -a target_core_mod target_core_iblock iscsi_target_mod iscsi_tcp dm-delay dm-multipath dm-round-robin loop
mkdir -p /var/target/pr "$config/iscsi"

for lun in 0 1; do
  truncate -s 64M "/root/lun$lun.img"
  loop=$(losetup --find --show "/root/lun$lun.img")
  dmsetup create "lun$lun" --table "0 131072 linear $loop 0"
  store=$config/core/iblock_0/lun$lun
  mkdir -p "$store"
  echo "udev_path=/dev/mapper/lun$lun" > "$store/control"
  echo 1 > "$store/enable"
  echo "0000000$lun-aaaa-bbbb-cccc-dddddddddddd" > "$store/wwn/vpd_unit_serial"
done

group=$config/iscsi/$target/tpgt_1
mkdir -p "$group"/np/127.0.0.{1,2}:3260
echo 0 > "$group/attrib/authentication"
for lun in 0 1; do
  mkdir "$group/lun/lun_$lun"
  ln -s "$config/core/iblock_0/lun$lun" "$group/lun/lun_$lun/store"
  for host in a b c; do
    mkdir -p "$group/acls/iqn.2026-01.test.quorate:$host/lun_$lun"
    ln -s "$group/lun/lun_$lun" "$group/acls/iqn.2026-01.test.quorate:$host/lun_$lun/lun"
  done
done
echo 1 > "$group/enable"

systemctl start iscsid
for host in a b c; do
  printf 'iface.transport_name = tcp\niface.initiatorname = iqn.2026-01.test.quorate:%s\n' "$host" > /tmp/iface
  install -D /tmp/iface "/etc/iscsi/ifaces/$host"
  for portal in 1 2; do
    iscsiadm --mode node --op new --targetname "$target" --portal "127.0.0.$portal:3260,1" --interface "$host"
    [ "$host$portal" = c2 ] || iscsiadm --mode node --targetname "$target" --portal "127.0.0.$portal:3260,1" --interface "$host" --login
  done
done
udevadm settle

#!/bin/sh
# The first process of a host under User-Mode Linux (src/user-mode/user-mode-host.ts). Its root file system is read-only.
# Usage: user-mode-init.sh NAME ADDRESS DATA_SECTOR_BYTES SYSTEM_DIRECT_IO DATA_FILE_SYSTEM SUITE
set -eu
# A test may put a tool into /run/bin that fails.
export PATH=/run/bin:/usr/sbin:/usr/bin
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t tmpfs run /run
mount -t tmpfs tmp /tmp
mount --bind "/root/quorate/.toolchain/user-mode-linux-$6/modules" /lib/modules
echo "$1" >/proc/sys/kernel/hostname
# User-Mode Linux 6.12 corrupts its memory when a process that has mapped an io_uring forks, as Node does.
[ ! -e /proc/sys/kernel/io_uring_disabled ] || echo 2 >/proc/sys/kernel/io_uring_disabled
ip -batch - <<END
link set lo up
address add $2/24 dev vec0
link set vec0 up
END

# Each disk is a loop device without direct I/O. This kernel's page cache is thereby the disk's volatile cache: a flush
# empties it, and a power cut loses it. No timer flushes, so that what a test sees does not depend on its speed.
echo 0 >/proc/sys/vm/dirty_writeback_centisecs
echo 70 >/proc/sys/vm/dirty_ratio
echo 60 >/proc/sys/vm/dirty_background_ratio
modprobe -a loop hmac
losetup --direct-io="$4" /dev/loop0 /dev/ubdb
losetup --sector-size "$3" /dev/loop1 /dev/ubdc
mount -t ext4 -o noatime,noinit_itable,commit=3600 /dev/loop0 /var/lib
if [ "$5" = xfs ]; then
  echo 360000 >/proc/sys/fs/xfs/xfssyncd_centisecs
  mount -t xfs -o noatime /dev/loop1 /srv
else
  mount -t ext4 -o noatime,noinit_itable,commit=3600 /dev/loop1 /srv
fi
# drbdadm notes there which file a resource came from.
[ -d /var/lib/drbd ] || mkdir /var/lib/drbd
mkdir /run/lock /run/bin

stty -F /dev/tty1 raw -echo
exec perl /root/quorate/packages/lab/assets/user-mode-agent.pl <>/dev/tty1 >&0

#!/bin/sh
# PID 1 of a lab host, started by `unshare` in fresh network, mount, uts, pid and time namespaces.
# It creates the host's private directories, then keeps the given commands running (keep.pl).
#
# Environment: LAB_HOST_DIR (etc/, state/, boot_id), LAB_HOST_NAME, LAB_ROOT (the checkout), LAB_ASSETS; in a lab with
# guests also LAB_GUEST_IMAGE, the directory with their boot files.
# Arguments: those of keep.pl.
# stdin: one line "mount" once the network is plugged, one line "run" once the host is prepared.
# fd 3: the script writes "ready" between the two.
set -eu

read -r _
echo "$LAB_HOST_NAME" > /proc/sys/kernel/hostname

# The new network namespace shows its devices only in a sysfs of its own.
mount -t sysfs sysfs /sys
mount --bind "$LAB_HOST_DIR/boot_id" /proc/sys/kernel/random/boot_id

# /etc/quorate and /var/lib/quorate need not exist on the computer, because an overlay provides the mount points. Their
# contents are bind-mounted from the host's directory, and so survive a power cut.
scratch="$LAB_HOST_DIR/scratch"
mkdir -p "$scratch"
mount -t tmpfs -o size=64m,mode=0755 tmpfs "$scratch"
mkdir "$scratch/etc" "$scratch/etc-work" "$scratch/lib" "$scratch/lib-work"
mount -t overlay overlay -o "lowerdir=/etc,upperdir=$scratch/etc,workdir=$scratch/etc-work" /etc
mount -t overlay overlay -o "lowerdir=/var/lib,upperdir=$scratch/lib,workdir=$scratch/lib-work" /var/lib
mkdir -p /etc/quorate /var/lib/quorate
mount --bind "$LAB_HOST_DIR/etc" /etc/quorate
mount --bind "$LAB_HOST_DIR/state" /var/lib/quorate

if [ -n "${LAB_GUEST_IMAGE:-}" ]; then
  # shellcheck source=libvirt-host.sh
  . "$LAB_ASSETS/libvirt-host.sh"
fi

# /tmp and /run begin empty at every boot. A checkout that lies under one of them must stay visible.
for volatile in tmp run; do
  mkdir "$scratch/$volatile"
  mount -t tmpfs -o size=64m tmpfs "$scratch/$volatile"
  case "$LAB_ROOT" in
    "/$volatile"/*)
      mkdir -p "$scratch/$volatile/${LAB_ROOT#"/$volatile/"}"
      mount --rbind "$LAB_ROOT" "$scratch/$volatile/${LAB_ROOT#"/$volatile/"}"
      ;;
  esac
done
chmod 1777 "$scratch/tmp"
cd /
mount --rbind "$scratch/tmp" /tmp
mount --rbind "$scratch/run" /run

echo ready >&3
exec 3>&-
read -r _
exec </dev/null

exec perl "$LAB_ASSETS/keep.pl" "$@"

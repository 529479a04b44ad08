# shellcheck shell=sh
# Sourced by the scripts that set up a host with guests, after the host's own /etc and /var/lib are mounted.
#
# Environment: LAB_HOST_DIR (its disk), LAB_GUEST_IMAGE (the guests' boot files), scratch (a directory in memory),
# LAB_IN_CONTAINER (set where the node runs in one).

# libvirt's directories are private to the host: its definitions and QEMU capability cache are on the host's disk. The
# guests' boot files and console logs are at paths that all users can reach, because QEMU runs unprivileged.
# shellcheck disable=SC2154 # The script that sources this file sets scratch.
for volatile in cache log; do
  mkdir "$scratch/$volatile" "$scratch/$volatile-work"
  mount -t overlay overlay -o "lowerdir=/var/$volatile,upperdir=$scratch/$volatile,workdir=$scratch/$volatile-work" \
    "/var/$volatile"
done
mkdir -p "$LAB_HOST_DIR/libvirt/etc" "$LAB_HOST_DIR/libvirt/lib" "$LAB_HOST_DIR/libvirt/cache" \
  "$LAB_HOST_DIR/log/libvirt" "$LAB_HOST_DIR/log/guests"
chmod 1777 "$LAB_HOST_DIR/log/guests"
mkdir -p /etc/libvirt /var/lib/libvirt /var/cache/libvirt /var/log/libvirt /var/lib/quorate-guests \
  /var/log/quorate-guests
mount --bind "$LAB_HOST_DIR/libvirt/etc" /etc/libvirt
mount --bind "$LAB_HOST_DIR/libvirt/lib" /var/lib/libvirt
mount --bind "$LAB_HOST_DIR/libvirt/cache" /var/cache/libvirt
mount --bind "$LAB_HOST_DIR/log/libvirt" /var/log/libvirt
mount --bind "$LAB_HOST_DIR/log/guests" /var/log/quorate-guests
mount --bind "$LAB_GUEST_IMAGE" /var/lib/quorate-guests
# All guests boot one kernel file. A released version and a node in a container make no copies of it, and libvirt grants a
# file to one user at a time unless it is on a read-only mount.
if [ -e "$LAB_HOST_DIR/etc/program" ] || [ -n "${LAB_IN_CONTAINER:-}" ]; then
  mount -o remount,bind,ro /var/lib/quorate-guests
fi
mount --bind /var/lib/quorate-guests/guest-emulator.sh /usr/bin/qemu-system-x86_64
# Debian's libvirt runs unmanaged VMs as this user, whom only libvirt-daemon-system creates.
grep -q '^libvirt-qemu:' /etc/group || echo 'libvirt-qemu:x:64055:' >> /etc/group
grep -q '^libvirt-qemu:' /etc/passwd ||
  echo 'libvirt-qemu:x:64055:64055::/var/lib/libvirt:/usr/sbin/nologin' >> /etc/passwd
# /dev has no kvm. A device that opens but cannot run guests makes libvirt probe QEMU for seconds at each start.
mkdir -p "$scratch/dev/net" "$scratch/dev/pts" "$scratch/dev/shm"
for device in null zero full random urandom tty net/tun; do
  touch "$scratch/dev/$device"
  mount --bind "/dev/$device" "$scratch/dev/$device"
done
mount -t devpts -o newinstance,ptmxmode=0666 devpts "$scratch/dev/pts"
ln -s pts/ptmx "$scratch/dev/ptmx"
for link in fd:fd stdin:fd/0 stdout:fd/1 stderr:fd/2; do
  ln -s "/proc/self/${link#*:}" "$scratch/dev/${link%%:*}"
done
chmod 1777 "$scratch/dev/shm"
mount --rbind "$scratch/dev" /dev

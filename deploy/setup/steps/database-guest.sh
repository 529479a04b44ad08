#!/bin/sh
# database-guest.sh TARGET PACKAGE,… SOURCES APT_SETTINGS builds a Debian 12 guest with PostgreSQL and the guest agent:
# TARGET/root.img, vmlinuz and initrd. Run this in its own mount namespace.
set -eu
target=$1 packages=$2 sources=$3 settings=$4
# shellcheck source=chroot.sh
. "${0%/*}/chroot.sh"

install_system() {
  mount -t tmpfs -o mode=0755 guest /mnt
  printf %s "$sources" | mmdebstrap --mode=root --variant=minbase --include="$packages" \
    --aptopt='APT::Install-Recommends "false"' ${settings:+"--aptopt=$settings"} \
    --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/locale/*' bookworm $root -
  rm -f $root/etc/apt/apt.conf.d/99mmdebstrap $root/etc/resolv.conf
  echo database > $root/etc/hostname
}

# Without KVM, udev and the usual units would take most of the boot. The guest starts only these three.
add_units() {
  # The kernel passes the address from its command line to systemd.
  unit network oneshot root "sh -ec 'ip link set lo up; ip address add \$\$address dev eth0; ip link set eth0 up'"
  unit agent exec root "sh -c 'exec qemu-ga --path /dev/vport*p1'"
  unit database exec postgres '/usr/lib/postgresql/15/bin/postgres -D /etc/postgresql/15/main'
  printf '%s\n' '[Unit]' 'Wants=guest-network.service guest-agent.service guest-database.service' \
    > $root/etc/systemd/system/guest.target
  inside systemctl set-default guest.target
  inside systemctl mask systemd-journald.socket
  mkdir $root/etc/systemd/system-generators
  for generator in "$root"/lib/systemd/system-generators/*; do
    ln -s /dev/null "$root/etc/systemd/system-generators/${generator##*/}"
  done
}

unit() { # NAME TYPE USER COMMAND
  printf '%s\n' '[Unit]' DefaultDependencies=no '[Service]' "Type=$2" "User=$3" "ExecStart=$4" PassEnvironment=address \
    RemainAfterExit=yes StandardOutput=tty TTYPath=/dev/console > "$root/etc/systemd/system/guest-$1.service"
}

# Commits stay synchronous, but nothing else flushes the disk. syncfs shortens the recovery after a crash.
configure_database() {
  cat > $root/etc/postgresql/15/main/conf.d/guest.conf <<'SETTINGS'
listen_addresses = '*'
unix_socket_directories = ''
external_pid_file = '/tmp/postgresql.pid'
ssl = off
jit = off
autovacuum = off
checkpoint_timeout = 1d
wal_level = minimal
max_wal_senders = 0
shared_buffers = 16MB
recovery_init_sync_method = syncfs
SETTINGS
  echo 'host all postgres samenet trust' >> $root/etc/postgresql/15/main/pg_hba.conf
}

install_system
add_units
configure_database
mkdir -p "$target"
kernel=$(basename $root/boot/vmlinuz-*)
inside mktirfs -o /boot/initrd -m no -M no --include-modules=virtio_pci,virtio_blk,virtio_net,virtio_console \
  "${kernel#vmlinuz-}"
cp "$root/boot/$kernel" "$target/vmlinuz"
install -m 644 $root/boot/initrd "$target/"
mke2fs -q -t ext4 -E lazy_itable_init=0 -d $root "$target/root.img" 1G

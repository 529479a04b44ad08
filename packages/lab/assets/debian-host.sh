#!/bin/sh
# A Debian host (src/debian/debian-host.ts): a root file system of its own with systemd as PID 1, in fresh namespaces.
#   debian-host.sh hold DIRECTORY             holds a network and a tmpfs at DIRECTORY for the hosts' disks, says "ready"
#   debian-host.sh boot DIRECTORY HOST …      in the mount namespace of the above: one boot of HOST; ends as its init does
#   debian-host.sh sweep DIRECTORY PID        removes the control groups of the hosts that PID, or a dead process, started
# A host shares the computer's kernel, clock and /proc/sys (read-only), except for /proc/sys/net.
set -eu

hold() {
  mount -t tmpfs -o mode=0755 hosts "$1"
  mkdir "$1/cgroup" "$1/shared"
  # The computer's own mount is not used, because it may be read-only or have only cgroup v1.
  mount -t cgroup2 cgroup2 "$1/cgroup"
  sweep "$1" ""
  echo ready
  exec sleep infinity
}

sweep() {
  for group in "$1"/cgroup/quorate-hosts-*; do
    owner=${group##*/quorate-hosts-}
    owner=${owner%%-*}
    if [ -d "$group" ] && { [ "$owner" = "$2" ] || [ ! -d "/proc/$owner" ]; }; then
      # Another test bed that is starting may remove the same group concurrently.
      find "$group" -depth -type d -exec rmdir {} + 2> /dev/null || true
    fi
  done
}

boot() { # DIRECTORY HOST ADDRESS TREE DISK_SIZE CHECKOUT|""
  directory=$1 host=$2 size=$5
  if [ ! -d "$directory/$host" ]; then
    mkdir "$directory/$host"
    mount -t tmpfs -o "mode=0755,size=$size" "$host" "$directory/$host"
    mkdir "$directory/$host/upper" "$directory/$host/work"
  fi
  group=$directory/cgroup/quorate-hosts-$PPID-$host
  mkdir -p "$group"
  echo $$ > "$group/cgroup.procs"
  # The host's uptime starts at zero.
  uptime=$(cut -d. -f1 /proc/uptime)
  exec unshare --net --mount --uts --ipc --cgroup --pid --fork --kill-child \
    --time --monotonic "-$uptime" --boottime "-$uptime" -- sh "$0" init "$@"
}

init() { # the arguments of boot
  directory=$1 host=$2 address=$3 tree=$4 checkout=$6
  read -r _ # the cable is plugged
  echo "$host" > /proc/sys/kernel/hostname
  root=$directory/root
  mkdir -p "$root"
  mount -t overlay "$host" -o "lowerdir=$tree,upperdir=$directory/$host/upper,workdir=$directory/$host/work" "$root"
  if [ -n "$checkout" ]; then
    mkdir -p "$root/root/quorate"
    mount --rbind "$checkout" "$root/root/quorate"
    mount -o remount,bind,ro "$root/root/quorate"
  fi
  mkdir -p "$root/srv/shared"
  mount --bind "$directory/shared" "$root/srv/shared"
  cd "$root"
  if [ ! -s etc/hostname ]; then # its first boot: what an installer asks
    echo "$host" > etc/hostname
    printf '127.0.0.1 localhost\n%s %s\n' "$address" "$host" > etc/hosts
    printf '%s\n' 'auto lo' 'iface lo inet loopback' '' 'auto vmbr0' 'iface vmbr0 inet static' \
      "  address $address/24" '  bridge_ports eth0' '  bridge_stp off' '  bridge_fd 0' > etc/network/interfaces
    # There is no console to log in at.
    ln -s /dev/null etc/systemd/system/console-getty.service
    # Several nodes with real-time priority would starve the computer that they share. A test can ask for it in node.env.
    mkdir etc/systemd/system/quorate.service.d
    printf '%s\n' '[Service]' 'Environment=QUORATE_REAL_TIME=no' > etc/systemd/system/quorate.service.d/lab.conf
  fi
  mount -t proc proc proc
  # /proc/sys is read-only except for /proc/sys/net, which shows the settings of the reader's own network namespace.
  mount --bind proc/sys proc/sys
  mount -o remount,bind,ro proc/sys
  mount -t proc proc mnt
  mount --bind mnt/sys/net proc/sys/net
  umount -l mnt
  mount -t sysfs -o ro sysfs sys
  mount -t cgroup2 cgroup2 sys/fs/cgroup
  mount -t tmpfs -o mode=0755 dev dev
  mkdir dev/pts dev/shm dev/net dev/mqueue
  mount -t devpts -o newinstance,ptmxmode=0666,mode=620,gid=5 devpts dev/pts
  mount -t tmpfs -o mode=1777 shm dev/shm
  for link in ptmx:pts/ptmx fd:/proc/self/fd stdin:fd/0 stdout:fd/1 stderr:fd/2; do
    ln -s "${link#*:}" "dev/${link%%:*}"
  done
  # Major and minor numbers of Documentation/admin-guide/devices.txt.
  for device in null:1:3 zero:1:5 full:1:7 random:1:8 urandom:1:9 tty:5:0 net/tun:10:200; do
    numbers=${device#*:}
    mknod -m 666 "dev/${device%%:*}" c "${numbers%:*}" "${numbers#*:}"
  done
  : > dev/console
  mount -t tmpfs -o mode=0755 run run
  cat /proc/sys/kernel/random/uuid > run/boot_id
  mount --bind run/boot_id proc/sys/kernel/random/boot_id
  mkdir run/old
  pivot_root . run/old
  cd /
  umount -l /run/old
  rmdir /run/old
  exec env -i container=lxc TERM=linux PATH=/usr/sbin:/usr/bin:/sbin:/bin \
    setpriv --bounding-set=-sys_time,-sys_module,-sys_rawio,-syslog /sbin/init </dev/null
}

"$@"

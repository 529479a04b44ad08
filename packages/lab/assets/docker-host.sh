#!/bin/sh
# Hosts that each run their own Docker (src/docker/docker-hosts.ts). They cannot see the computer's Docker, because its
# socket, data and settings are hidden by other mounts.
#   docker-host.sh site DIRECTORY                 holds a switch's network, a pid namespace and a tmpfs at DIRECTORY; says "ready".
#                                              Ends with its stdin, and with it all that was started in there
#   docker-host.sh host DIRECTORY NAME ADDRESS CHECKOUT
#                                              in the namespaces of a site: a host, with what its disk has by now; says "ready"
#   docker-host.sh dockerd                     on a host: starts its Docker
#   docker-host.sh machines                    the same for its libvirt, where DIRECTORY has what guests boot
# Environment: QUORATE_LAB_COMPOSE, the program of a Compose 2. The hosts then have it and BuildKit, not Debian 12's defaults.
set -eu

site() {
  # The tests end this script by closing its stdin. It must outlive them in order to clean up.
  trap '' HUP INT TERM
  sweep ""
  unshare --mount --net --pid --fork --kill-child --mount-proc -- \
    docker-init -- sh "$0" hold "$1" "/quorate-docker-$$" || true
  sweep $$
}

# Control groups outlive their processes, so any site may remove those of a site that was killed before its clean-up.
sweep() {
  for group in /sys/fs/cgroup/quorate-docker-* /sys/fs/cgroup/*/quorate-docker-*; do
    owner=${group##*-}
    if [ -d "$group" ] && { [ "$owner" = "$1" ] || [ ! -d "/proc/$owner" ]; }; then
      find "$group" -depth -type d -exec rmdir {} +
    fi
  done
}

hold() { # DIRECTORY GROUP
  mount -t tmpfs -o mode=0755 quorate-docker "$1"
  echo "$2" > "$1/group"
  # With cgroup v1, the cpu_shares in compose.yaml count only among the groups inside this one. This group therefore gets
  # the sum of the nodes' shares, so that they have priority over the tests, as in other labs.
  if [ -e /sys/fs/cgroup/cpu/cpu.shares ]; then
    mkdir -p "/sys/fs/cgroup/cpu$2"
    echo 10240 > "/sys/fs/cgroup/cpu$2/cpu.shares"
  fi
  [ -z "${QUORATE_LAB_COMPOSE:-}" ] || cp "$QUORATE_LAB_COMPOSE" "$1/compose"
  echo ready
  exec cat > /dev/null
}

host() { # DIRECTORY NAME ADDRESS CHECKOUT
  directory=$1 name=$2 address=$3 checkout=$4 disk=$1/$2
  echo "$name" > /proc/sys/kernel/hostname
  # Changes made on the host are stored on its disk.
  for place in /etc /root /var/lib "$checkout"; do
    mkdir -p "$disk/files$place" "$disk/work$place"
    mount -t overlay "$name" -o "lowerdir=$place,upperdir=$disk/files$place,workdir=$disk/work$place" "$place"
  done
  # On the first boot, hide what the computer itself has there.
  [ -d "$disk/docker" ] || rm -rf /etc/docker /etc/quorate /root/.docker /var/lib/containerd /var/lib/docker /var/lib/quorate
  mkdir -p /etc/modules-load.d /etc/sysctl.d
  # Docker cannot store its layers on such a mount.
  mkdir -p "$disk/docker" /var/lib/docker /etc/docker
  mount --bind "$disk/docker" /var/lib/docker
  if [ -d "$directory/guest-image" ]; then
    # The host gets its own /var/cache, in which the directory must stay visible.
    mount --rbind "$directory" /mnt
    LAB_HOST_DIR=/mnt/$name LAB_GUEST_IMAGE=/mnt/guest-image LAB_IN_CONTAINER=yes
    scratch=$(mktemp -d "/mnt/$name/scratch-XXXXXX")
    # shellcheck source=libvirt-host.sh
    . "$(dirname "$0")/libvirt-host.sh"
    mount --rbind /mnt "$directory"
  fi
  if [ "$name" != builder ]; then
    # A new network namespace inherits forwarding from the computer. Debian boots without it, and then applies sysctl.d.
    echo 0 > /proc/sys/net/ipv4/ip_forward
    [ ! -e "$disk/files/etc/sysctl.d/bridged-vms.conf" ] || /usr/sbin/sysctl -qp /etc/sysctl.d/bridged-vms.conf
  fi
  mount -t tmpfs -o mode=0755 run /run
  mkdir /run/typed
  for command in docker ssh systemctl; do
    ln -s "$(dirname "$0")/docker-typed.sh" "/run/typed/$command"
  done
  ln -s "$directory" /run/site
  echo $$ > "$directory/$address.pid"
  echo ready
  exec sleep infinity
}

dockerd() {
  group=$(cat /run/site/group)
  if [ "$(uname -n)" = builder ]; then
    # The builder runs at low priority.
    group=/quorate-docker-builder-${group##*-}
    # The builder shares the computer's network, which must stay as it is. The other hosts have Docker's defaults.
    set -- --iptables=false --ip-forward=false --bridge=none
  fi
  setsid /usr/sbin/dockerd --cgroup-parent "$group" --exec-opt native.cgroupdriver=cgroupfs \
    "$@" > /run/dockerd.log 2>&1 < /dev/null &
  until /usr/bin/docker version > /dev/null 2>&1; do
    if ! kill -0 $!; then
      tail -n 20 /run/dockerd.log >&2
      exit 1
    fi
    sleep 0.1
  done
}

machines() {
  setsid /usr/sbin/libvirtd > /run/libvirtd.log 2>&1 < /dev/null &
  until [ -S /run/libvirt/libvirt-sock ]; do
    if ! kill -0 $!; then
      tail -n 20 /run/libvirtd.log >&2
      exit 1
    fi
    sleep 0.1
  done
  # libvirt probes QEMU's capabilities once. Trigger that now, while no test is waiting for it.
  setsid virsh -c qemu:///system domcapabilities > /dev/null 2>&1 < /dev/null &
}

"$@"

# Lets the node manage replicated disks. It includes the rights of compose.nfs.yaml, so use it instead of that file. Add it
# on every host, with this line in .env:
#   COMPOSE_FILE=compose.yaml:compose.replication.yaml
# The node then runs the host's own drbdadm, dmsetup and losetup in the host's mount namespace, which it enters through /host/proc.
# Like the access to libvirt's socket that it has anyway, this is equivalent to root on the host.
services:
  node:
    # A VM that has lost its disks to another host is killed before DRBD completes its writes.
    pid: host
    cap_add:
      # Needed for loop devices, and to enter the host's mount namespace.
      - SYS_ADMIN
      - SYS_CHROOT
      - SYS_PTRACE
      # Needed to load the modules drbd, dm-delay and loop.
      - SYS_MODULE
    # Block devices, /dev/mapper/control and /dev/loop-control.
    device_cgroup_rules: ["b *:* rw", "c 10:236 rw", "c 10:237 rw"]
    security_opt: [apparmor=unconfined]
    volumes:
      # The kernel calls DRBD's handlers on the host, and they use these files.
      - /run/quorate-drbd:/run/quorate-drbd

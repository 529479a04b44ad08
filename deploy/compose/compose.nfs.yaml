# Lets the node fence VMs whose disks are on NFS. Add it on every host, with this line in .env:
#   COMPOSE_FILE=compose.yaml:compose.nfs.yaml
# The node then runs the host's own mount, ip and nft in the host's mount namespace, which it enters through /host/proc.
# Like the access to libvirt's socket that it has anyway, this is equivalent to root on the host.
services:
  node:
    cap_add:
      # Needed to create namespaces and mounts.
      - SYS_ADMIN
      # Needed to enter the mount namespaces of the host and of QEMU.
      - SYS_CHROOT
      - SYS_PTRACE
    # Docker's own profile forbids every mount.
    security_opt: [apparmor=unconfined]

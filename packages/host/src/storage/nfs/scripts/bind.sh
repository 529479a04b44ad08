# shellcheck shell=sh
# Binds each source over its target in the mount namespace of a process. libvirt made that namespace a slave of the
# host's, so the host does not see these mounts.
# Usage: bind PID [SOURCE TARGET]...
pid=$1
shift
while [ $# -gt 0 ]; do
  # The pid is the host's. In a container it is valid in /proc, but not in a system call.
  nsenter --mount="/proc/$pid/ns/mnt" mount --internal-only --no-mtab --no-canonicalize -o bind,X-mount.mkdir "$1" "$2"
  shift 2
done

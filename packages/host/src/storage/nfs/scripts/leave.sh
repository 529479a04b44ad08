# shellcheck shell=sh
# Unmounts a VM's exports while the server is still in reach, so that the client returns its delegations. QEMU reopens its
# images read-only at the end of a live migration, and gets one for each. The target could not open them for writing
# until the server has given up on this client, 90 s later.
# Usage: leave DIRECTORY
directory=$1

grep -F " $directory/" /proc/self/mountinfo | cut -d ' ' -f 5 | sed 's/\\/\\0/g' | sort -r | while read -r escaped; do
  path=$(printf %b "$escaped")
  umount --internal-only --no-canonicalize "$path"
  # Removing a mount point also removes the copies of its mount in other mount namespaces.
  rmdir "$path" 2>/dev/null || true
done

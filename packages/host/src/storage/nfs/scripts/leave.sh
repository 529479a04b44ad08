# shellcheck shell=sh
# Unmounts a VM's exports while the server is still in reach, so that the client returns its delegations. QEMU reopens its
# images read-only at the end of a live migration, and gets one for each. The target could not open them for writing
# until the server has given up on this client, 90 s later.
# Usage: leave DIRECTORY [USER]. USER is that of a QEMU which may not have exited yet.
directory=$1 user=${2:-} tries=0

# Turns lines of mountinfo into their escaped paths, the innermost first.
paths() { cut -d ' ' -f 5 | sed 's/\\/\\0/g' | sort -r; }

# Prints a thread that has one of these mounts in a namespace of its own. Any thread may be the last to exit.
find_thread() {
  find /proc -maxdepth 1 -name '[0-9]*' -uid "$user" 2>/dev/null | while read -r process; do
    for thread in "$process"/task/*; do
      [ "$(readlink "$thread/ns/mnt")" != "$(readlink /proc/self/ns/mnt)" ] || break
      ! grep -qsE "$mounts" "$thread/mountinfo" || { echo "$thread" && exit; }
    done
  done
}

# QEMU closes its images at once, but keeps its mount namespace until it has freed its memory. No unmount is lazy, so
# that `release` can still abort the requests of a QEMU that hangs.
devices=$(grep -F " $directory/" /proc/self/mountinfo | grep -F ' - nfs' | cut -d ' ' -f 3 | paste -sd '|')
mounts="^[0-9]+ [0-9]+ ($devices) "
while [ -n "$user" ] && thread=$(find_thread) && [ -n "$thread" ]; do
  grep -sE "$mounts" "$thread/mountinfo" | paths | while read -r escaped; do
    nsenter --mount="$thread/ns/mnt" umount --internal-only --no-canonicalize "$(printf %b "$escaped")" 2>/dev/null ||
      sleep 0.01
  done
done

grep -F " $directory/" /proc/self/mountinfo | paths | while read -r escaped; do
  path=$(printf %b "$escaped")
  until umount --internal-only --no-canonicalize "$path"; do
    # libvirt opens each image for a moment once QEMU has exited.
    [ -n "$user" ] && [ $((tries += 1)) -lt 200 ] || exit 1
    sleep 0.01
  done
  # Removing a mount point also removes the copies of its mount in other mount namespaces.
  rmdir "$path" 2>/dev/null || true
done

# The last unmount may be that of QEMU's exit.
[ -z "$user" ] ||
  timeout --foreground 5 nsenter --net="$directory.net" sh -c 'while grep -qs "^v4" /proc/net/nfsfs/servers; do sleep 0.01; done'

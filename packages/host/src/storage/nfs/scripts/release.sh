# shellcheck shell=sh
# Removes a VM's NFS client with all that it has queued. It can be interrupted at any line and run again.
# Usage: release DIRECTORY LINK USER
directory=$1 link=$2 user=$3
root=${directory%/*}
umask 022
mkdir -p "$root"
# Anyone who can open a lock file can hold the lock.
umask 077 && exec 9>"$directory.lock" && umask 022
flock --wait 45 9

# Safety rests on this step alone. A namespace never gets a second link, so what is left in it has no way out.
if [ -e "/proc/sys/net/ipv4/conf/$link" ]; then ip link delete "$link"; fi

# libvirt examines each image when the instance ends, and would hang in a mount without a link. Now it finds no such file.
[ ! -e "$directory" ] || [ -L "$directory" ] || mv "$directory" "$(mktemp -d "$directory.old.XXXXXX")/"

# The innermost mount comes first.
mounts() {
  grep -F " $directory.old." /proc/self/mountinfo | cut -d ' ' -f 5 | sed 's/\\/\\0/g' | sort -r
}

# The last unmount of NFSv4 tries for minutes to reach the server. The mount is gone by then, and a signal ends the wait.
# The first argument is the time limit in seconds.
unmount() {
  timeout --foreground --signal=KILL "$@" 2>/dev/null 9>&- || true
}

is_running() {
  [ -n "$(find /proc -maxdepth 1 -name '[0-9]*' -uid "$user" 2>/dev/null)" ]
}

# A forced unmount fails the requests that wait at that moment, and QEMU makes new ones until it has exited. It runs in a
# throwaway mount namespace, so that the mount remains for the next round.
deadline=$(($(date +%s) + 30))
while [ -n "$(mounts)" ] && is_running && [ "$(date +%s)" -lt $deadline ]; do
  mounts | while read -r path; do
    unmount 5 unshare --mount umount --internal-only --no-canonicalize --force "$(printf %b "$path")"
  done
  sleep 0.05
done

# A program that keeps a file open, such as a backup, must not keep the VM from starting here again.
for round in force:0.3 force:0.6 force:1 force:1 force:2 force:2 lazy:2 lazy:5; do
  [ -n "$(mounts)" ] || break
  mounts | while read -r path; do
    unmount "${round#*:}" umount --internal-only --no-canonicalize "--${round%:*}" "$(printf %b "$path")"
  done
done
[ -z "$(mounts)" ] || { echo "$directory is still mounted" >&2 && exit 1; }
# Removing a mount point also removes the copies of its mount in other mount namespaces.
find "$directory".old.* -xdev -depth -type d -exec timeout --foreground --signal=KILL 1 rmdir {} + 2>/dev/null 9>&- || true

# Linux 6.1 frees a namespace although closed sockets with queued data still point to it. So it is kept until they are gone.
is_empty() {
  nsenter --net="$1" ss --tcp --all --kill >/dev/null &&
    ! nsenter --net="$1" grep -qs '^v' /proc/net/nfsfs/servers &&
    [ -z "$(nsenter --net="$1" ss --tcp --all --no-header)" ]
}

remove_namespace() {
  umount --lazy "$1" 2>/dev/null || true
  rm -f "$1"
}

if [ -e "$directory.net" ]; then
  if nsenter --net="$directory.net" true 2>/dev/null && ! is_empty "$directory.net"; then
    mount --bind "$directory.net" "$(mktemp "$root/retired.XXXXXX")"
  fi
  remove_namespace "$directory.net"
fi
for retired in "$root"/retired.*; do
  if is_empty "$retired" 2>/dev/null; then remove_namespace "$retired"; fi
done

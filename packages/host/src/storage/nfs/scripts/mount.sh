# shellcheck shell=sh
# Mounts an export from inside a VM's network namespace, under the client name that follows from HOST_NAME. The mode
# "evict" unmounts it again: the server has then dropped whatever an earlier client of that name held.
# Usage: mount DIRECTORY keep|evict HOST_NAME SOURCE TARGET OPTIONS
directory=$1 mode=$2 host_name=$3 source=$4 target=$5 options=$6
umask 022

# The kernel mounts by itself. mount.nfs would retry for minutes, and fall back to other versions.
# shellcheck disable=SC2016
mount='echo "$1" >/proc/sys/kernel/hostname && mount --internal-only --no-mtab -t nfs -o "$4" "$2" "$3"'

if [ "$mode" = keep ]; then
  mkdir -p "$target"
  nsenter --net="$directory.net" unshare --uts sh -c "$mount" mount "$host_name" "$source" "$target" "$options"
  # The export may have been changed since the VM was defined.
  if sed -n "\\| mounted on $directory/|,/^device /p" /proc/self/mountstats | grep -q 'pnfs=[^n]'; then
    echo "the server now offers pNFS, whose writes would bypass the gate" >&2
    exit 1
  fi
  exit
fi

# This mount has a mount namespace of its own, so that no other one can copy it and keep its client alive. The next mount
# would share a client that still exists, and its name with it.
# shellcheck disable=SC2016
nsenter --net="$directory.net" unshare --uts --mount sh -c "$mount"' && umount --internal-only --no-canonicalize "$3" &&
  while grep -q "^v4" /proc/net/nfsfs/servers; do sleep 0.05; done' mount "$host_name" "$source" "$directory" "$options"

# shellcheck shell=sh
# Lets the paths of a VM without an NFS client lead to read-only copies of the host's mounts, which all such VMs share.
# Usage: show DIRECTORY MOUNT_POINT...
directory=$1
shift
view=${directory%/*}/read-only
umask 022
mkdir -p "$view"
# Anyone who can open a lock file can hold the lock.
umask 077 && exec 8>"$view.lock" 9>"$directory.lock" && umask 022
flock --wait 5 8

# This asks no server. The last line is the mount on top.
mounted() {
  findmnt --noheadings --raw --nocanonicalize --types nfs,nfs4 --output MAJ:MIN,SOURCE --mountpoint "$@" | tail -n 1
}

for path; do
  wanted=$(mounted "$path")
  [ -n "$wanted" ] || { echo "$path is not mounted" >&2 && exit 1; }
  [ "$(mounted "$view$path" --options ro)" != "$wanted" ] || continue
  umount --internal-only --no-canonicalize --lazy "$view$path" 2>/dev/null || true
  mkdir -p "$view$path"
  mount --internal-only --no-mtab --no-canonicalize --make-private -o bind,ro,nosuid,nodev,noexec "$path" "$view$path"
done

flock --wait 5 9
[ -e "$directory" ] || [ -e "$directory.net" ] || ln -sT read-only "$directory"

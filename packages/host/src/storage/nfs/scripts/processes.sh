# shellcheck shell=sh
# Prints the mounts and open files of each process of this user that has a mount namespace of its own, as QEMU has.
# Nothing here touches those files. parseProcesses in confinement.ts reads the output.
# Usage: processes USER
own=$(readlink /proc/self/ns/mnt)
find /proc -maxdepth 1 -name '[0-9]*' -uid "$1" 2>/dev/null | while read -r process; do
  namespace=$(readlink "$process/ns/mnt") || continue
  [ "$namespace" != "$own" ] || continue
  echo "process ${process#/proc/}"
  # A file may be closed meanwhile.
  cat "$process/mountinfo" "$process"/fdinfo/* 2>/dev/null || true
done

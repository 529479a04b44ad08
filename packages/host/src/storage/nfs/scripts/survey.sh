# shellcheck shell=sh
# Prints what recognise.ts needs, each part ended by a NUL: the real path of each file, the mounts, their statistics, and
# some settings of the host.
# Usage: survey FILE...
for file; do realpath --canonicalize-missing --zero -- "$file" || printf '\0'; done
cat /proc/self/mountinfo
printf '\0'
grep -E '^device |pnfs=' /proc/self/mountstats || true
printf '\0'
grep -sH . /sys/module/nfs/parameters/recover_lost_locks /sys/module/nfs/parameters/nfs4_unique_id || true
grep -s '^[[:space:]]*namespaces' /etc/libvirt/qemu.conf || true
printf '\0'

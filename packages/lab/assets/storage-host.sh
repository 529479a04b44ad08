#!/bin/sh
# PID 1 of the lab's storage host, started by `unshare` in fresh network, mount and pid namespaces. Disks are files in
# memory, as an array's cache is; they last as long as this host, which has no power cuts.
#
# Environment: LAB_STORAGE_DIR (an empty directory), LAB_ASSETS, LAB_STORAGE_ADDRESS, LAB_STORAGE_BYTES (per disk).
# Arguments: NAME:PORT of each disk. stdin: a line once the network is plugged.
set -eu

read -r _
exec </dev/null
mount -t tmpfs tmpfs "$LAB_STORAGE_DIR"
count=$#
while [ "$count" -gt 0 ]; do
  name=${1%:*} port=${1#*:}
  shift
  truncate -s "$LAB_STORAGE_BYTES" "$LAB_STORAGE_DIR/$name.raw"
  # These are the options of docs/manual/nbd.md; a test compares them.
  set -- "$@" --keep qemu-nbd --persistent --shared=0 --format=raw --cache=writethrough \
    "--bind=$LAB_STORAGE_ADDRESS" "--port=$port" "--export-name=$name" "$LAB_STORAGE_DIR/$name.raw"
  count=$((count - 1))
done
exec perl "$LAB_ASSETS/keep.pl" "$@"

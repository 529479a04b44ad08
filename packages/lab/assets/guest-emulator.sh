#!/bin/sh
# Replaces the QEMU binary on the lab's hosts. Without KVM, QEMU before 9.0 loses some guest writes during a live migration
# if the guest's memory is a multiple of 256 KiB. Quorate would pause such a guest for its migration. libvirt passes whole MiB,
# so this wrapper adds 8 KiB.
before=
for word; do
  shift
  case "$before:$word" in
    -m:size=*)
      size=${word#size=}
      word="size=$((${size%%k*} + 8))k${size#*k}"
      ;;
    -m:*) word="$((word * 1024 + 8))k" ;;
    # No guest writes to the DIMM of the migration benchmark.
    -object:*'"memdimm'*) ;;
    -object:*'"memory-backend-ram"'* | -object:*'"memory-backend-memfd"'*)
      size=${word##*'"size":'}
      bytes=${size%%[!0-9]*}
      word="${word%"$size"}$((bytes + 8192))${size#"$bytes"}"
      ;;
  esac
  before=$word
  set -- "$@" "$word"
done
exec /var/lib/quorate-guests/qemu/bin/qemu-system-x86_64 "$@"

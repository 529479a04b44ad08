# shellcheck shell=sh
# Prints the TCP connections of these VMs' NFS clients, each after the VM's number. connections.ts reads the output.
# Usage: connections DIRECTORY...
for directory; do
  # A client may be released meanwhile.
  [ -e "$directory.net" ] || continue
  found=$(nsenter --net="$directory.net" ss --tcp --numeric --options --no-header state connected)
  [ -z "$found" ] || echo "$found" | sed "s/^/${directory##*/} /"
done

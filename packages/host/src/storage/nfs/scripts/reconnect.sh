# shellcheck shell=sh
# Destroys the connections of a VM's NFS client, which then connects again and repeats its requests. After a closed gate,
# TCP would wait up to two minutes before its next retransmission.
# Usage: reconnect DIRECTORY
nsenter --net="$1.net" ss --tcp --kill state connected >/dev/null

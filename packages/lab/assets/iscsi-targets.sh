#!/bin/sh
# Run in the lab's storage host: exports disks over iSCSI with Debian's tgt. One tgtd serves them at the portal; a second
# one has the group address and redirects every login to the portal, as arrays with several ports do.
#
# Arguments: PORTAL-ADDRESS GROUP-ADDRESS DIRECTORY, then TARGET-NAME=FILE of each disk.
set -eu

portal=$1 group=$2 directory=$3
shift 3
ip address add "$group/24" dev eth0

admin() {
  TGT_IPC_SOCKET="$directory/tgt-$address" tgtadm --lld iscsi "$@"
}

for address in "$portal" "$group"; do
  TGT_IPC_SOCKET="$directory/tgt-$address" setsid --fork tgtd --foreground --nr_iothreads 2 \
    --iscsi "portal=$address:3260" </dev/null >/dev/null 2>&1
  tries=0
  until admin --mode target --op show >/dev/null 2>&1; do
    tries=$((tries + 1))
    [ "$tries" -lt 200 ] || { echo "tgtd does not answer; is the package tgt installed?" >&2; exit 1; }
    sleep 0.05
  done
  id=0
  for disk; do
    id=$((id + 1))
    admin --mode target --op new --tid "$id" --targetname "${disk%%=*}"
    admin --mode target --op bind --tid "$id" --initiator-address ALL
    if [ "$address" = "$portal" ]; then
      admin --mode logicalunit --op new --tid "$id" --lun 1 --backing-store "${disk#*=}"
    else
      admin --mode target --op update --tid "$id" --name RedirectAddress --value "$portal"
      admin --mode target --op update --tid "$id" --name RedirectPort --value 3260
      admin --mode target --op update --tid "$id" --name RedirectReason --value Temporary
    fi
  done
done

# shellcheck shell=sh
# Makes this host route between the bridge of the VMs' NFS clients and these servers, and prints its NAT table. Without
# servers it removes all of that. It changes only what differs, and can be interrupted at any line.
# Usage: forward BRIDGE GATEWAY_CIDR GATEWAY_MAC SUBNET TABLE [SERVER...]
bridge=$1 gateway=$2 mac=$3 subnet=$4 table=$5
shift 5
settings=/proc/sys/net/ipv4/conf
# The routing rules carry this protocol number, by which they are found again.
owner=113

uplinks=
for server; do
  # A server without a route must not keep the others from being repaired.
  route=$(ip -4 -oneline route get "$server") || continue
  route=${route#* dev }
  uplinks="$uplinks ${route%% *}"
done

restricted=$(ip -4 rule show protocol $owner | sed -n 's/.* iif \([^ ]*\) .*/\1/p' | sort -u | tr '\n' ' ')

# dash reads byte by byte, for which the kernel returns only the first one.
is_forwarding() {
  read -r value <"$settings/$1/forwarding" || true
  [ "$value" = 1 ]
}

is_among() {
  case " $2 " in *" $1 "*) return 0 ;; *) return 1 ;; esac
}

# Replies need forwarding on the interface that leads to the server. If it was off, routing rules discard everything else
# that arrives there. Unlike nftables rules, they survive a firewall's reload.
for uplink in $uplinks; do
  if is_forwarding "$uplink"; then continue; fi
  while ip -4 rule delete iif "$uplink" protocol $owner 2>/dev/null; do :; done
  ip -4 rule add priority 10 iif "$uplink" to "$subnet" lookup main protocol $owner
  ip -4 rule add priority 11 iif "$uplink" blackhole protocol $owner
  echo 1 >"$settings/$uplink/forwarding"
done

# Once Docker or libvirt has made the host a router, the rules would discard their traffic.
for uplink in $restricted; do
  if ! is_forwarding all; then
    if is_among "$uplink" "$uplinks"; then continue; fi
    [ ! -e "$settings/$uplink" ] || echo 0 >"$settings/$uplink/forwarding"
  fi
  while ip -4 rule delete iif "$uplink" protocol $owner 2>/dev/null; do :; done
done

if [ $# = 0 ]; then
  [ ! -e "$settings/$bridge" ] || ip link delete "$bridge"
  nft "add table $table; delete table $table"
  exit
fi

[ -e "$settings/$bridge" ] || ip link add "$bridge" address "$mac" type bridge
case $(ip -4 -oneline address show dev "$bridge" up) in
*" $gateway "*) ;;
*)
  # Each port has the MTU of its own uplink. The bridge would otherwise take the smallest.
  ip link set "$bridge" mtu 65535 addrgenmode none 2>/dev/null || ip link set "$bridge" mtu 65535
  ip address replace "$gateway" dev "$bridge"
  ip link set "$bridge" up
  ;;
esac
is_forwarding "$bridge" || echo 1 >"$settings/$bridge/forwarding"
nft "list table $table" 2>/dev/null || true

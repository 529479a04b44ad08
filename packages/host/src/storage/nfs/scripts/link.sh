# shellcheck shell=sh
# Creates the network namespace of a VM's NFS client, with routes to these servers only.
# Usage: link DIRECTORY LINK ADDRESS CIDR MAC BRIDGE GATEWAY GATEWAY_MAC SERVER...
directory=$1 link=$2 address=$3 cidr=$4 mac=$5 bridge=$6 gateway=$7 gateway_mac=$8
shift 8
namespace=$directory.net
umask 022
mkdir -p "${directory%/*}"
# The release of a crashed predecessor may still be running, and would remove what is created here.
# Anyone who can open a lock file can hold the lock.
umask 077 && exec 9>"$directory.lock" && umask 022
flock --wait 10 9
# show.sh makes this link for a stopped VM.
[ ! -L "$directory" ] || rm "$directory"
mkdir -p "$directory"
[ ! -e "$namespace" ] || { echo "$namespace is still there" >&2 && exit 1; }

mtu=65535
for server; do
  route=$(ip -4 -oneline route get "$server")
  case $route in local\ *) echo "the NFS server $server is this host" >&2 && exit 1 ;; esac
  route=${route#* dev }
  uplink=$(ip -oneline link show dev "${route%% *}")
  uplink=${uplink#* mtu }
  [ "${uplink%% *}" -ge "$mtu" ] || mtu=${uplink%% *}
done

: >"$namespace"
# "unshare --net=FILE" finds itself in /proc by its pid. In a container that would be another process, one of the host.
unshare --net mount --internal-only --no-mtab --no-canonicalize --bind /proc/self/ns/net "$namespace"
# The link is a port of the bridge before it is up, so no frame ever bypasses the gate. Neighbours are permanent, so
# nothing waits for ARP when the gate opens, and the client cannot find the host if the port leaves the bridge.
ip -batch - <<EOF
link add $link mtu $mtu master $bridge type veth peer name nfs address $mac mtu $mtu netns $namespace
link set $link type bridge_slave isolated on
neighbour replace $address lladdr $mac dev $bridge nud permanent
link set $link up
EOF
{
  echo "address add $cidr dev nfs"
  echo "link set nfs up"
  echo "neighbour replace $gateway lladdr $gateway_mac dev nfs nud permanent"
  for server; do echo "route add $server via $gateway"; done
} | nsenter --net="$namespace" ip -batch -

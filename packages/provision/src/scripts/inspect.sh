# shellcheck shell=sh
# Prints a host's facts for plan/inspect/parse.ts. It runs on a stock host without Quorate, and changes nothing persistent.
: "${mark?}" "${address?}" "${units?}" "${with_status?}" "${package_cache?}" "${ssh_names_file?}" "${format?}"

# Many of the commands fail on a host without Quorate.
exec 2>/dev/null
part() { printf '\n%s %s\n' "$mark" "$1"; }
# A datagram to the address makes the kernel send an ARP or NDP request, which the address's holder answers.
solicit() { bash -c 'echo > "/dev/udp/$1/9"' - "$address" 2>/dev/null; }
if [ -n "$address" ]; then
  ip neighbour flush to "$address" 2>/dev/null
  solicit
fi
part host-name; cat /proc/sys/kernel/hostname
part boot; cat /proc/sys/kernel/random/boot_id
part system; cat /etc/os-release
part architecture; dpkg --print-architecture || uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/'
part package-format; echo "$format"
part glibc; getconf GNU_LIBC_VERSION
part missing
[ -d /run/systemd/system ] || echo systemd
command -v ip > /dev/null || echo iproute2
perl -MErrno -MFcntl -MPOSIX -MSocket -e 1 || echo perl-base
part firewall
if systemctl --quiet is-active firewalld; then echo firewalld
elif command -v ufw > /dev/null && grep -q '^ENABLED=yes' /etc/ufw/ufw.conf; then echo ufw
fi
part default-route; ip route show default
part interfaces; ip -json address show
part interface-kinds
for kind in bridge openvswitch macvtap tun dummy vxlan geneve gretap; do
  ip -brief link show type "$kind" | sed "s/[@ ].*/=$kind/"
done
part stp-delays
for bridge in /sys/class/net/*/bridge; do
  name=${bridge%/bridge}
  ! grep -qsx 1 "$bridge/stp_state" || echo "${name##*/}=$(cat "$bridge/forward_delay")"
done
part sockets; ss -Hltnup
part units
# shellcheck disable=SC2086 # The list is split into one argument for each unit.
systemctl show -p Id,LoadState,ActiveState,UnitFileState $units
part room; df -k --output=avail,file /usr /etc /var/lib /var/tmp
part version; package state | sed -n 's/^installed //p'
part package-before; package field "$package_cache/before.$format" Version
part package-next; package field "$package_cache/next.$format" Version
part features-before; package field "$package_cache/before.$format" Features
part old-programs; outdated_processes
part machines
# shellcheck disable=SC2012 # The output has one VM name per line in any case.
ls /run/libvirt/qemu | sed -n 's/\.xml$//p'
part drbd-module; [ -z "$(ls -A /var/lib/quorate/replication)" ] || modinfo --field version drbd
part drbd-mapper; [ -z "$(ls -A /var/lib/quorate/replication)" ] || { command -v dmsetup && modinfo dm-delay; } >/dev/null || echo missing
part keys; (cd /etc/quorate && [ -e authkey ] && keys_digest)
part cluster-mark; [ -e /etc/quorate/route-password ] && sha256sum < /etc/quorate/route-password | cut -c1-16
part certificates; cat /etc/quorate/cluster.crt /etc/quorate/ca.crt
part console-certificate; cat /etc/quorate/console.crt
part secrets
[ ! -s /etc/quorate/notify.conf ] || echo notify
[ -z "$(ls -A /etc/libvirt/secrets)" ] || echo libvirt
part host-keys; grep -H '^# ' /etc/quorate/node-*.key
part node-env; cat /etc/quorate/node.env
part state; ls -A /var/lib/quorate
part evaluator; head -c 65536 /var/lib/quorate/evaluator.json
part document; base64 /var/lib/quorate/config/running.conf
part ref; cat /var/lib/quorate/config/running.json
part node-ids
grep -ohE 'nodeid:(\\t|[[:space:]])*[0-9]+' /var/lib/quorate/config/running.conf /var/lib/quorate/config/history/* |
  grep -oE '[0-9]+$' | sort -un
part file; base64 /etc/quorate/cluster.conf
part hosts-file; base64 /etc/hosts
part ssh-names; cat "$ssh_names_file"
part status; if [ -n "$with_status" ] && systemctl --quiet is-active quorate; then timeout 30 quorate status --json; fi
part claim
if [ -n "$address" ]; then
  for _ in 1 2 3 4 5 6 7 8 9 10; do
    claim=$(ip neighbour show to "$address")
    case $claim in *lladdr*) break ;; esac
    solicit
    sleep 0.1
  done
  echo "$claim"
fi
part clock; date +%s%3N
part end

/**
 * What a host is like, asked by a shell script that a stock Debian runs without anything of ours. The script changes nothing.
 * Its parts stand behind marks that nobody can guess: a login shell may print what it likes.
 */
import {
  DIRECTORY_OF_BEFORE,
  KEPT_PACKAGES,
  KEYS_DIGEST,
  OLD_PROGRAMS,
  SHELL_START,
  shellVariables,
} from "./shell-words.ts";
import { SSH_NAMES_FILE } from "./ssh-names.ts";
import { LIBVIRT_UNITS } from "./vm-management.ts";

/** Units that take an address or a port of ours, and our own. */
const UNITS = ["quorate", "quorate-gates", "corosync", "pacemaker", "corolistener", "keepalived"] as const;

const SCRIPT = `${OLD_PROGRAMS}${DIRECTORY_OF_BEFORE}
part() { printf '\\n%s %s\\n' "$mark" "$1"; }
# Whoever has the address answers the kernel's question for it.
ask() { bash -c 'echo > "/dev/udp/$1/9"' - "$address" 2>/dev/null; }
if [ -n "$address" ]; then
  ip neighbour flush to "$address" 2>/dev/null
  ask
fi
part host-name; cat /proc/sys/kernel/hostname
part boot; cat /proc/sys/kernel/random/boot_id
part system; cat /etc/os-release
part architecture; dpkg --print-architecture || uname -m
part interfaces; ip -json address show
part sockets; ss -Hltnup
part units; systemctl show -p Id,LoadState,ActiveState,UnitFileState $units
part room; df -k --output=avail,file /usr /etc /var/lib /var/tmp
part version
installed=$(dpkg-query -W -f '\${db:Status-Status} \${Version}' quorate)
case $installed in
  "installed "*) echo "\${installed#* }" ;;
  "" | "not-installed "* | "config-files "*) # or a folder that was copied there
    folder_version ;;
esac
part is-packaged; [ "\${installed#installed }" = "$installed" ] || echo yes
part package-before; dpkg-deb --field ${KEPT_PACKAGES}/before.deb Version
part package-next; dpkg-deb --field ${KEPT_PACKAGES}/next.deb Version
part keys-before; dpkg-deb --field ${KEPT_PACKAGES}/before.deb Host-Keys
part features-before; dpkg-deb --field ${KEPT_PACKAGES}/before.deb Features
part folder-before
case $installed in
  "" | "not-installed "* | "config-files "*) ;;
  *) ran_from_folder && folder_version ;;
esac
part old-programs; old_programs
part machines; ls /run/libvirt/qemu | sed -n 's/\\.xml$//p'
part keys; (cd /etc/quorate && [ -e authkey ] && ${KEYS_DIGEST})
part cluster-mark; [ -e /etc/quorate/route-password ] && sha256sum < /etc/quorate/route-password | cut -c1-16
part certificates; cat /etc/quorate/cluster.crt /etc/quorate/ca.crt
part console-certificate; cat /etc/quorate/console.crt
part host-keys; grep -H '^# ' /etc/quorate/node-*.key
part node-env; cat /etc/quorate/node.env
part state; ls -A /var/lib/quorate
part evaluator; head -c 65536 /var/lib/quorate/evaluator.json
part document; base64 /var/lib/quorate/config/running.conf
part ref; cat /var/lib/quorate/config/running.json
part node-ids
grep -ohE 'nodeid:(\\\\t|[[:space:]])*[0-9]+' /var/lib/quorate/config/running.conf /var/lib/quorate/config/history/* |
  grep -oE '[0-9]+$' | sort -un
part file; base64 /etc/quorate/cluster.conf
part hosts-file; base64 /etc/hosts
part ssh-names; cat ${SSH_NAMES_FILE}
part status; if [ -n "$asks" ] && systemctl --quiet is-active quorate; then timeout 30 quorate status --json; fi
part claim
if [ -n "$address" ]; then
  for _ in 1 2 3 4 5 6 7 8 9 10; do
    claim=$(ip neighbour show to "$address")
    case $claim in *lladdr*) break ;; esac
    ask
    sleep 0.1
  done
  echo "$claim"
fi
part clock; date +%s%3N
part end
`;

export interface LookOptions {
  /** The cluster address; null: nobody asks who has it. */
  address: string | null;
  /** The unit that the master is to run. */
  service: string | null;
  /** The node is not asked, which takes longest: there is no status then. */
  isQuick?: boolean;
}

export function lookScript(mark: string, { address, service, isQuick }: LookOptions): string {
  const units = [...UNITS, ...LIBVIRT_UNITS, ...(service === null ? [] : [service])].join(" ");
  const asks = isQuick === true ? "" : "yes";
  const variables = shellVariables({ mark, address: address ?? "", units, asks });
  // Much may be missing on a host without Quorate, and says so on stderr.
  return `${SHELL_START}${variables}exec 2>/dev/null${SCRIPT}`;
}

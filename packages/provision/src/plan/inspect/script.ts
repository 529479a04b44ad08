/**
 * The shell script that gathers a host's facts. It runs on a stock Debian without Quorate, and changes nothing. Each
 * part of its output follows an unguessable delimiter, because a login shell may print anything.
 */
import {
  DIRECTORY_INSTALL_FUNCTIONS,
  PACKAGE_CACHE_DIR,
  KEYS_DIGEST,
  OLD_PROGRAMS,
  SHELL_START,
  shellVariables,
} from "../scripts/shell.ts";
import { SSH_NAMES_FILE } from "../ssh-names.ts";
import { LIBVIRT_UNITS } from "../vm-management.ts";

/** Quorate's own units, and those that could compete for its addresses or ports. */
const UNITS = ["quorate", "quorate-gates", "corosync", "pacemaker", "corolistener", "keepalived"] as const;

const SCRIPT = `${OLD_PROGRAMS}${DIRECTORY_INSTALL_FUNCTIONS}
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
part package-before; dpkg-deb --field ${PACKAGE_CACHE_DIR}/before.deb Version
part package-next; dpkg-deb --field ${PACKAGE_CACHE_DIR}/next.deb Version
part keys-before; dpkg-deb --field ${PACKAGE_CACHE_DIR}/before.deb Host-Keys
part features-before; dpkg-deb --field ${PACKAGE_CACHE_DIR}/before.deb Features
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

export interface InspectionOptions {
  /** The cluster address, or null to skip the check of who holds it. */
  address: string | null;
  /** The unit that the master is to run. */
  service: string | null;
  /** Skips the query of the node's status, which is the slowest part. */
  isQuick?: boolean;
}

export function inspectionScript(mark: string, { address, service, isQuick }: InspectionOptions): string {
  const units = [...UNITS, ...LIBVIRT_UNITS, ...(service === null ? [] : [service])].join(" ");
  const asks = isQuick === true ? "" : "yes";
  const variables = shellVariables({ mark, address: address ?? "", units, asks });
  // stderr is discarded, because many of the commands fail on a host without Quorate.
  return `${SHELL_START}${variables}exec 2>/dev/null${SCRIPT}`;
}

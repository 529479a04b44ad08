/** What to do about each problem. A test checks that the manual's troubleshooting tables say the same. */
import {
  type HostNames,
  type ProblemCode,
  quotedForShell,
  type ReasonCode,
  type ReceivedReason,
  UNSUPPORTED_RELEASE_REMEDY,
} from "@quorate/contracts";

/** NODE, NAME and PROCESS stand for the problem's facts `node`, `vm` and `service`. */
const ROWS = [
  {
    codes: ["suspended"],
    remedy:
      "Check this host's network and firewall (UDP 5405 by default), or bring other hosts back. If all are up, run `quorate status` on each.",
  },
  {
    codes: ["no_master"],
    remedy:
      "If it lasts, compare `quorate status --verbose` on each host, and look for one-way links with `quorate links`.",
  },
  {
    codes: ["amnesic", "AMNESIC"],
    remedy: "Wait. If the other hosts have no quorum, see what `quorate recover --dry-run` would do.",
  },
  {
    codes: ["VM_MASTER_FAILED"],
    remedy: "Please report it, with the error that `quorate log failover-actuator` shows on that host.",
  },
  { codes: ["SILENT", "STARTING"], remedy: "Wait a few seconds." },
  {
    codes: ["peer_away"],
    remedy: "Check that host's power and network. If it is up, run `quorate status` there.",
  },
  {
    codes: ["KEY_INVALID"],
    remedy:
      "On another host, run `quorate node add` with this host's ssh name. Without a quorum, recover the cluster.",
  },
  { codes: ["duplicate-node-id"], remedy: "Run `systemctl stop quorate` on the host that has the wrong id." },
  {
    codes: ["witness_away"],
    remedy: "Run `systemctl status quorate-witness` there, and check its UDP port.",
  },
  { codes: ["WITNESS_SET_BACK"], remedy: "Wait; it catches up." },
  {
    codes: ["link_down"],
    remedy: "Check that ring's cable, switch and firewall. `quorate links` shows all links.",
  },
  {
    codes: ["ADDRESS_MISSING", "PORT_TAKEN"],
    remedy: "Add the address, or stop the other program (corosync?).",
  },
  {
    codes: ["network-parted", "NOT_REACHED"],
    remedy: "Check their cables, switch ports, VLANs and firewalls.",
  },
  { codes: ["WITNESS_SILENT"], remedy: "Check this host's link; if all report it, check the target." },
  { codes: ["NO_CLUSTER_IP"], remedy: "Add a `cluster_ip` section if you want a floating IP." },
  { codes: ["INTERFACE_MISSING"], remedy: "Create the interface, or correct `CloudIpDev`." },
  { codes: ["NO_CARRIER"], remedy: "Check cable and switch. A bond needs `miimon` to detect link loss." },
  {
    codes: ["ADDRESS_IN_USE"],
    remedy: "Find that computer by the MAC address shown, and remove the address there.",
  },
  {
    codes: ["ADDRESS_ELSEWHERE"],
    remedy:
      "Remove the address there, and from the host's network configuration (netplan, NetworkManager or `/etc/network/interfaces`).",
  },
  { codes: ["ROUTE_FAILED"], remedy: "Correct the route in `cluster_ip`, or remove the host's own." },
  { codes: ["TABLES_LOST"], remedy: "The rules are reloaded. Find what flushed them." },
  { codes: ["MASTER_UNABLE"], remedy: "Fix what the message names, on any host." },
  {
    codes: ["SERVICE_FAILED"],
    remedy:
      "Read the service's log, or correct `managed_service`. It is retried, on another host if possible.",
  },
  { codes: ["SERVICE_SLOW"], remedy: "Read the service's log, or raise `start_timeout`." },
  { codes: ["service_not_ready"], remedy: "If it lasts, check the service's log and the ports in `ihttpd`." },
  { codes: ["SERVICE_STOPPING"], remedy: "Wait, at most for `stop_timeout`." },
  {
    codes: ["SYMLINK_REFUSED", "CONFIG_INVALID"],
    remedy: "Remove the link, create the directory, or remove `paths { }`.",
  },
  { codes: ["DISARMED", "disarmed"], remedy: "Run `quorate arm` when you are done." },
  {
    codes: ["CONFIG_OLD", "REGISTER_BEHIND", "NOT_COMMITTED"],
    remedy: "If it lasts, check the hosts' disks and the bus port (TCP 5407 by default).",
  },
  { codes: ["JOINT"], remedy: "If it lasts, start the node that you added." },
  {
    codes: ["CONFIG_FORK", "CONFIG_FORKED"],
    remedy: "Compare `quorate config show` on both hosts. Stop the wrong one and treat it as a lost disk.",
  },
  {
    codes: ["DIGEST_MISMATCH", "VERSION_MISMATCH", "FOREIGN_CLUSTER", "NOT_HONOURED", "CONFIG_SYNTAX"],
    remedy: "Look for differing Quorate versions or a copied state directory.",
  },
  { codes: ["NOT_LISTED"], remedy: "If this host was removed, switch it off. If it was just added, wait." },
  { codes: ["STICKINESS_FAILED"], remedy: "Give the master the highest priority with `quorate node prio`." },
  { codes: ["file_differs"], remedy: "Follow the message. The running configuration is unaffected." },
  { codes: ["not_honoured"], remedy: "Remove the key. The configuration reference says whether it matters." },
  {
    codes: ["DISK_REFUSED", "DISK_SLOW", "VOTES_MISSING"],
    remedy: "Repair the disk (`dmesg`) before you stop another host.",
  },
  { codes: ["DISK_FULL"], remedy: "Free space in `/var/lib/quorate`." },
  { codes: ["journal_not_written"], remedy: "Free space, or repair the disk." },
  {
    codes: ["STATE_REFUSED"],
    remedy: "Check disk and memory (`dmesg`), then remove the copy that was set aside.",
  },
  { codes: ["MEMORY_LOW"], remedy: "Free memory, or move VMs away." },
  { codes: ["CPU_SHORT"], remedy: "Check `top`. Move VMs away, or raise `totem.token`." },
  { codes: ["TOOL_FAILED", "TOOL_MISSING", "NOT_ROOT"], remedy: "Fix the error shown." },
  {
    codes: ["not_running"],
    remedy: "Run `systemctl start quorate`. `journalctl -u quorate -n 50` says why it ended.",
  },
  { codes: ["NODE_STOPPING"], remedy: "Follow `journalctl -u quorate -f`." },
  {
    codes: ["bus_down", "NO_ACTUATOR", "EVALUATOR_SILENT", "service_silent", "service_old"],
    remedy: "If it lasts, read `quorate log PROCESS`. A process that has ended is restarted automatically.",
  },
  {
    codes: ["GRANT_REFUSED"],
    remedy: "After a lost vote, wait. Otherwise read `quorate log failover-actuator`.",
  },
  { codes: ["notify_refused"], remedy: "Run `quorate notify test`, which says what to correct." },
  {
    codes: ["notify_failing"],
    remedy: "Repair the receiver, or correct `notify.conf`. `quorate notify test` tries it at once.",
  },
  { codes: ["notify_incomplete"], remedy: "Run `quorate notify copy` on a host that has the right file." },
  { codes: ["crash_recorded"], remedy: "Report it with the recording, then remove the recording." },
  { codes: ["renewal_ended"], remedy: "Install the package again, or go back to the previous version." },
  { codes: ["machine_waits"], remedy: "Run `quorate why vm:NAME`." },
  {
    codes: ["machine_keeps_ending", "guest_failed", "guest_not_stopped"],
    remedy: "Check the guest's console and `quorate why vm:NAME`.",
  },
  { codes: ["machines_unknown"], remedy: "If it lasts, check the disk and `quorate log failover-actuator`." },
  {
    codes: ["replication_degraded"],
    remedy: "Run `quorate vm show NAME`, which gives the remedy for the state of its copies.",
  },
  { codes: ["leftover_definition"], remedy: "Remove libvirt's definition there, as `quorate vm list` says." },
  {
    codes: ["disk_conflict"],
    remedy: "Detach the disk from one of the two VMs, or define this one without it.",
  },
  { codes: ["disk_unprepared"], remedy: "Live-migrate the VM, or restart it." },
  { codes: ["failover_ended"], remedy: "Undo the change that the message names, or make room for the VM." },
  {
    codes: ["DISK_ENCRYPTION_FAILED"],
    remedy: "Allow ESP (IP protocol 50) and TCP 17400 to 18399 between the two hosts.",
  },
  { codes: ["copies_differ"], remedy: "Choose the copy to keep: `quorate vm repair NAME --keep HOST`." },
  {
    codes: ["copies_not_compared"],
    remedy: "Check the disks of both hosts, then run `quorate vm verify NAME`.",
  },
  { codes: ["host_lacks"], remedy: "Add what is missing there." },
  { codes: ["release_unsupported"], remedy: UNSUPPORTED_RELEASE_REMEDY },
  {
    codes: ["storage_gone", "STORAGE_GONE"],
    remedy:
      "Repair the storage or its network; `quorate storage list` shows the error. Paused guests resume.",
  },
  { codes: ["storage_low"], remedy: "Free space there, or enlarge it, before guests pause." },
  {
    codes: ["VM_DISK_MISSING"],
    remedy: "Restore the disk. If the VM still runs, back it up before it stops.",
  },
  { codes: ["VM_EDIT_UNDONE"], remedy: "Define the file or discard it. This ends when it is removed." },
  {
    codes: ["VM_DOMAIN_OUTDATED"],
    remedy: "Remove the cause that is named. It is tried again automatically.",
  },
  {
    codes: ["VM_GATE_MISSING"],
    remedy:
      "Find what flushed the ruleset. This ends after a day, or with `systemctl restart quorate` on that host.",
  },
  {
    codes: ["VM_NOT_FENCED"],
    remedy:
      "Check the guest's file systems, or restore its disks. This ends after a day, or with `systemctl restart quorate` on that host.",
  },
  { codes: ["VM_NIC_DETACHED"], remedy: "If that was not intended, live-migrate the VM, or restart it." },
  { codes: ["PORTAL_UNNAMED"], remedy: "Name the portal under `machines.storage`." },
  { codes: ["BRIDGE_FILTERED"], remedy: "Let the firewall accept the bridge's traffic." },
  { codes: ["FIRMWARE_STATE_UNAVAILABLE"], remedy: "Check the file. In a container, mount its directory." },
  {
    codes: ["HYPERVISOR_DOWN", "STORAGE_UNREACHABLE", "DEFINITION_MISSING", "DEFINITION_BROKEN", "NO_MEMORY"],
    remedy: "Check libvirt, the storage, and the definition's limits.",
  },
  { codes: ["group_broken"], remedy: "Move a VM with `quorate vm move`, or change the group." },
  { codes: ["outside_hosts"], remedy: "Move the VM with `quorate vm move`, or change its rule." },
  { codes: ["soft_rule_unmet"], remedy: "This is only a note. See `quorate rebalance --dry-run`." },
  { codes: ["unprotected"], remedy: "Run `quorate vm protect --all` when you are done." },
  {
    codes: ["drained"],
    remedy:
      "Run `quorate node undrain NODE` when you are done. A rolling reboot in progress does that itself.",
  },
  {
    codes: ["VM_OWNER_NOT_FENCED", "VM_WAITS_FOR_ANSWER", "VM_BOOT_GRACE"],
    remedy: "Wait some seconds; after a full outage, up to two minutes.",
  },
  {
    codes: ["VM_WAITS_FOR_HOST"],
    remedy:
      "Wait for `relocate_after` (10 s by default), or after a loss of quorum for `boot_grace` (two minutes). If you know that the host is off, run `quorate node confirm-off NODE`.",
  },
  { codes: ["VM_WAITS_FOR_RETURN"], remedy: "Run `systemctl start quorate` there, or wait up to 90 s." },
  {
    codes: ["VM_NEEDS_HUMAN"],
    remedy:
      "Bring the host back. Or switch its power off, and only then run `quorate node confirm-off NODE`.",
  },
  { codes: ["VM_WAITS_FOR_DEVICE", "VM_WAITS_FOR_RESET"], remedy: "Wait, or fix the error shown." },
  { codes: ["VM_DISK_IN_DOUBT"], remedy: "Choose the image with one of the two commands in the message." },
  { codes: ["VM_LOCAL_STORAGE"], remedy: "Bring that host back." },
  { codes: ["VM_HOST_NETWORK"], remedy: "Bring that host back, or run the command in the message." },
  {
    codes: ["VM_NO_CURRENT_COPY"],
    remedy: "Bring back the hosts of its copies. `quorate vm show NAME` lists them, and the last resort.",
  },
  {
    codes: ["VM_NO_ROOM"],
    remedy: "Make room, undrain a host, or change limits, groups or the VM's `hosts`.",
  },
  { codes: ["VM_DISK_IN_USE"], remedy: "Detach the disk from the other VM, or define this one without it." },
  { codes: ["VM_STORAGE_GONE"], remedy: "Repair the storage." },
  {
    codes: ["VM_STORAGE_FULL"],
    remedy: "Free space on that storage, or enlarge it. The guest then continues by itself.",
  },
  {
    codes: ["VM_NOT_MIGRATABLE"],
    remedy: "Remove what is named, or run `quorate vm policy NAME --move live-or-restart`.",
  },
  {
    codes: ["VM_MOVE_WAITS"],
    remedy:
      "`quorate vm list` says what the move waits for. After a cancelled one, `quorate vm move` begins it again.",
  },
  {
    codes: ["VM_FAILED"],
    remedy: "Read libvirt's error in `quorate why vm:NAME`. If the start hung, check the NBD server.",
  },
] as const satisfies readonly { codes: readonly ReasonCode[]; remedy: string }[];

export type DocumentedCode = (typeof ROWS)[number]["codes"][number];

/** The compiler rejects this table if a problem code has no row. */
export const REMEDIES: ProblemCode extends DocumentedCode ? ReadonlyMap<string, string> : never = new Map(
  ROWS.flatMap(({ codes, remedy }) => codes.map((code) => [code, remedy] as const)),
);

const PLACEHOLDER = /\b(?:NODE|NAME|PROCESS)\b/g;

/** The process that is meant by each code that has no fact `service`. */
const PROCESSES: ReadonlyMap<string, string> = new Map<DocumentedCode, string>([
  ["bus_down", "nats-server"],
  ["NO_ACTUATOR", "failover-actuator"],
  ["EVALUATOR_SILENT", "quorum-evaluator"],
]);

/** The remedy for the code of a failed operation, or for a code that only a newer version knows. */
const GENERAL_REMEDY = "Fix what the message names. `quorate why` and `quorate log` say more.";

/** Returns the remedy that the reporting service gave, which is the most exact, or else the one for the code. */
export function remedyOf({ code, facts = {} }: ReceivedReason, hosts: HostNames): string {
  const { remedy, why, node, vm, service } = facts;
  if (typeof remedy === "string" && remedy !== "") return hosts.inText(remedy);
  const values: Partial<Record<string, string | undefined>> = {
    NODE: typeof node === "number" ? hosts.argument(node) : undefined,
    NAME: typeof vm === "string" ? quotedForShell(vm) : undefined,
    PROCESS: typeof service === "string" ? service : PROCESSES.get(code),
  };
  const templates = [code === "machine_waits" ? REMEDIES.get(String(why)) : undefined, REMEDIES.get(code)];
  // A command with a gap would not work as printed, so such a remedy is passed over.
  const template = templates.find((each) =>
    each === undefined ? false : (each.match(PLACEHOLDER) ?? []).every((name) => values[name] !== undefined),
  );
  return template?.replace(PLACEHOLDER, (name) => values[name] ?? name) ?? GENERAL_REMEDY;
}

import { CLUSTER_KEYS } from "./cluster.ts";
import { CONSOLE_KEYS } from "./console.ts";
import { IGNORED_KEYS, NOT_HONOURED_KEYS } from "./corosync.ts";
import { FENCING_KEYS } from "./fencing.ts";
import { OWN_KEYS } from "./own.ts";
import type { ReferenceKey, ReferenceSection } from "./types.ts";
import { VM_RULE_KEYS } from "./vm-rules.ts";
import { VM_KEYS } from "./vms.ts";
import { WITNESS_KEYS } from "./witness.ts";

/**
 * Every known key with its type, default, effect and trade-off. Files are validated against this table, and
 * docs/reference/configuration.md is generated from it, so the two cannot disagree.
 */
export const CONFIG_REFERENCE: readonly ReferenceKey[] = [
  ...CLUSTER_KEYS,
  ...WITNESS_KEYS,
  ...OWN_KEYS,
  ...VM_KEYS,
  ...VM_RULE_KEYS,
  ...FENCING_KEYS,
  ...CONSOLE_KEYS,
  ...NOT_HONOURED_KEYS,
  ...IGNORED_KEYS,
];

/** Every known section. An unknown section stays in the file, and a note says that it has no effect. */
export const REFERENCE_SECTIONS: readonly ReferenceSection[] = [
  section("", "honoured", "Keys outside of all sections."),
  section("totem", "honoured", "The cluster as such, and its timing."),
  repeatable("totem.interface", "honoured", "A ring: one section for each."),
  repeatable("totem.interface.member", "honoured", "A node in the style of corosync 1."),
  section("nodelist", "honoured", "The nodes."),
  repeatable("nodelist.node", "honoured", "A node: one section for each."),
  section("quorum", "honoured", "Votes."),
  section(
    "witness",
    "honoured",
    "A vote without a host, on any small computer: two hosts and a witness survive the loss of any one of the three. `quorate witness` writes it.",
  ),
  {
    ...section("quorum.device", "notHonoured", "A vote from outside of the nodes (qdevice, qnetd)."),
    ignoring:
      "Dangerous where the loss of one node leaves no majority without it: two nodes, as a rule. Otherwise stricter, which is safe. `quorate witness` gives such a vote.",
  },
  repeatable(
    "cluster_ip",
    "honoured",
    "A cluster address: one section for each, IPv4 or IPv6. Without any, the cluster elects a master that holds no address.",
  ),
  repeatable(
    "cluster_ip.route",
    "honoured",
    "A route that only the master has, with the cluster address as its source: one section for each, 64 at most.",
  ),
  section("ihttpd", "honoured", "The ports of the managed service."),
  repeatable("managed_service", "honoured", "The service that runs only on the master. At most one."),
  section("machines", "honoured", "The VMs that Quorate manages. Without this section it manages none."),
  repeatable("machines.storage", "honoured", "Shared storage behind the gate: one section for each port."),
  repeatable("machines.storage_network", "honoured", "Ceph behind the gate: one section for each network."),
  repeatable(
    "machines.shared_mount",
    "honoured",
    "Directories that all hosts have from one place: one section for each.",
  ),
  repeatable("machines.lun", "honoured", "LUNs on a SAN that reservations fence: one section for each."),
  repeatable("machines.group", "honoured", "VMs that run together or apart. `quorate group` writes them."),
  repeatable(
    "machines.vm",
    "honoured",
    "The rules of a VM: at most one section for each. `quorate vm policy` writes them.",
  ),
  section("fencing", "honoured", "What switches hosts off."),
  repeatable(
    "fencing.device",
    "honoured",
    "A host's power: one section for each. For VMs that the gates do not hold, when their host is silent.",
  ),
  section(
    "fencing.watchdog",
    "honoured",
    "What resets a host that has lost its lease: on every host. For VMs that the gates do not hold.",
  ),
  section("console", "honoured", "The console on the cluster addresses."),
  repeatable(
    "console.token",
    "honoured",
    "Who may use it there: one section for each. `quorate token` writes them.",
  ),
  repeatable(
    "console.limited_token",
    "honoured",
    "A token that expires or has the role `vm-operator`. Earlier versions skip this section, so they do not accept the token.",
  ),
  section("bus", "honoured", "The message servers."),
  section("paths", "honoured", "Files outside of the run directory."),
  section("automation", "honoured", "Whether failover is automatic."),
  section("resources", "honoured", "corosync's watches."),
  section("resources.system", "ignored", "What corosync watches of the host; `/metrics` has it here."),
  section("logging", "ignored", "Services log JSON to stdout; the journal and `quorate log` do the rest."),
  repeatable(
    "service",
    "ignored",
    "corosync 1 loaded plugins, as Pacemaker's, by this section. The service which the master runs is in `managed_service`.",
  ),
  section("system", "ignored", "Process settings of corosync."),
  {
    ...section("nozzle", "notHonoured", "A network device through the ring."),
    ignoring: "Harmless for the cluster; the device isn't made.",
  },
  section("uidgid", "ignored", "Who may speak to corosync's sockets."),
  section("aisexec", "ignored", "User and group of the old executive."),
  section("amf", "ignored", "Availability framework of the old executive."),
  section("event", "ignored", "Event service of the old executive."),
  section("qb", "ignored", "Settings of libqb."),
  section("pload", "ignored", "corosync's load test."),
];

function section(path: string, use: ReferenceSection["use"], description: string): ReferenceSection {
  return { section: path, use, repeatable: false, description };
}

function repeatable(path: string, use: ReferenceSection["use"], description: string): ReferenceSection {
  return { section: path, use, repeatable: true, description };
}

const ROWS_BY_SECTION = Map.groupBy(CONFIG_REFERENCE, ({ section }) => section);

/** Finds the row for a key in a section, including alternative spellings and key families. */
export function referenceFor(sectionPath: string, key: string): ReferenceKey | undefined {
  return ROWS_BY_SECTION.get(sectionPath)?.find(
    (row) => row.key === key || row.also?.includes(key) || row.family?.test(key),
  );
}

/** The row for a section's path. */
export function referenceForSection(path: string): ReferenceSection | undefined {
  return REFERENCE_SECTIONS.find((row) => row.section === path);
}

/** Returns the spelling under which a key is looked up: the row's key, or the key itself if it belongs to a family. */
export function canonicalKey(row: ReferenceKey, key: string): string {
  return row.family === undefined ? row.key : key;
}

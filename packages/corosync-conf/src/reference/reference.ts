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
  section("totem", "honoured", "The cluster's name and timing."),
  repeatable(
    "totem.interface",
    "honoured",
    "A ring, which is a network for heartbeats. Write one section for each. Two nodes stay connected while any ring works.",
  ),
  repeatable(
    "totem.interface.member",
    "honoured",
    "A node in the style of corosync 1. Prefer a `nodelist`, which can also give ids, priorities, votes and further rings.",
  ),
  section("nodelist", "honoured", "The nodes."),
  repeatable("nodelist.node", "honoured", "A node of the cluster. Write one section for each."),
  section("quorum", "honoured", "How votes are counted."),
  section(
    "witness",
    "honoured",
    "A vote on a computer that is not a host. Two hosts and a witness survive the loss of any one of the three. `quorate invite --witness` writes this section.",
  ),
  {
    ...section("quorum.device", "notHonoured", "Adds a vote from outside the cluster (qdevice, qnetd)."),
    ignoring:
      "Refused if the loss of one node would leave no majority, as with two nodes. Otherwise harmless. Use a witness instead.",
  },
  repeatable(
    "cluster_ip",
    "honoured",
    "A cluster address, IPv4 or IPv6. Write one section for each. A cluster without any still elects a master.",
  ),
  repeatable(
    "cluster_ip.route",
    "honoured",
    "A route that only the master has, with the cluster address as its source. Write one section for each, and at most 64.",
  ),
  section("ihttpd", "honoured", "The ports of the managed service."),
  repeatable(
    "managed_service",
    "honoured",
    "The service that runs only on the master. There can be only one.",
  ),
  section(
    "machines",
    "honoured",
    "The settings for all managed VMs. Without this section, Quorate manages none.",
  ),
  repeatable(
    "machines.storage",
    "honoured",
    "A storage server to which the gates apply. Write one section for each address and port.",
  ),
  repeatable(
    "machines.storage_network",
    "honoured",
    "A Ceph network to which the gates apply. Write one section for each.",
  ),
  repeatable(
    "machines.shared_mount",
    "honoured",
    "A directory that all hosts share. Write one section for each.",
  ),
  repeatable(
    "machines.lun",
    "honoured",
    "A LUN on a SAN that is fenced by reservations. There is one section for each.",
  ),
  repeatable(
    "machines.group",
    "honoured",
    "A group of VMs that run together or apart. `quorate group` writes one section for each group.",
  ),
  repeatable(
    "machines.vm",
    "honoured",
    "The rules of a VM. `quorate vm policy` writes one section for each VM.",
  ),
  section(
    "fencing",
    "honoured",
    "Power devices and watchdogs, which prove that a silent host is off. VMs that the gates do not cover need that proof.",
  ),
  repeatable(
    "fencing.device",
    "honoured",
    "A power device, such as a BMC or a PDU. Write one section for each host.",
  ),
  section(
    "fencing.watchdog",
    "honoured",
    "The watchdog that resets a host which has lost its lease. This section applies to all hosts.",
  ),
  section("console", "honoured", "The web console and the HTTP API on the cluster addresses."),
  repeatable(
    "console.token",
    "honoured",
    "An access token. `quorate token create` writes one section for each.",
  ),
  repeatable(
    "console.limited_token",
    "honoured",
    "An access token that expires, or has the role `vm-operator`. `quorate token create` writes one section for each.",
  ),
  section("bus", "honoured", "The message servers."),
  section(
    "paths",
    "honoured",
    "Files for a managed service that was written for corolistener, the program that Quorate replaces.",
  ),
  section("automation", "honoured", "Whether failover is automatic."),
  section("resources", "honoured", "corosync's watches."),
  section("resources.system", "ignored", "It configures corosync's own checks of the host."),
  section("logging", "ignored", "It configures corosync's logs. `quorate log` shows those of Quorate."),
  repeatable(
    "service",
    "ignored",
    "It loaded plugins such as Pacemaker into corosync 1. The service that the master runs belongs in `managed_service`.",
  ),
  section("system", "ignored", "It configures corosync's own process."),
  {
    ...section("nozzle", "notHonoured", "Creates a network device on top of the rings."),
    ignoring: "Harmless for the cluster. The device is not created.",
  },
  section("uidgid", "ignored", "It says who may use corosync's sockets."),
  section("aisexec", "ignored", "It sets the user and group of OpenAIS."),
  section("amf", "ignored", "It configures the availability framework of OpenAIS."),
  section("event", "ignored", "It configures the event service of OpenAIS."),
  section("qb", "ignored", "It configures libqb, which Quorate does not use."),
  section("pload", "ignored", "It configures corosync's load test."),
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

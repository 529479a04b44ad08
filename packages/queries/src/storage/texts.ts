/** The words that the command and the console share. The console's page bundles this file, so it must not import code that needs Node. */
import type { HostNames, LowSpace, NodeId, StorageFencing } from "@quorate/contracts";
import { copyPredicate, currentCopies } from "../vm/copy-texts.ts";
import type { StorageLine, StorageList } from "./schema.ts";

export const FENCING_TEXTS: Readonly<Record<StorageFencing, string>> = {
  lease: "lease",
  storage: "reservations",
  proof: "needs proof",
  local: "no failover",
};

/** How many storages or VMs one note names. */
const NAMED_AT_MOST = 3;
/** How many different failures are described. A broken network can cause thousands. */
const FAILURES_AT_MOST = 10;
/** Longer lists of hosts are given as a count. */
const HOSTS_WIDTH = 16;

export function storageName({ name, node }: StorageLine, hosts: HostNames): string {
  return node === undefined ? name : `disks of ${hosts.of(node)}`;
}

/** Says which hosts reach the storage, and whether it lacks space. The notes give the details. */
export function reachText(line: StorageLine, hosts: HostNames): string {
  const lack = line.fullDisks !== undefined ? ", FULL" : line.lowSpace !== undefined ? ", NEARLY FULL" : "";
  return hostsText(line, hosts) + lack;
}

function hostsText({ reach, node, copies }: StorageLine, hosts: HostNames): string {
  if (copies !== undefined) return copiesText(copies, hosts);
  if (reach === null) return node === undefined ? "not probed" : `only ${hosts.of(node)}`;
  const { yes, partly, no, unknown } = reach;
  const total = yes.length + partly.length + no.length + unknown.length;
  if (yes.length === total) return "all hosts";
  if (unknown.length === total) return "unknown";
  if (no.length === total) return "NO HOST";
  const counted = (nodes: readonly NodeId[], isFirst: boolean) => {
    const names = nodes.map((each) => hosts.short(each)).join(" ");
    if (names.length <= (isFirst ? HOSTS_WIDTH : HOSTS_WIDTH / 2)) return names;
    return `${nodes.length} ${nodes.length === 1 ? "host" : "hosts"}`;
  };
  const groups = [
    ["", yes],
    ["partly ", partly],
    ["NOT ", no],
    ["unknown ", unknown],
  ] as const;
  return groups
    .filter(([, nodes]) => nodes.length > 0)
    .map(([prefix, nodes], index) => `${prefix}${counted(nodes, index === 0)}`)
    .join(", ");
}

/** A host reaches replicated disks if its copy is current. */
function copiesText(copies: NonNullable<StorageLine["copies"]>, hosts: HostNames): string {
  const current = currentCopies({ copies });
  const others = copies.flatMap((copy) =>
    current.includes(copy) ? [] : `${copy.state === null ? "unknown" : "NOT"} ${hosts.short(copy.node)}`,
  );
  const names = current.map(({ node }) => hosts.short(node)).join(" ");
  return [...(current.length === 0 ? [] : [names]), ...others].join(", ");
}

function copyNotes(storages: readonly StorageLine[], hosts: HostNames): string[] {
  const notes = storages.flatMap(({ copies = [], vms }) => [
    ...(copies.length === 1 ? [`The disks of ${someOf(vms)} have no second copy.`] : []),
    ...copies.flatMap((copy) =>
      copy.state === "current"
        ? []
        : `The copy of ${someOf(vms)} on ${hosts.of(copy.node)} ${copyPredicate(copy)}.`,
    ),
  ]);
  const more = notes.length - FAILURES_AT_MOST;
  return [
    ...notes.slice(0, FAILURES_AT_MOST),
    ...(more > 0 ? [`${more} more like this are in: quorate vm list`] : []),
  ];
}

export function lowSpaceAmount({ freeMib, totalMib }: LowSpace): string {
  const size = (mib: number) => (mib < 10 * 1024 ? `${mib} MiB` : `${Math.floor(mib / 1024)} GiB`);
  return `${size(freeMib)} of ${size(totalMib)} free`;
}

function spaceNotes(storages: readonly StorageLine[], hosts: HostNames): string[] {
  const notes = storages.flatMap((line) => {
    const { fullDisks = [], lowSpace = [] } = line;
    const name = line.node === undefined ? line.name : `The storage of ${hosts.of(line.node)}`;
    const paused = someOf(fullDisks.map(({ vm, disk }) => `${vm} (disk ${disk})`));
    // All hosts see a shared file system alike.
    const systems = lowSpace.filter(({ isLocal }, index) => isLocal || index === 0);
    return [
      ...(fullDisks.length === 0
        ? []
        : [`${name} has no space left. Paused until there is some: ${paused}.`]),
      ...systems.map(
        (each) =>
          `${each.isLocal ? `${each.directory} on ${hosts.of(each.node)}` : name} has ${lowSpaceAmount(each)}.`,
      ),
    ];
  });
  return [...new Set(notes)];
}

/** The sentences below the table: what fails, and what is unknown and why. */
export function storageNotes(list: StorageList, hosts: HostNames): string[] {
  const { storages, silentHosts, unreadVms } = list;
  const unexplained = (line: StorageLine) =>
    (line.reach?.unknown ?? []).filter(
      (node) => !silentHosts.includes(node) && !line.failures.some(({ nodes }) => nodes.includes(node)),
    );
  const unprobed = [...new Set(storages.flatMap(unexplained))].sort((left, right) => left - right);
  const unknownOn = (nodes: readonly NodeId[], why: string) =>
    nodes.length === 0 ? [] : [`Unknown on ${hosts.several(nodes)}: ${why}`];
  return [
    ...failureNotes(storages, hosts),
    ...spaceNotes(storages, hosts),
    ...copyNotes(storages, hosts),
    ...unknownOn(silentHosts, "Quorate does not answer there. See: quorate status"),
    ...unknownOn(unprobed, "there is no recent result of a probe yet."),
    ...(unreadVms.length === 0
      ? []
      : [`The storage of ${someOf(unreadVms)} is not known yet: a definition has not been read.`]),
  ];
}

/** One server often has many storages, so those that fail alike share a note. */
function failureNotes(storages: readonly StorageLine[], hosts: HostNames): string[] {
  const groups = new Map<
    string,
    { failure: StorageLine["failures"][number]; probes: Set<string>; vms: Set<string> }
  >();
  for (const { failures, vms } of storages) {
    for (const failure of failures) {
      const key = `${failure.nodes.join()} ${failure.isGone} ${failure.why}`;
      const group = groups.get(key) ?? { failure, probes: new Set(), vms: new Set() };
      groups.set(key, group);
      group.probes.add(failure.probe);
      for (const vm of vms) group.vms.add(vm);
    }
  }
  const notes = [...groups.values()].map(({ failure: { nodes, isGone, why }, probes, vms }) => {
    const verb = isGone ? "reach" : "probe";
    const because = why === null ? "" : `: ${why.replace(/\.$/, "")}`;
    const users = vms.size === 0 ? "" : ` Used by ${someOf([...vms])}.`;
    return `${hosts.several(nodes)} cannot ${verb} ${someOf([...probes])}${because}.${users}`;
  });
  const more = notes.length - FAILURES_AT_MOST;
  const rest = more > 0 ? [`${more} more failures are in: quorate storage list --json`] : [];
  return [...notes.slice(0, FAILURES_AT_MOST), ...rest];
}

/** Returns "a, b, c and 12 more". */
export function someOf(names: readonly string[], atMost = NAMED_AT_MOST): string {
  const more = names.length - atMost;
  return more > 0 ? `${names.slice(0, atMost).join(", ")} and ${more} more` : names.join(", ");
}

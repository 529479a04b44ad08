import { setTimeout as delay } from "node:timers/promises";
import { newestRecordOf, type NodeId, QuorateError, quotedForShell, type VmRecord } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import {
  type Inventory,
  isGivenUp,
  type StoredRecord,
  type VmsLoop,
  type ComparedVm,
  type Comparisons,
  isInView,
  refuseUnmanagedElsewhere,
} from "@quorate/core-vm";
import { type VmDefinition, vmNumber } from "@quorate/host";
import { diskOfBoth, type Writer } from "./disk-clash.ts";
import { type OtherVm, type OtherVms, type OtherVmsDeps, readOtherVms, vmsNear } from "./other-vms.ts";
import type { ViewDeps } from "./record-command.ts";

/** How many times to poll for the record to reach the disk. That takes two tokens at most. */
const DISK_POLLS = 40;
/**
 * Caps the poll interval, because the operator is waiting and a long token does not make the disk or the bus slower.
 */
const MAX_POLL_MS = 100;
const MAX_REPORT_WAIT_MS = 2000;
const HINT = "Give it its own name and UUID, or remove the other VM: quorate vm list";

export interface NameDeps {
  readonly vmLoop: Pick<VmsLoop, "host" | "cluster">;
  readonly inventory: Pick<Inventory, "all" | "find" | "reports">;
}

export type RivalDeps = NameDeps & {
  readonly vmLoop: Pick<VmsLoop, "toHost">;
  readonly otherNodes: () => NodeId[];
};

/**
 * Throws MACHINE_EXISTS if another VM, stopped or running, has the name, the UUID, a MAC address or a disk. Returns the
 * last record of a forgotten VM of this name on another node, or null. `replica` supplies the records of nodes that
 * have not reported to this process.
 */
export async function refuseClash(
  deps: NameDeps & OtherVmsDeps,
  parsed: VmDefinition,
  replica: readonly StoredRecord[],
): Promise<VmRecord | null> {
  const vm = parsed.name;
  const { node } = deps.vmLoop.host.config;
  refuseUnmanagedElsewhere({ node, reports: deps.inventory.reports }, vm);
  const same = deps.inventory.find(vm, replica);
  const after = same === undefined || same.node === node ? null : requireForgotten(same);
  for (const other of vmsNear(await readOtherVms(deps, replica), parsed))
    refuseCommon(deps, { node, parsed }, other);
  return after;
}

/** Compares a definition with the VMs that it may clash with. For a rename, `renamed` is the VM's old name. */
export function compareWith(
  deps: ViewDeps,
  candidate: Writer,
  others: OtherVms,
  renamed?: string,
): Comparisons {
  const clashWith = (other: OtherVm) => {
    try {
      refuseCommon(deps, candidate, other);
      return null;
    } catch (error) {
      if (error instanceof QuorateError) return error;
      throw error;
    }
  };
  const compared = (other: OtherVm): ComparedVm => ({
    ...other,
    clash: clashWith(other),
    clashIfManaged: clashWith({ ...other, record: { ...other.record, wanted: "stopped" } }),
  });
  return {
    near: vmsNear(others, candidate.parsed, renamed).map(compared),
    shadowed: others.shadowed.filter(({ record }) => record.vm !== candidate.parsed.name).map(compared),
  };
}

/** Throws QuorateError if the other VM has the UUID, a MAC address or a disk of the definition. */
function refuseCommon(deps: ViewDeps, candidate: Writer, other: OtherVm): void {
  for (const theirs of other.definitions) {
    if (other.record.wanted !== "undefined") {
      refuseNumber(candidate.parsed, other, theirs);
      refuseMac(candidate.parsed, other, theirs);
    }
    refuseDisk(deps, candidate, other, theirs);
  }
}

/** Two UUIDs that map to the same number would share the user by which the kernel recognises a VM's connections. */
function refuseNumber({ uuid }: VmDefinition, { node, record }: StoredRecord, other: VmDefinition) {
  if (vmNumber(other.uuid) !== vmNumber(uuid)) return;
  const which = other.uuid === uuid ? `the UUID ${uuid}` : `a UUID that counts as the same as ${uuid}`;
  throw new QuorateError("MACHINE_EXISTS", `${record.vm} of node ${node} has ${which}.`, HINT);
}

/** Two NICs with the same MAC address on one bridge would steal each other's frames. */
function refuseMac(parsed: VmDefinition, { node, record }: StoredRecord, other: VmDefinition) {
  const both = parsed.nics.find(({ source, mac }) =>
    other.nics.some((their) => their.source === source && their.mac === mac),
  );
  if (both === undefined) return;
  throw new QuorateError(
    "MACHINE_EXISTS",
    `${record.vm} of node ${node} has the MAC address ${both.mac} on ${both.source} too, so neither could be reached reliably.`,
    `Take <mac address='${both.mac}'/> out of the new definition. It then gets its own one, which stays the same.`,
  );
}

/** Most clones start as a copy of the XML, which still names the original's disk. */
function refuseDisk(deps: ViewDeps, candidate: Writer, { node, record }: StoredRecord, other: VmDefinition) {
  const clash = diskOfBoth(candidate, { node, parsed: other });
  // If the host with the overlay file is lost, the operator may define a new VM on the base image.
  if (clash === null || (clash.above === "other" && !isInView(deps.vmLoop.cluster, node))) return;
  const { source, target, above } = clash;
  const [name, whose] = [`${record.vm} of node ${node}`, `${candidate.parsed.name}'s ${target}`];
  const what =
    above === "other"
      ? `${name} uses an image that is based on the disk ${source}, which is ${whose}`
      : `${name} has the disk ${source}, ${above === "one" ? `on which an image of ${whose} is based` : `which is ${whose}`}`;
  if (record.handedBack !== undefined)
    throw new QuorateError("MACHINE_BUSY", `${what}.`, `${record.vm} was released. Shut it down first.`);
  if (record.wanted === "undefined") {
    const hint = `Try again in a moment; if node ${node} is away, when it is back.`;
    throw new QuorateError("MACHINE_BUSY", `${what}, which is being removed.`, hint);
  }
  const ways = `Give it its own disk, remove ${record.vm} (quorate vm forget ${quotedForShell(record.vm)})`;
  throw above === null
    ? new QuorateError(
        "MACHINE_EXISTS",
        `${what}: two VMs that write to the same disk destroy it.`,
        `${ways}, or, if the guests share it, add <shareable/> to both definitions.`,
      )
    : new QuorateError(
        "MACHINE_EXISTS",
        `${what}: writing to the base of an image destroys the image.`,
        above === "one" ? `${ways}.` : `${ways}, or merge the image first (virsh blockcommit).`,
      );
}

/**
 * Returns the record if the other node has forgotten the VM and its instance has ended. Otherwise it throws
 * QuorateError.
 */
function requireForgotten({ node, record }: StoredRecord): VmRecord {
  const { vm } = record;
  if (isGivenUp(record)) return record;
  if (record.wanted === "undefined") {
    throw new QuorateError(
      "MACHINE_BUSY",
      `${vm} is being removed from node ${node}, which has not finished yet.`,
      `Try again in a moment; if node ${node} is away, when it is back.`,
    );
  }
  throw new QuorateError(
    "MACHINE_EXISTS",
    `${vm} belongs to node ${node} already.`,
    `To change it: quorate vm define FILE --node ${node}. A different VM needs its own name and UUID.`,
  );
}

/** Throws MACHINE_EXISTS if another node took the new VM's name while this definition was being processed. */
export function refuseLateName(deps: NameDeps, vm: string): void {
  const same = deps.inventory.find(vm);
  if (same !== undefined && same.node !== deps.vmLoop.host.config.node) requireForgotten(same);
}

/**
 * Resolves the race in which two nodes define the same name before either has the other's report. Once this record is
 * on disk and reports have had half a token to arrive, both nodes see both records. As on the master, the newer record
 * wins, and a tie goes to the lower node id. The loser withdraws its record and throws MACHINE_EXISTS.
 */
export async function refuseRival(deps: RivalDeps, vm: string, definition: string): Promise<void> {
  if (deps.otherNodes().length === 0) return;
  const { tokenUs } = deps.vmLoop.host.config;
  const isSaved = () => deps.vmLoop.host.vms[vm]?.saved?.definition === definition;
  const everyMs = Math.min(tokenUs / 20_000, MAX_POLL_MS);
  await poll(isSaved, { everyMs, limitMs: DISK_POLLS * everyMs });
  await delay(Math.min(tokenUs / 2000, MAX_REPORT_WAIT_MS));
  const rival = rivalOf(deps, vm, definition);
  if (rival === null) return;
  deps.vmLoop.toHost({ kind: "withdraw", vm, definition });
  throw new QuorateError(
    "MACHINE_EXISTS",
    `${vm} was defined on node ${rival.node} at the same time, with different content. That definition is used, not this one.`,
    `See: quorate vm show ${quotedForShell(vm)}. A different VM needs its own name and UUID.`,
  );
}

function rivalOf(deps: NameDeps, vm: string, definition: string): StoredRecord | null {
  const { host } = deps.vmLoop;
  const { node } = host.config;
  const own = { node, records: [host.vms[vm]?.record ?? []].flat() };
  const others = deps.inventory.reports.filter((report) => report.node !== node);
  // Of equally new records, every host must choose the same one.
  const stored = [own, ...others]
    .sort((left, right) => left.node - right.node)
    .flatMap(({ node: recordHolder, records }) => records.map((record) => ({ node: recordHolder, record })))
    .filter(({ record }) => record.vm === vm && !isGivenUp(record));
  const newest = newestRecordOf(stored);
  return newest === undefined || newest.record.definition === definition ? null : newest;
}

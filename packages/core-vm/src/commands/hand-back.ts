/** What a VM's host refuses and commits for `vm release` (ADR 81). */
import {
  isLeftUnprotected,
  type NodeId,
  QuorateError,
  quotedForShell,
  undefineCommand,
  type VmId,
  type VmRecord,
  type VmReport,
} from "@quorate/contracts";
import { runsUnprotected, type VmFacts } from "../agent/facts.ts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { runsHandedBack } from "../placement.ts";
import { refuseHeld } from "./hold.ts";
import { unknownVm } from "./view.ts";

export interface HandBackFacts {
  readonly uuid: string;
  /** The other hosts, and the last report of each that has sent one. */
  readonly peers: {
    readonly nodes: readonly NodeId[];
    readonly reports: Readonly<Record<NodeId, Pick<VmReport, "leftovers">>>;
  };
  readonly hasSavedState: boolean;
  /** The VMs on the same host that rely on its watchdog. */
  readonly watchdogVms: readonly VmId[];
  /** What the host lacks because another domain has the name or the UUID of the VM. */
  readonly clash?: { readonly what: string; readonly remedy: string } | undefined;
}

interface Image {
  readonly kind: string;
  readonly source: string;
  readonly storage?:
    | { readonly kind: string; readonly fencing: string; readonly appearsAtStart?: boolean }
    | null
    | undefined;
}

/** Throws QuorateError unless the VM is managed or released, and `here` has its record. */
export function recordToHandBack(vm: VmId, current: StoredRecord | undefined, here: NodeId): VmRecord {
  const { node, record } = current ?? {};
  if (record === undefined || (record.wanted === "undefined" && record.handedBack === undefined))
    throw unknownVm(vm);
  if (node !== here) throw unsettledVm(vm);
  return record;
}

/** Throws QuorateError unless the VM may be handed back to libvirt. */
export function refuseToHandBack(record: VmRecord, facts: HandBackFacts): void {
  const { uuid, peers, hasSavedState, watchdogVms, clash } = facts;
  const { vm } = record;
  refuseHeld(record);
  if (!isStopped(record) && (record.wanted !== "running" || record.released !== null)) throw unsettledVm(vm);
  const second = peers.nodes.find((node) => peers.reports[node]?.leftovers?.some((each) => each.vm === vm));
  if (second !== undefined)
    throw new QuorateError(
      "UNSAFE",
      `The libvirt of node ${second} has a definition of ${vm} too, and nothing would refuse its start.`,
      `Run there: ${undefineCommand(uuid)}`,
    );
  if (hasSavedState)
    throw new QuorateError(
      "MACHINE_BUSY",
      `libvirt has saved the memory of ${vm}, which it could not restore without Quorate.`,
      `Run on its host first: virsh start ${quotedForShell(vm)}`,
    );
  // Unprotecting the VM would fail for this reason too, but only after the command has released other VMs.
  if (!isStopped(record) && !isLeftUnprotected(record) && watchdogVms.length > 0)
    throw new QuorateError(
      "MACHINE_BUSY",
      `${vm} cannot be released while it runs: without a quorum, the watchdog resets its host to fence ${watchdogVms.join(", ")}.`,
      `Run first: quorate vm stop --wait ${watchdogVms.map(quotedForShell).join(" ")}`,
    );
  if (clash !== undefined)
    throw new QuorateError("MACHINE_EXISTS", `Its host lacks ${clash.what}.`, clash.remedy);
}

/** Returns null for a stopped VM. Throws QuorateError unless any other runs, and needs no lease any more. */
export function processToHandBack(
  record: VmRecord,
  stamp: string | null,
  facts: VmFacts | undefined,
): string | null {
  if (isStopped(record)) return null;
  const needsNoLease = facts !== undefined && runsUnprotected(facts) && isLeftUnprotected(record);
  if (record.wanted !== "running" || stamp === null || !needsNoLease) throw unsettledVm(record.vm);
  return stamp;
}

/** Returns the settings that manage a released VM again. Throws QuorateError once its process has ended. */
export function undoneRelease(record: VmRecord, hasEnded: boolean): Pick<VmRecord, "wanted" | "handedBack"> {
  if (runsHandedBack(record) && !hasEnded) return { wanted: "running", handedBack: undefined };
  const { vm } = record;
  const hint = `While it is off, run on its host: quorate vm adopt ${quotedForShell(vm)}`;
  throw new QuorateError("MACHINE_BUSY", `${vm} does not run with a process that was released.`, hint);
}

function isStopped({ wanted, released }: VmRecord): boolean {
  return wanted === "stopped" && released?.to === null;
}

function unsettledVm(vm: string): QuorateError {
  const hint = `Try again when it runs or is stopped. See: quorate vm show ${quotedForShell(vm)}`;
  return new QuorateError("MACHINE_BUSY", `${vm} is being started, stopped or moved.`, hint);
}

/** What the VM still needs of Quorate's set-up, and the volumes that only Quorate has activated so far. */
export function dependenciesAfterRelease(
  disks: readonly { readonly images: readonly Image[] }[],
  isRunning: boolean,
) {
  const images = disks.flatMap((disk) => disk.images);
  const uses = (kind: string) => isRunning && images.some(({ storage }) => storage?.kind === kind);
  const dependencies = [
    ["drbd", uses("replicated")],
    ["nfs-client", uses("nfs")],
    ["reservation", images.some(({ storage }) => storage?.fencing === "storage")],
    ["storage-gate", images.some(({ kind }) => kind === "network")],
  ] as const;
  return {
    dependsOn: dependencies.flatMap(([name, applies]) => (applies ? name : [])),
    volumes: images.flatMap(({ source, storage }) =>
      storage?.kind === "san" && storage.appearsAtStart ? source : [],
    ),
  };
}

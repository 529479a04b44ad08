/** The VMs that a change has left without failover, or less safe than at their start (ADR 92). */
import { type NodeId, type Problem, quotedForShell, unmanagedMemoryMib } from "@quorate/contracts";
import { linesOf, type VmKnowledge } from "../vm/lines.ts";
import { relocatable } from "../vm/notes.ts";
import { unpreparedNote } from "../vm/troubles.ts";
import type { VmLine } from "../vm/schema.ts";
import type { Status } from "./schema.ts";

interface Cause {
  readonly why: string;
  readonly remedy: string;
  readonly isEdit?: boolean;
}

/** A cause that another problem reports, such as a missing bridge or second copy, is not listed again. */
const CAUSES: readonly ((line: VmLine, knowledge: VmKnowledge) => Cause | null)[] = [
  localSnapshot,
  unfencedDevice,
  noRoom,
];

export function endedFailovers(knowledge: VmKnowledge | null): Problem[] {
  if (knowledge === null) return [];
  return linesOf(knowledge).flatMap((line) => {
    const { vm, unprotected, blocked } = line;
    const [cause] =
      unprotected || blocked !== null ? [] : CAUSES.flatMap((find) => find(line, knowledge) ?? []);
    if (cause === undefined) return [];
    const message = `${vm} would not fail over: ${cause.why}.`;
    return {
      code: "failover_ended",
      message,
      facts: { vm, remedy: cause.remedy, ...(cause.isEdit === true && { isEdit: true }) },
    };
  });
}

function localSnapshot({ vm, snapshot, failoverEnded, node, keeper }: VmLine): Cause | null {
  if (snapshot === null || failoverEnded === undefined) return null;
  // Without --shallow it merges into the lowest image, which may be the template of other VMs.
  const merge = `virsh blockcommit ${quotedForShell(vm)} ${quotedForShell(snapshot)} --active --shallow --pivot`;
  return {
    why: `it writes to a snapshot file that only its host has (${snapshot})`,
    remedy: `When the snapshot is no longer needed, merge it on node ${node ?? keeper} while the VM runs: ${merge}`,
  };
}

function unfencedDevice(line: VmLine): Cause | null {
  const { failoverEnded, storage, hasDevice, watchdogS } = line;
  if (failoverEnded === undefined || (storage === "shared" && (hasDevice || watchdogS !== null))) return null;
  const name = quotedForShell(line.vm);
  return {
    why: line.obstacles.join("; "),
    isEdit: failoverEnded === "definition",
    remedy:
      failoverEnded === "instance"
        ? `Undo that change, or restart the VM from its definition: quorate vm restart ${name}`
        : `Undo that change. Or, to keep the VM without failover: quorate vm dumpxml ${name} | quorate vm define -`,
  };
}

/** Any other objection of a host is temporary, is intended, or is reported as a problem of its own. */
function noRoom(line: VmLine, { master }: VmKnowledge): Cause | null {
  const { vm, wanted, noOtherHost, roomRemedy } = line;
  if (wanted !== "running" || relocatable(line) !== "no: no other host") return null;
  const group = master?.noOtherHost?.find(({ vms }) => vms.includes(vm));
  if (group === undefined || !(group.lacksRoom ?? lacksRoomByText(group.why))) return null;
  return {
    why: `no other host has room for it (${noOtherHost})`,
    remedy: `${roomRemedy ?? "Make room on another host, or give the VM less memory or fewer CPUs"}. See: quorate vm show ${quotedForShell(vm)}`,
  };
}

/** A master of 1.1.0 sends its objections only as text, in these words. */
function lacksRoomByText(why: string): boolean {
  const excluded = /: (excluded by its rule `hosts`|no current copy of its disks)$/;
  const objections = why.split("; ").filter((each) => !excluded.test(each));
  return objections.length > 0 && objections.every((each) => each.includes(": not enough "));
}

type Host = Pick<Status["nodes"][number], "id" | "state" | "drainedUntil">;

export function unpreparedDisks(knowledge: VmKnowledge | null, hosts: readonly Host[]): Problem[] {
  if (knowledge === null) return [];
  return linesOf(knowledge).flatMap((line) => {
    const { vm, unpreparedDisks: disks, state } = line;
    if (disks === undefined || state === "down") return [];
    const target = migrationTarget(knowledge, line, hosts);
    const other =
      target === undefined
        ? `restart the VM once the disk is in its definition: quorate vm restart ${quotedForShell(vm)}`
        : `live-migrate the VM: quorate vm move ${quotedForShell(vm)} ${target}`;
    const remedy = `Attach it again with error_policy='stop' and cache='none' in its <driver>, or ${other}`;
    return {
      code: "disk_unprepared",
      message: `${vm}: ${disks.map(unpreparedNote).join("; ")}.`,
      facts: { vm, remedy },
    };
  });
}

/** The host with the most free memory among those that may take the VM. */
function migrationTarget(knowledge: VmKnowledge, line: VmLine, hosts: readonly Host[]): NodeId | undefined {
  if (line.noOtherHost !== null || line.obstacles.length > 0 || line.move === "restart") return undefined;
  const freeMib = new Map(
    (knowledge.master ?? knowledge.own).reports.map((report) => [
      report.node,
      report.memoryMib - unmanagedMemoryMib(report, () => false),
    ]),
  );
  for (const { node, memoryMib } of linesOf(knowledge))
    if (node !== null) freeMib.set(node, (freeMib.get(node) ?? 0) - memoryMib);
  const limits = [line.offers?.able, line.rules?.hosts, line.replication?.copies.map(({ node }) => node)];
  return hosts
    .flatMap(({ id, state, drainedUntil }) => (state === "joined" && drainedUntil === null ? id : []))
    .filter((id) => id !== line.node && limits.every((nodes) => nodes?.includes(id) !== false))
    .sort((left, right) => (freeMib.get(right) ?? 0) - (freeMib.get(left) ?? 0))[0];
}

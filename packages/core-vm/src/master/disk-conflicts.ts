/** Describes for people which VM has another's disk open, and what ends that. */
import { type DiskConflict, isSameImage, quotedForShell, type VmId } from "@quorate/contracts";
import { imagesOf, isInDefinition, type OpenOverlap, openOverlapsOf, runningDigests } from "./open-disks.ts";
import { managedAmong, type VmSelection } from "./query-context.ts";
import type { RelocatorContext } from "./state.ts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";

/** Returns each managed VM of which another VM has a disk open. */
export function diskConflicts(context: RelocatorContext, vms: VmSelection): DiskConflict[] {
  return managedAmong(context, vms).flatMap(({ newest }) =>
    newest.record.wanted === "undefined" ? [] : (conflictOf(context, newest) ?? []),
  );
}

function conflictOf(context: RelocatorContext, stored: StoredRecord): DiskConflict | null {
  const { vm, definition } = stored.record;
  const isMember = context.quorumStatus.members.includes(stored.node);
  const digests = isMember ? runningDigests(stored.record) : [];
  const isDefined = ({ mine }: OpenOverlap) =>
    imagesOf(context, definition)?.some((each) => isSameImage(each, mine, true)) === true;
  // A disk that is in only one of the two definitions is listed under that VM.
  const twice = digests
    .flatMap((digest) => openOverlapsOf(context, stored, digest))
    .find((each) => isDefined(each) || !isInDefinition(context, each.user, each.theirs));
  const overlap = twice ?? openOverlapsOf(context, stored, definition)[0];
  if (overlap === undefined) return null;
  const use = useText(context, overlap);
  const message =
    twice === undefined
      ? `${vm} cannot be started or restarted: ${use}.`
      : `${vm} runs, and ${use}. Two VMs that use one disk destroy its data.`;
  return {
    vm,
    node: overlap.node,
    message,
    remedy: remedyOf(context, twice === undefined ? vm : null, overlap),
  };
}

export function useText(context: RelocatorContext, { mine, theirs, user, node }: OpenOverlap): string {
  const who = user.kind === "unmanaged" ? `the unmanaged VM ${user.name}` : user.name;
  const isAway = !context.quorumStatus.members.includes(node);
  const disk = `${mine.access === "backing" ? "the base of its" : "its"} disk ${mine.target} (${mine.source})`;
  const as = theirs.access === "backing" ? `as the base of ${theirs.target}` : `as ${theirs.target}`;
  const where = isAway ? `node ${node}, which is unreachable` : `node ${node}`;
  return `${disk} ${isAway ? "may still be" : "is"} open ${as} in ${who} on ${where}`;
}

/** `vm` is set if a new definition of that VM would help too. The command comes last, so that it can be copied. */
export function remedyOf(context: RelocatorContext, vm: VmId | null, overlap: OpenOverlap): string {
  const { user, theirs, node } = overlap;
  const name = quotedForShell(user.name);
  if (!context.quorumStatus.members.includes(node))
    return `Bring that host back, or switch it off and confirm it: quorate node confirm-off ${node}`;
  const first = vm === null ? "To end that," : `Define ${vm} without that disk, or`;
  if (user.kind === "unmanaged") return `${first} run on node ${node}: virsh shutdown ${name}`;
  if (!isInDefinition(context, user, theirs))
    return `${first} run on node ${node}: virsh detach-disk ${name} ${quotedForShell(theirs.target)}`;
  return `${first} stop ${user.name}: quorate vm stop ${name}`;
}

/** The faults by which a node loses its stored state, or gets an older one back. */
import { compareConfigRefs } from "@quorate/contracts";
import { hasMajority } from "../checkers/liveness.ts";
import type { Node } from "../host/node.ts";
import type { FaultKind } from "../schedule.ts";
import { resolve } from "./targets.ts";
import type { World } from "./world.ts";

export const RESTART_US = 250_000;

const READERS = {
  evaluator: ["evaluator"],
  register: ["distributor", "evaluator"],
  incarnation: ["membership"],
  records: ["distributor"],
} as const;

export function loseState(world: World, action: Extract<FaultKind, { kind: "lose-state" }>): boolean {
  const host = resolve(world, action.node);
  if (host === null || !host.up) return false;
  // The protocol assumes that enough nodes keep their state: at most one lacks it at a time, and the others are a
  // majority.
  const isSpared =
    world.all.some((each) => lacksState(world, each)) ||
    !(hasMajority(world, host.id) || othersDecideAlone(world, host)) ||
    // A witness does not replicate the configuration, so one of the two hosts may have the only copy.
    (world.cluster.witness !== undefined && host.witness === null);
  if (action.what !== "incarnation" && isSpared) return false;
  host.restart(READERS[action.what], action.downUs);
  if (action.what === "register") world.checker.noteRevisionLost(host);
  host.lose(action.what);
  if (action.what === "evaluator") world.checker.noteVotesLost(host);
  return true;
}

/**
 * Whether the other of two hosts can continue when this one loses its state. It must have been in contact with this
 * host and have a configuration that is at least as new.
 */
function othersDecideAlone(world: World, { id, disk }: Node): boolean {
  return world.all.some(
    (other) =>
      other.up &&
      other.disk.evaluator?.other?.node === id &&
      compareConfigRefs(other.disk.revision.ref, disk.revision.ref) >= 0,
  );
}

/** Takes a snapshot of the disk now. After `afterUs` it restores the snapshot and restarts the host's processes. */
export function restoreSnapshotLater(world: World, host: Node, afterUs: number): void {
  const { evaluator, revision, incarnation } = host.disk;
  world.after(afterUs, () => {
    for (const process of host.processes) process.kill();
    Object.assign(host.disk, { evaluator, revision, incarnation });
    world.checker.noteSnapshotRestored(host);
    for (const process of host.processes) host.startLater(process.name, RESTART_US);
  });
}

function lacksState(world: World, host: Node): boolean {
  const { evaluator, revision } = host.disk;
  return (
    evaluator === null ||
    evaluator.amnesic ||
    compareConfigRefs(revision.ref, evaluator.stored) < 0 ||
    (revision.text === host.firstText && revision.ref.term === 0 && world.nowUs > 5 * world.tokenUs)
  );
}

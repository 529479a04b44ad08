import type { NodeId, VmId, VmRecord } from "@quorate/contracts";
import type { DesiredVms, StoredRecord } from "../cluster/cluster-vms.ts";
import { desiredOf } from "../desired.ts";
import type { VmsLoop } from "../loop.ts";

/**
 * Tells one reader which VMs have another record or entry than when it last asked. A list, record or entry stays the
 * same object until it changes, so a report costs only the records of its host.
 */
export class ChangedVms {
  readonly #loop: Pick<VmsLoop, "host" | "cluster">;
  readonly #reported = new Map<NodeId, readonly VmRecord[]>();
  #own: readonly VmRecord[] = [];
  #saved: readonly VmRecord[] = [];
  #replica: readonly StoredRecord[] = [];
  #desired: DesiredVms = {};

  constructor(loop: Pick<VmsLoop, "host" | "cluster">) {
    this.#loop = loop;
  }

  /** The first call returns all VMs. */
  take(): VmId[] {
    return [...this.#takeOwn(), ...this.#takeReported(), ...this.#takeReplica(), ...this.#takeDesired()];
  }

  #takeOwn(): VmId[] {
    const facts = Object.values(this.#loop.host.vms);
    const own = facts.flatMap(({ record }) => record ?? []);
    const saved = facts.flatMap((each) => each.saved ?? []);
    const changed = [...differing(this.#own, own), ...differing(this.#saved, saved)];
    this.#own = own;
    this.#saved = saved;
    return changed;
  }

  #takeReported(): VmId[] {
    return Object.values(this.#loop.cluster.reports).flatMap(({ node, records }) => {
      const before = this.#reported.get(node) ?? [];
      this.#reported.set(node, records);
      return differing(before, records);
    });
  }

  #takeReplica(): VmId[] {
    const [before, now] = [this.#replica, this.#loop.cluster.replica];
    this.#replica = now;
    return before === now ? [] : [...before, ...now].map(({ record }) => record.vm);
  }

  #takeDesired(): VmId[] {
    const [before, now] = [this.#desired, this.#loop.cluster.desired?.vms ?? this.#desired];
    if (before === now) return [];
    this.#desired = now;
    const written = Object.keys(now).filter((vm) => desiredOf(before, vm) !== now[vm]);
    return [...written, ...Object.keys(before).filter((vm) => !Object.hasOwn(now, vm))];
  }
}

function differing(before: readonly VmRecord[], now: readonly VmRecord[]): VmId[] {
  if (before === now || (before.length === now.length && before.every((each, at) => each === now[at])))
    return [];
  return [...new Set(before).symmetricDifference(new Set(now))].map(({ vm }) => vm);
}

import { type DiskCopy, type NodeId, type Replication, replicatedStorage } from "@quorate/contracts";
import { copyOn, isGivenUp, nextEpoch, type RebuildView, whyRebuild, withEnd } from "@quorate/core-vm";
import { type Bus, monotonicUs } from "@quorate/runtime";
import { basisOf } from "../commands/record-command.ts";
import type { VmComponents } from "../components.ts";
import { followSchedule } from "../verification/verify.ts";
import { replicatedVms, reportOfCopy } from "./describe-replications.ts";
import { newCopy } from "./new-copy.ts";
import { RedundancyEvents } from "./redundancy-events.ts";

const REVIEW_MS = 5000;
const REBUILD_RETRY_US = 60_000_000;

/** Rebuilds the second copies of this host's disks, has the copies compared when that is due, and ends the replications that no VM has any more. */
export class ReplicationUpkeep {
  readonly #bus: Bus;
  readonly #components: VmComponents;
  readonly #awaySinceUs = new Map<NodeId, number>();
  readonly #failures = new Map<string, { retryAtUs: number; message: string }>();
  readonly #events: RedundancyEvents;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(bus: Bus, components: VmComponents) {
    this.#bus = bus;
    this.#components = components;
    this.#events = new RedundancyEvents(components.publishEvent);
  }

  start(): void {
    if (!this.#isClosed)
      this.#timer = setTimeout(() => void this.#review().then(() => this.start()), REVIEW_MS);
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
  }

  async #review(): Promise<void> {
    const { vmLoop, replicated, logFailure } = this.#components;
    const { nodes, members } = vmLoop.cluster;
    replicated.drbdWatch
      .refresh(replicated.copies.reports.length > 0)
      .catch((error: unknown) => logFailure(error, "this host's tools for DRBD were not checked"));
    if ((vmLoop.host.grant?.nodeLeaseEndUs ?? 0) <= monotonicUs()) return this.#awaySinceUs.clear();
    this.#events.follow(vmLoop.cluster.node, replicatedVms(this.#components));
    followSchedule(this.#bus, this.#components);
    for (const node of nodes) {
      if (members?.includes(node) === true) this.#awaySinceUs.delete(node);
      else if (!this.#awaySinceUs.has(node)) this.#awaySinceUs.set(node, monotonicUs());
    }
    for (const record of replicated.active) {
      const own = copyOn(record, vmLoop.cluster.node);
      const failure = this.#failures.get(record.id);
      if (own === undefined || monotonicUs() < (failure?.retryAtUs ?? 0)) continue;
      try {
        await (this.#isUnused(record) ? this.#end(record) : this.#rebuild(record, own));
        this.#failures.delete(record.id);
      } catch (error) {
        const message = String(error);
        if (message !== failure?.message) logFailure(error, "replicated disks lack their second copy");
        this.#failures.set(record.id, { retryAtUs: monotonicUs() + REBUILD_RETRY_US, message });
      }
    }
  }

  /** A replication is committed together with its VM's definition, so the same read has both. */
  #isUnused({ id }: Replication): boolean {
    if (this.#components.replicated.vmOf(id) !== undefined) return false;
    // Only the record of its host shows that a forgotten VM has ended.
    return Object.values(this.#components.records.desired)
      .filter(({ record }) => record.storages.includes(replicatedStorage(id)))
      .every(({ record }) => isGivenUp(basisOf(this.#components, record.vm, []).current?.record ?? record));
  }

  async #end(record: Replication): Promise<void> {
    const isInUse = record.copies.some((copy) => reportOfCopy(this.#components, copy)?.isPrimary === true);
    if (!isInUse) await this.#components.records.commitReplication(withEnd(record), "definition");
  }

  async #rebuild(record: Replication, own: DiskCopy): Promise<void> {
    const components = this.#components;
    const vm = components.replicated.vmOf(record.id);
    const why = whyRebuild(record, own, this.#view());
    if (vm === undefined || why === null) return;
    const copy = await newCopy(this.#bus, components, { vm, disks: record.disks, from: own });
    const next = nextEpoch(record, { replacement: { keep: own.id, copy } });
    if (!(await components.records.commitReplication(next))) return;
    const message = `${vm} gets a new second copy on node ${copy.node}, because ${why}.`;
    components.logReason({ code: "COPY_REBUILT", message, facts: { vm, node: copy.node } });
  }

  #view(): RebuildView {
    const { vmLoop, replicated } = this.#components;
    return {
      nodes: vmLoop.cluster.nodes,
      rebuildAfterMs: replicated.settings.rebuildAfterMs,
      awayMs: (node) => (monotonicUs() - (this.#awaySinceUs.get(node) ?? monotonicUs())) / 1000,
      stateOf: (copy) => reportOfCopy(this.#components, copy)?.state,
    };
  }
}

import {
  type FencingNote,
  type NodeId,
  type Reason,
  type UnnamedPortal,
  type VmRecord,
  type VmReport,
} from "@quorate/contracts";
import { BackgroundJob } from "@quorate/contracts/jobs";
import type { VmsLoop, Inventory } from "@quorate/core-vm";
import { couldBePortal, type VmGate, usesIscsi, watchKernelPortals } from "@quorate/host";
import type { Definitions } from "../inventory/definitions.ts";
import { olderMembers } from "../compat/upgrade-watch.ts";

export interface PortalWatchOptions {
  readonly vmLoop: Pick<VmsLoop, "host" | "cluster">;
  readonly inventory: Pick<Inventory, "reports">;
  readonly definitions: Pick<Definitions, "find" | "peek">;
  readonly gate: Pick<VmGate, "ungatedPeers">;
  /** Never rejects. */
  refreshRuleset(): Promise<void>;
  logFailure(error: unknown): void;
}

const POLL_MS = 5000;
/**
 * `quorate upgrade` aborts on any new degradation, so portals count as problems only this long after the last older
 * host.
 */
const UPGRADE_OVER_MS = 30_000;

/**
 * Finds the iSCSI portals that targets have redirected this host's VMs to and that neither a definition nor the
 * configuration names. The lease covers them, but no host probes them, and a host of an earlier version leaves them open.
 */
export class PortalWatch {
  readonly #options: PortalWatchOptions;
  readonly #isKernelPortal = watchKernelPortals();
  #portals: readonly UnnamedPortal[] = [];
  /** The VMs with an iSCSI disk that run on hosts of an earlier version. */
  #unconfined: readonly { vm: string; node: NodeId }[] = [];
  #upgradedSinceMs = performance.now();
  readonly #job = new BackgroundJob(() => this.poll(), { everyMs: POLL_MS });
  #isClosed = false;

  constructor(options: PortalWatchOptions) {
    this.#options = options;
  }

  start(): void {
    this.#job.run();
  }

  close(): void {
    this.#isClosed = true;
    void this.#job.close();
  }

  /** Starts no tool where no VM has an iSCSI disk. */
  async poll(): Promise<void> {
    try {
      this.#unconfined = await this.#findUnconfined();
      this.#portals = await this.#findPortals();
    } catch (error) {
      if (!this.#isClosed) this.#options.logFailure(error);
    }
    // The host's own initiator may have got a record of a reserved portal. Without a VM, no renewal would load that.
    if (!this.#isClosed) await this.#options.refreshRuleset();
  }

  /** Rechecks at once, so that a VM on a host of an earlier version is not shown as confined until the next poll. */
  onReport({ features }: VmReport): void {
    if (features?.includes("confinement") === true && this.#unconfined.length === 0) return;
    void this.#findUnconfined().then((found) => (this.#unconfined = found));
  }

  /** The fields for this host's report. */
  get reported(): { portals?: UnnamedPortal[] } {
    return this.#portals.length === 0 ? {} : { portals: [...this.#portals] };
  }

  /** The fencing notes for the whole cluster. */
  get notes(): FencingNote[] {
    return [...this.#unconfined.map(unconfinedNote), ...this.#portalNotes()];
  }

  /** The problems that make the cluster degraded. */
  problems(nowMs = performance.now()): Reason[] {
    if (nowMs < this.#upgradedSinceMs + UPGRADE_OVER_MS) return [];
    return this.#portalNotes().map(({ vm, message, remedy }) => ({
      code: "PORTAL_UNNAMED",
      message,
      facts: { vm, remedy },
    }));
  }

  #portalNotes(): FencingNote[] {
    const { inventory, vmLoop } = this.#options;
    const members = vmLoop.cluster.members;
    // Only members count, or the last report of a failed host would name its portals forever.
    const current = inventory.reports.filter(({ node }) => members?.includes(node) !== false);
    return current.flatMap(({ portals = [] }) => portals.map(portalNote));
  }

  async #findPortals(): Promise<UnnamedPortal[]> {
    const { vmLoop, definitions, gate } = this.#options;
    const candidates = Object.values(vmLoop.host.vms).flatMap(({ vm, record, instance }) => {
      const xml =
        record === null || instance === null ? undefined : definitions.peek(runningDigest(record))?.xml;
      return xml !== undefined && usesIscsi(xml) ? [{ vm, xml }] : [];
    });
    if (candidates.length === 0) return [];
    const peers = await gate.ungatedPeers();
    return candidates.flatMap(({ vm, xml }) => {
      // A migrating VM keeps its previous result, because the migration stream would be mistaken for a portal.
      if (vmLoop.host.vms[vm]?.instance?.state !== "running")
        return this.#portals.filter((each) => each.vm === vm);
      // The gate leaves out the portals of the host's own initiator, even if a definition names them.
      const found = (peers.get(vm) ?? []).filter(
        (peer) => couldBePortal(xml, peer.port) && !this.#isKernelPortal(peer),
      );
      return [...new Map(found.map((each) => [`${each.address} ${each.port}`, { vm, ...each }])).values()];
    });
  }

  async #findUnconfined(): Promise<{ vm: string; node: NodeId }[]> {
    const { vmLoop, inventory, definitions } = this.#options;
    const older = olderMembers(vmLoop.cluster, "confinement");
    if (older.length > 0) this.#upgradedSinceMs = performance.now();
    const found = [];
    for (const { node, records } of inventory.reports.filter((report) => older.includes(report.node))) {
      for (const record of records.filter(({ released, gated }) => released === null && gated)) {
        const known = await definitions.find(runningDigest(record), [node]).catch(() => null);
        if (known !== null && usesIscsi(known.xml)) found.push({ vm: record.vm, node });
      }
    }
    return found;
  }
}

function runningDigest({ started, definition }: VmRecord): string {
  return started?.definition ?? definition;
}

function portalNote({ vm, address, port }: UnnamedPortal): FencingNote {
  const section = `machines {\\nstorage {\\naddress: ${address}\\nport: ${port}\\n}\\n}\\n`;
  return {
    vm,
    message: `${vm} uses the iSCSI portal ${address} port ${port}, which the configuration does not name, so no host checks that it could reach it after a failover.`,
    remedy: `Name it under machines.storage: (quorate config show; printf '${section}') > ~/portal.conf && quorate config apply ~/portal.conf`,
  };
}

function unconfinedNote({ vm, node }: { vm: string; node: NodeId }): FencingNote {
  return {
    vm,
    message: `${vm} has an iSCSI disk and runs on node ${node}, whose older version cuts it off only from the portals that are named. If its target redirects it to another one, a failover can leave two writers.`,
    remedy: `Upgrade node ${node} (quorate upgrade), or name every portal under machines.storage.`,
    isUnconfined: true,
  };
}

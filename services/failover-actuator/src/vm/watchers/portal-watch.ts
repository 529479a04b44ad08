import {
  type FencingNote,
  memoized,
  type Reason,
  runningDefinition,
  type UnnamedPortal,
} from "@quorate/contracts";
import { BackgroundJob } from "@quorate/contracts/jobs";
import type { VmsLoop, Inventory } from "@quorate/core-vm";
import { couldBePortal, type VmGate, usesIscsi, watchKernelPortals } from "@quorate/host";
import type { Definitions } from "../inventory/definitions.ts";

/** Every poll asks this, so a definition is parsed only once. */
const hasIscsiDisk = memoized(({ xml }: { readonly xml: string }) => usesIscsi(xml));

export interface PortalWatchOptions {
  readonly vmLoop: Pick<VmsLoop, "host" | "cluster">;
  readonly inventory: Pick<Inventory, "reports">;
  readonly definitions: Pick<Definitions, "peek">;
  readonly gate: Pick<VmGate, "ungatedPeers">;
  /** Never rejects. */
  refreshRuleset(): Promise<void>;
  logFailure(error: unknown): void;
}

const POLL_MS = 5000;

/**
 * Finds the iSCSI portals that targets have redirected this host's VMs to and that neither a definition nor the
 * configuration names. The lease covers them, but no host probes them.
 */
export class PortalWatch {
  readonly #options: PortalWatchOptions;
  readonly #isKernelPortal = watchKernelPortals();
  #portals: readonly UnnamedPortal[] = [];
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
      this.#portals = await this.#findPortals();
    } catch (error) {
      if (!this.#isClosed) this.#options.logFailure(error);
    }
    // The host's own initiator may have got a record of a reserved portal. Without a VM, no renewal would load that.
    if (!this.#isClosed) await this.#options.refreshRuleset();
  }

  /** The fields for this host's report. */
  get reported(): { portals?: UnnamedPortal[] } {
    return this.#portals.length === 0 ? {} : { portals: [...this.#portals] };
  }

  /** The fencing notes for the whole cluster. */
  get notes(): FencingNote[] {
    const { inventory, vmLoop } = this.#options;
    const members = vmLoop.cluster.members;
    // Only members count, or the last report of a failed host would name its portals forever.
    const current = inventory.reports.filter(({ node }) => members?.includes(node) !== false);
    return current.flatMap(({ portals = [] }) => portals.map(portalNote));
  }

  /** The problems that make the cluster degraded. */
  problems(): Reason[] {
    return this.notes.map(({ vm, message, remedy }) => ({
      code: "PORTAL_UNNAMED",
      message,
      facts: { vm, remedy },
    }));
  }

  async #findPortals(): Promise<UnnamedPortal[]> {
    const { vmLoop, definitions, gate } = this.#options;
    const candidates = Object.values(vmLoop.host.vms).flatMap(({ vm, record, instance }) => {
      const known =
        record === null || instance === null ? undefined : definitions.peek(runningDefinition(record));
      return known !== undefined && hasIscsiDisk(known) ? [{ vm, xml: known.xml }] : [];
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
}

function portalNote({ vm, address, port }: UnnamedPortal): FencingNote {
  const section = `machines {\\nstorage {\\naddress: ${address}\\nport: ${port}\\n}\\n}\\n`;
  return {
    vm,
    message: `${vm} uses the iSCSI portal ${address} port ${port}, which the configuration does not name, so no host checks that it could reach it after a failover.`,
    remedy: `Name it under machines.storage: (quorate config show; printf '${section}') > ~/portal.conf && quorate config apply ~/portal.conf`,
  };
}

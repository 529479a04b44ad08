import type { HostMaintenance, LeavingVm, MovePlan, NodeId } from "@quorate/contracts";

/** The boot id of each host that is a member. */
export type Boots = Readonly<Record<string, string>>;

export interface HostView {
  readonly node: NodeId;
  /** Null if it does not answer. */
  readonly own: HostMaintenance | null;
  readonly drainedUntilMs: number | null;
  /** A sentence about what would keep it from running VMs or from being master. */
  readonly fault: string | null;
  /** The master that the others would have without it, or null if they would have none. */
  readonly masterWithout: NodeId | null;
}

export interface ClusterView {
  readonly wallMs: number;
  readonly master: NodeId;
  readonly boots: Boots;
  readonly hosts: readonly HostView[];
  readonly lacksWitness: boolean;
  readonly isDisarmed: boolean;
  /** Otherwise the hosts' drains are from a configuration that is outdated, or may never take effect. */
  readonly isConfigCommitted: boolean;
}

export interface VmView {
  readonly vm: string;
  readonly node: NodeId | null;
  /** `down`: it should run and does not. */
  readonly state: "up" | "booting" | "moving" | "down" | "stopped";
  readonly memoryMib: number;
  readonly blocked: string | null;
  readonly isBackedUp: boolean;
  /** Set while its guest is being asked to shut down. With `hasLimit` it is forced off if it takes too long. */
  readonly stopping?: { readonly hasLimit?: boolean | undefined } | undefined;
  /** Its rules may be against its return to the host. */
  readonly mayStayAway: boolean;
  readonly moveFailure: { readonly why: string; readonly agoMs: number } | null;
}

/** The VMs, as far as they matter for the reboot of one host. */
export interface VmsView {
  readonly leaving: readonly LeavingVm[];
  /** Those that are on the host, or were before its drain. */
  readonly vms: readonly VmView[];
  /** One for each replicated VM that lacks two current copies. */
  readonly copyProblems: readonly { readonly message: string; readonly isResyncing: boolean }[];
  /** Only after the drain: the moves back, or why there is no plan yet. */
  readonly returning: Pick<MovePlan, "moves" | "stays"> | { readonly waits: string } | null;
}

import type { GrantMessage } from "@quorate/contracts";
import { staleUsOf } from "@quorate/contracts";

/** The host's clocks, and whether its kernel is running. */
type GatedHost = {
  readonly up: boolean;
  readonly suspendedUntilUs: number;
  nowUs(): number;
  localUs(): number;
};

/**
 * Models the VM gates of a host as one gate that follows the node lease. A grant opens it, and the kernel closes it
 * when the lease ends, whatever Quorate's processes do. The VMs and their individual gates are simulated separately
 * (`VmActor`, `VmKernel`).
 */
export class NodeGates {
  /** On the host's own clock. */
  openUntilUs = Number.NEGATIVE_INFINITY;
  /** The latest lease end granted in this boot. A renewal that is in flight may open a gate until then. */
  grantedUntilUs = Number.NEGATIVE_INFINITY;
  /** The real time since which the lease has run without a gap, and the evaluator's term at that time. */
  openedAtUs = Number.NEGATIVE_INFINITY;
  openedInTerm = 0;
  private newest: { term: number; generation: number; stampUs: number } | null = null;
  private readonly host: GatedHost;

  constructor(host: GatedHost) {
    this.host = host;
  }

  get open(): boolean {
    const { host } = this;
    // A suspended kernel passes no traffic.
    return host.up && host.nowUs() >= host.suspendedUntilUs && host.localUs() < this.openUntilUs;
  }

  /**
   * Called when the actuator restarts. The process forgets which grant was the newest, while the kernel keeps the gates
   * open.
   */
  forgetGrants(): void {
    this.newest = null;
  }

  /** Applies a grant that the actuator's main thread learns of through the extension thread. */
  onExtension({ stampUs, term, leaseEndUs }: { stampUs: number; term: number; leaseEndUs: number }): void {
    const { newest } = this;
    this.grantedUntilUs = Math.max(this.grantedUntilUs, leaseEndUs);
    if (newest !== null && stampUs <= newest.stampUs) return;
    this.newest = { term, generation: newest?.term === term ? newest.generation : 0, stampUs };
    this.openUntilUs = leaseEndUs;
  }

  /**
   * Applies a grant as the actuator would, with `tokenUs` as its token. Stale, replayed and superseded grants are
   * ignored. Returns whether the gates were opened or renewed.
   */
  onGrant(grant: GrantMessage, tokenUs: number): boolean {
    const { host, newest } = this;
    const nowUs = host.localUs();
    if (nowUs - grant.stampUs > staleUsOf(tokenUs)) return false;
    if (newest !== null) {
      const order = grant.term - newest.term || grant.generation - newest.generation;
      if (order < 0 || (order === 0 && grant.stampUs < newest.stampUs)) return false;
    }
    this.newest = grant;
    if (grant.nodeLeaseEndUs <= nowUs) {
      this.openUntilUs = Number.NEGATIVE_INFINITY;
      return false;
    }
    if (nowUs >= this.openUntilUs) {
      this.openedAtUs = host.nowUs();
      this.openedInTerm = grant.term;
    }
    this.openUntilUs = grant.nodeLeaseEndUs;
    this.grantedUntilUs = Math.max(this.grantedUntilUs, grant.nodeLeaseEndUs);
    return true;
  }
}

/** The extension thread's decisions and loop. It keeps open gates open while the actuator's main thread is late (ADR 75). */
import { type GrantLeases, KERNEL_TICK_US, type LeaseLoopDeps } from "@quorate/contracts";
import { type Extendable, type Extension, renewalOf, timingOf } from "@quorate/core-step";

export type GateKind = "address" | "vms";

interface ExtenderState {
  readonly kind: GateKind;
  newest: { readonly grant: GrantLeases; readonly receivedAtUs: number } | null;
  /** The lease may have had a gap up to this time, so nothing that rests on a grant from before is extended. */
  voidUntilUs: number;
  /** The end of the lease of the last confirmed extension. */
  extendedUntilUs: number;
}

function grantedUntilUs(kind: GateKind, grant: GrantLeases): number {
  if (kind === "vms") return grant.nodeLeaseEndUs;
  return grant.role === "master" && !grant.close ? grant.masterLeaseEndUs : 0;
}

/**
 * Returns the grant under which the openings are to be extended, or null. That is a grant which their core would accept,
 * and for which it would renew them.
 */
function extensionGrant(
  { kind, newest, voidUntilUs, extendedUntilUs }: Readonly<ExtenderState>,
  extendable: Extendable<unknown>,
  nowUs: number,
): Extension<unknown>["grant"] | null {
  const known = extendable.grant;
  if (newest === null || known.stampUs <= voidUntilUs) return null;
  const { grant, receivedAtUs } = newest;
  const { stampUs, term, view } = grant;
  const timing = timingOf(extendable.tokenUs);
  const isFresh = stampUs <= receivedAtUs && receivedAtUs - stampUs <= timing.messageAgeLimitUs;
  // A node lease goes on under a new master. A master lease belongs to one term and generation.
  const isSameLease =
    kind === "vms" ? term >= known.term : term === known.term && grant.generation === known.generation;
  if (!isFresh || !isSameLease || stampUs < known.stampUs) return null;
  const openUntilUs = Math.max(extendable.openUntilUs, extendedUntilUs);
  if (nowUs >= openUntilUs) return null;
  const leaseEndUs = Math.min(grantedUntilUs(kind, grant), stampUs + timing.tokenUs);
  const { gainUs } = renewalOf(timing, leaseEndUs - stampUs);
  const isUrgent = openUntilUs - stampUs < timing.renewUrgentBelowUs;
  if (leaseEndUs <= nowUs || leaseEndUs - openUntilUs < (isUrgent ? gainUs / 8 : gainUs)) return null;
  return { stampUs, term, view, leaseEndUs };
}

export interface ExtenderDeps<Allowed extends Extendable<unknown>> extends LeaseLoopDeps {
  /** The newest that the core has passed to `ExtensionPort.allow`. */
  allowed(): Allowed | null;
  /** The core's next `ExtensionPort.take` returns this. */
  announce(extension: Extension<Allowed["openings"][number]>): void;
  /** Creates a permit. The answer is its number, or null after a failure. */
  permit(allowed: Allowed, timeoutMs: number, answer: (permit: number | null) => void): void;
  /** Consumes the permit and replaces the openings' timeouts. It fails as a whole unless all of them are still open. */
  extend(allowed: Allowed, permit: number, timeoutMs: number, answer: (isDone: boolean) => void): void;
}

/** Extends the openings of one kind of gate. It neither opens nor closes any. */
export class GateExtender<Allowed extends Extendable<unknown>> {
  readonly #deps: ExtenderDeps<Allowed>;
  readonly #state: ExtenderState;
  /** Until `dueUs` it is left to the main thread to renew the openings that end at `openUntilUs`. */
  #waiting: { readonly openUntilUs: number; readonly dueUs: number } | null = null;
  #isInFlight = false;
  #failures = 0;

  constructor(kind: GateKind, deps: ExtenderDeps<Allowed>) {
    this.#deps = deps;
    // The first call sets the base from which a suspend is measured.
    deps.suspendedUs();
    this.#state = { kind, newest: null, voidUntilUs: deps.nowUs(), extendedUntilUs: 0 };
  }

  onGrant(grant: GrantLeases): void {
    const state = this.#state;
    if (grant.stampUs < (state.newest?.grant.stampUs ?? 0)) return;
    state.newest = { grant, receivedAtUs: this.#deps.nowUs() };
    if (grantedUntilUs(state.kind, grant) <= grant.stampUs) this.#voidUntil(grant.stampUs);
    this.#review();
  }

  #voidUntil(atUs: number): void {
    this.#state.voidUntilUs = Math.max(this.#state.voidUntilUs, atUs);
    this.#state.extendedUntilUs = 0;
  }

  #decide() {
    const allowed = this.#deps.allowed();
    if (allowed === null) return null;
    if (this.#deps.suspendedUs() > 0) this.#voidUntil(this.#deps.nowUs());
    const grant = extensionGrant(this.#state, allowed, this.#deps.nowUs());
    return grant === null ? null : { allowed, grant };
  }

  #review(): void {
    if (this.#isInFlight) return;
    const decision = this.#decide();
    if (decision === null) {
      this.#waiting = null;
      this.#failures = 0;
      return;
    }
    const { allowed, grant } = decision;
    const { openUntilUs } = allowed;
    const timing = timingOf(allowed.tokenUs);
    const nowUs = this.#deps.nowUs();
    if (this.#waiting?.openUntilUs !== openUntilUs)
      this.#waiting = { openUntilUs, dueUs: nowUs + timing.extendAfterUs };
    const { dueUs } = this.#waiting;
    if (nowUs < dueUs) return this.#deps.wakeAfter(dueUs - nowUs, () => this.#review());
    this.#isInFlight = true;
    const { permitUs } = renewalOf(timing, grant.leaseEndUs - nowUs, this.#failures);
    this.#deps.permit(allowed, Math.floor(permitUs / 1000), (permit) =>
      permit === null ? this.#end(false) : this.#extend(permit, this.#deps.nowUs() + permitUs),
    );
  }

  /**
   * Decides again now that the permit exists. A core withdraws an opening before it closes it, and closing revokes all
   * permits. So an extension is either decided without that opening, or comes before the close, or fails.
   */
  #extend(permit: number, permitEndUs: number): void {
    const decision = this.#decide();
    if (decision === null) return this.#end(false);
    const { allowed, grant } = decision;
    const timeoutMs = Math.floor((grant.leaseEndUs - permitEndUs - 2 * KERNEL_TICK_US) / 1000);
    if (timeoutMs * 1000 < KERNEL_TICK_US) return this.#end(false);
    const { openings } = allowed;
    this.#deps.announce({ grant, openings, isConfirmed: false });
    this.#deps.extend(allowed, permit, timeoutMs, (isDone) => {
      if (isDone) {
        this.#deps.announce({ grant, openings, isConfirmed: true });
        if (grant.stampUs > this.#state.voidUntilUs) this.#state.extendedUntilUs = grant.leaseEndUs;
      }
      this.#end(isDone);
    });
  }

  #end(isDone: boolean): void {
    this.#isInFlight = false;
    this.#waiting = null;
    this.#failures = isDone ? 0 : this.#failures + 1;
    this.#review();
  }
}

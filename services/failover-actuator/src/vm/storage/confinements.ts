import { QuorateError, type Reason, RETRY_HINTS, type VmId, type VmRecord } from "@quorate/contracts";

export interface ConfinementsOptions {
  /** Keeps the VM's process off this host's own mounts. It can be repeated. */
  confine(vm: VmId): Promise<void>;
  logFailure(error: unknown, what: string): void;
}

interface Instance {
  /** Null if the last attempt succeeded, and undefined before the first one has ended. */
  problem?: QuorateError | null;
  lastAttempt: Promise<void>;
}

/**
 * Tracks which instances are known to write only through their gate. Nothing is stored, so a new process checks each
 * instance again.
 */
export class Confinements {
  readonly #options: ConfinementsOptions;
  readonly #instances = new Map<VmId, Instance>();
  #isRetrying = false;

  constructor(options: ConfinementsOptions) {
    this.#options = options;
  }

  get problems(): Reason[] {
    return [...this.#instances].flatMap(([vm, { problem }]) => {
      if (problem === undefined || problem === null) return [];
      const message = `${vm} keeps running, but a failover waits for proof that this host is off: ${problem.message} ${problem.hint}`;
      return { code: problem.code, message, facts: { subject: `mounts/${vm}`, vm } };
    });
  }

  stateOf(vm: VmId): "confined" | "unconfined" | "unknown" {
    const problem = this.#instances.get(vm)?.problem;
    if (problem === undefined) return "unknown";
    return problem === null ? "confined" : "unconfined";
  }

  /** Whether the instance may bypass its gate. Until that is known, its record stands, and `retry` finds out. */
  mayBypass({ vm, started }: VmRecord): boolean {
    this.#instanceOf(vm);
    const state = this.stateOf(vm);
    return state === "unknown" ? started?.gated === false : state === "unconfined";
  }

  /** Never rejects. */
  attempt(vm: VmId): Promise<void> {
    const { confine, logFailure } = this.#options;
    const instance = this.#instanceOf(vm);
    const tryOnce = async () => {
      try {
        await confine(vm);
        instance.problem = null;
      } catch (error) {
        const problem =
          error instanceof QuorateError
            ? error
            : new QuorateError("TOOL_FAILED", String(error), RETRY_HINTS.sameHost);
        if (problem.message !== instance.problem?.message) logFailure(error, `${vm} may bypass its gate`);
        instance.problem = problem;
      }
    };
    instance.lastAttempt = instance.lastAttempt.then(tryOnce);
    return instance.lastAttempt;
  }

  /** Tries those of these VMs that are not known to be confined, one at a time. Returns whether a state has changed. */
  async retry(vms: readonly VmId[]): Promise<boolean> {
    if (this.#isRetrying) return false;
    this.#isRetrying = true;
    let isChanged = false;
    for (const vm of vms) {
      const before = this.stateOf(vm);
      if (this.#instances.has(vm) && before !== "confined") await this.attempt(vm);
      isChanged ||= this.stateOf(vm) !== before;
    }
    this.#isRetrying = false;
    return isChanged;
  }

  ended(vm: VmId): void {
    this.#instances.delete(vm);
  }

  #instanceOf(vm: VmId): Instance {
    const instance = this.#instances.get(vm) ?? { lastAttempt: Promise.resolve() };
    this.#instances.set(vm, instance);
    return instance;
  }
}

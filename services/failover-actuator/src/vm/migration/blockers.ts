import { printable, QuorateError, type VmId, type VmReport } from "@quorate/contracts";
import { BackgroundJob } from "@quorate/contracts/jobs";
import type { Hypervisor } from "@quorate/host";

const EVERY_MS = 5_000;
/** Each question to a hung QEMU occupies one of libvirt's threads. */
const RETRY_MS = 60_000;
const LONGEST_TEXT = 300;

type Source = Pick<Hypervisor, "live" | "liveStamp" | "migrationBlockers">;

/** A VM's blockers, and the stamp and live XML with which they were read. */
interface Known {
  readonly reasons: readonly string[];
  readonly mayChange: boolean;
  readonly xml: string | undefined;
  stamp: string | null;
}

/** Keeps why libvirt would refuse to live-migrate the VMs that run here, so that no plan promises it. */
export class Blockers {
  readonly #hypervisor: Source;
  readonly #logFailure: (error: unknown) => void;
  readonly #job = new BackgroundJob(() => this.#read());
  readonly #known = new Map<VmId, Known>();
  #running: readonly VmId[] = [];
  #dueAtMs = 0;

  constructor(hypervisor: Source, logFailure: (error: unknown) => void) {
    this.#hypervisor = hypervisor;
    this.#logFailure = logFailure;
  }

  /** Returns the report's field, and begins to read what is missing or outdated. */
  reported({ copies }: Pick<VmReport, "copies">): Pick<VmReport, "migrationBlockers"> {
    // An instance without a placement may be a domain that Quorate does not manage.
    const own = copies.filter(({ placement }) => placement !== null);
    const names = new Set(own.map(({ vm }) => vm));
    for (const vm of this.#known.keys()) if (!names.has(vm)) this.#known.delete(vm);
    this.#running = own.flatMap(({ vm, state, held, confirmed, unserved }) =>
      (state === "running" || held === true) && confirmed && unserved !== true ? vm : [],
    );
    if (this.#running.length > 0 && performance.now() >= this.#dueAtMs) this.#job.run();
    const migrationBlockers = own.flatMap(({ vm }) => {
      const why = this.#known.get(vm)?.reasons.join("; ") ?? "";
      return why === "" ? [] : { vm, why: printable(why.slice(0, LONGEST_TEXT)) };
    });
    return migrationBlockers.length === 0 ? {} : { migrationBlockers };
  }

  async #read(): Promise<void> {
    this.#dueAtMs = Number.POSITIVE_INFINITY;
    let pauseMs = EVERY_MS;
    try {
      await this.#refresh();
    } catch (error) {
      pauseMs = RETRY_MS;
      // A libvirt that does not answer is reported by the query of its states.
      if (!(error instanceof QuorateError)) this.#logFailure(error);
    } finally {
      this.#dueAtMs = performance.now() + pauseMs;
    }
  }

  async #refresh(): Promise<void> {
    const stamps = new Map<VmId, string | null>();
    for (const vm of this.#running) {
      const [stamp, known] = [await this.#hypervisor.liveStamp(vm), this.#known.get(vm)];
      if (known === undefined || known.mayChange || stamp === null || known.stamp !== stamp)
        stamps.set(vm, stamp);
    }
    const outdated = new Map<VmId, string>();
    for (const live of stamps.size === 0 ? [] : await this.#hypervisor.live([...stamps.keys()])) {
      const known = this.#known.get(live.name);
      // The question itself changes the stamp, so only the XML shows whether there is a reason to ask again.
      if (known?.xml === live.xml && !known.mayChange) known.stamp = stamps.get(live.name) ?? null;
      else outdated.set(live.name, live.xml);
    }
    if (outdated.size === 0) return;
    const vms = [...outdated].map(([name, xml]) => ({ name, xml }));
    for (const [vm, blockers] of await this.#hypervisor.migrationBlockers(vms))
      this.#known.set(vm, { ...blockers, stamp: stamps.get(vm) ?? null, xml: outdated.get(vm) });
  }
}

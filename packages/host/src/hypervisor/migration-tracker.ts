import type { DomainJobs, DomainProcess } from "./domain-states.ts";
import type { VmState, ObservedVm } from "./hypervisor.ts";

/** Other names belong to unmanaged domains, and cannot be passed to virsh safely. */
const PLAIN_NAME = /^[\w.+ \P{ASCII}-]+$/u;

/** What a domain's process shows without its jobs, which alone tell the two ends of a migration apart. */
const PLAIN_STATES = {
  running: "running",
  paused: "paused",
  starting: "incoming",
  between: "migrating",
} as const;

export function observed(domain: DomainProcess, state: VmState = PLAIN_STATES[domain.process]): ObservedVm {
  const { name, held, pausedBy, condition } = domain;
  return {
    name,
    state,
    ...(state === "paused" ? { ...(held && { held }), ...(pausedBy && { pausedBy }) } : {}),
    ...(condition && { condition }),
  };
}

/** Reads the jobs of these domains. It also clears libvirt's finished migration job on the running ones. */
type JobQuery = (domains: readonly DomainProcess[]) => Promise<Map<string, DomainJobs>>;

/**
 * Tracks which VMs are migrating, and in which direction. Libvirt is queried for a domain's jobs only if neither its
 * state nor this process's own records decide the matter, because a hung QEMU would block the query.
 */
export class MigrationTracker {
  /** The VMs whose outgoing migration this process started, and has not returned yet. */
  readonly #ownMigrations = new Map<string, { readonly isPaused: boolean }>();
  /**
   * The VMs that arrived by migration and have not been resumed since. Libvirtd forgets this when it restarts, and an
   * instance whose source may still run must never be mistaken for one that was paused here.
   */
  readonly #arrived = new Set<string>();
  /**
   * The running VMs that may be in a migration that `#ownMigrations` does not track, such as one of an earlier incarnation.
   * Null means any VM.
   */
  #possiblyMigrating: ReadonlySet<string> | null = null;
  /** The domains that were unmanaged, and have not run since. Another program may have migrated them here. */
  #unmanaged = new Set<string>();
  /** The VMs that have been resumed, and whose arrival libvirt may not have forgotten yet. */
  readonly #resumed = new Set<string>();

  /** `isPaused` says that libvirt pauses the guest for the whole migration, and not only for its last round. */
  async track<Result>(name: string, migrate: () => Promise<Result>, isPaused = false): Promise<Result> {
    this.#ownMigrations.set(name, { isPaused });
    try {
      return await migrate();
    } catch (error) {
      // The migration may continue in libvirt even though the command failed.
      if (this.#possiblyMigrating !== null)
        this.#possiblyMigrating = new Set([...this.#possiblyMigrating, name]);
      throw error;
    } finally {
      this.#ownMigrations.delete(name);
    }
  }

  /** Forgets that the VM arrived by migration, and returns whether it may have. */
  forgetArrival(name: string): boolean {
    const wasUnmanaged = this.#unmanaged.delete(name);
    return this.#arrived.delete(name) || wasUnmanaged;
  }

  /** Until `discard` has cleared libvirt's finished migration job, a pause of the VM must not count as its arrival. */
  discarding(name: string, discard: Promise<void>): void {
    this.#resumed.add(name);
    void discard.catch(() => this.#arrived.add(name)).finally(() => this.#resumed.delete(name));
  }

  /** The jobs of a domain that is not placed are left alone: a query competes with its owner's commands. */
  async classify(
    all: readonly DomainProcess[],
    queryJobs: JobQuery,
    isPlaced: (name: string) => boolean,
  ): Promise<ObservedVm[]> {
    const seen = all.filter(({ name }) => isPlaced(name));
    const jobs = await this.#jobsOf(seen, queryJobs);
    for (const name of this.#arrived) {
      if (!seen.some((each) => each.name === name)) this.#arrived.delete(name);
    }
    const placed = new Set(seen);
    const unmanaged = all.filter(
      (each) => !placed.has(each) || (each.process === "paused" && this.#unmanaged.has(each.name)),
    );
    this.#unmanaged = new Set(unmanaged.map(({ name }) => name));
    return all.map((each) =>
      placed.has(each) ? observed(each, this.#stateOf(each, jobs.get(each.name))) : observed(each),
    );
  }

  async #jobsOf(seen: readonly DomainProcess[], queryJobs: JobQuery): Promise<Map<string, DomainJobs>> {
    const undecided = seen.filter((each) => this.#needsJobQuery(each));
    const notRunning = undecided.filter(({ process }) => process !== "running");
    const running = undecided.filter(({ process }) => process === "running");
    const jobs = new Map<string, DomainJobs>();
    if (notRunning.length > 0) for (const [name, each] of await queryJobs(notRunning)) jobs.set(name, each);
    if (running.length > 0) {
      try {
        for (const [name, each] of await queryJobs(running)) jobs.set(name, each);
      } catch {
        // One hung VM must not hide the others indefinitely. They are reported as running, which is the safe
        // assumption.
      }
    }
    this.#possiblyMigrating = new Set([...jobs].flatMap(([name, { leaving }]) => (leaving ? [name] : [])));
    return jobs;
  }

  #needsJobQuery({ name, process }: DomainProcess): boolean {
    if (!PLAIN_NAME.test(name) || this.#ownMigrations.has(name)) return false;
    switch (process) {
      case "running":
        // The query makes libvirt forget an arrival. Otherwise the VM's next pause would be mistaken for that arrival.
        return (
          this.#possiblyMigrating === null ||
          this.#possiblyMigrating.has(name) ||
          this.#arrived.has(name) ||
          this.#unmanaged.has(name)
        );
      case "starting":
        return false;
      case "between":
        return true;
      case "paused":
        return !this.#arrived.has(name) && !this.#unmanaged.has(name) && !this.#resumed.has(name);
    }
  }

  #stateOf({ name, process, isReverted }: DomainProcess, jobs: DomainJobs | undefined): VmState {
    const isOwnMigration = this.#ownMigrations.has(name);
    switch (process) {
      case "running":
        // The arrival is forgotten here only after the query has made libvirt forget it too.
        if (jobs !== undefined || !PLAIN_NAME.test(name)) this.#arrived.delete(name);
        return isOwnMigration || jobs?.leaving === true ? "migrating" : "running";
      case "starting":
        return "incoming";
      case "between":
        // The source is paused for the last round, and is still the only complete instance.
        if (jobs?.leaving === true || this.#ownMigrations.get(name)?.isPaused === true) return "migrating";
        // If the migration finished after the state was read, the target is the only instance left, and must never be
        // mistaken for a source.
        if (isOwnMigration || (jobs?.arriving === false && !jobs.arrived)) return "moved-out";
        this.#arrived.add(name);
        return "incoming";
      case "paused":
        // While a revert loads the memory from a file, it looks like an incoming migration.
        if (isReverted === true) this.#arrived.delete(name);
        else if (jobs?.arrived === true) this.#arrived.add(name);
        return this.#arrived.has(name) ? "incoming-complete" : "paused";
    }
  }
}

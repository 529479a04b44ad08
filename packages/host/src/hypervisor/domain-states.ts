/** Libvirt's virDomainState and virDomainPausedReason, as `domstats` prints them. */
const STATE = {
  running: 1,
  blocked: 2,
  paused: 3,
  shutdown: 4,
  shutoff: 5,
  crashed: 6,
  suspended: 7,
} as const;
const PAUSED = { unknown: 0, migration: 2, watchdog: 6, crashed: 10, startingUp: 11 } as const;
/**
 * The reasons for a deliberate pause: `virsh suspend` (also when Quorate runs it), `virsh save`, `dump`, a snapshot
 * with memory, or the guest's watchdog. The other reasons are failures, such as a disk error or an error in libvirt.
 */
const DELIBERATE_PAUSE_REASONS: ReadonlySet<number> = new Set([1, 3, 4, 6, 7, 9]);

/**
 * The state of a domain's process, which libvirt reports without waiting for QEMU. Observed with libvirt 9.0 during a
 * live migration that leaves its target paused: the target goes from `starting` through `between` to `paused`; the
 * source goes from `running` briefly through `between` to having no process. The domain's jobs give more detail.
 */
export interface DomainProcess {
  readonly name: string;
  readonly process: "running" | "paused" | "starting" | "between";
  /** Set if the domain was paused deliberately. */
  readonly held?: true;
  readonly pausedBy?: "panic" | "watchdog";
  /** Set if the domain is paused and libvirt gives no reason. */
  readonly isUnexplained?: true;
}

/**
 * Parses `virsh domstats --state`: blocks of `Domain: 'name'`, `state.state=` and `state.reason=`. Skips domains
 * without a process.
 */
export function parseDomainStates(text: string): DomainProcess[] {
  const seen: DomainProcess[] = [];
  for (const block of text.split(/^Domain: /m).slice(1)) {
    const name = /^'(.*)'$/m.exec(block)?.[1];
    const state = Number(/state\.state=(\d+)/.exec(block)?.[1]);
    const reason = Number(/state\.reason=(\d+)/.exec(block)?.[1]);
    const process = processOf(state, reason);
    const held =
      process === "paused" && state === STATE.paused && DELIBERATE_PAUSE_REASONS.has(reason)
        ? { held: true as const }
        : {};
    if (name !== undefined && process !== null)
      seen.push({ name, process, ...held, ...guestFaultOf(state, reason) });
  }
  return seen.sort((left, right) => (left.name < right.name ? -1 : 1));
}

function guestFaultOf(state: number, reason: number): Pick<DomainProcess, "pausedBy" | "isUnexplained"> {
  if (state === STATE.paused && reason === PAUSED.unknown) return { isUnexplained: true };
  if (state === STATE.crashed || (state === STATE.paused && reason === PAUSED.crashed))
    return { pausedBy: "panic" };
  return state === STATE.paused && reason === PAUSED.watchdog ? { pausedBy: "watchdog" } : {};
}

function processOf(state: number, reason: number): DomainProcess["process"] | null {
  switch (state) {
    case STATE.running:
    case STATE.blocked:
    // The guest is shutting down or suspended, but its process exists and may write.
    case STATE.shutdown:
    case STATE.suspended:
      return "running";
    case STATE.paused:
      if (reason === PAUSED.startingUp) return "starting";
      return reason === PAUSED.migration ? "between" : "paused";
    case STATE.shutoff:
      return null;
    // Libvirt keeps the process of a crashed domain if the definition asks for that.
    default:
      return "paused";
  }
}

/** What one domain's jobs reveal about live migration. */
export interface DomainJobs {
  /** The domain is the source of a migration in progress. */
  readonly leaving: boolean;
  /** Libvirt refused to report the current job, as it does on a migration's target until the migration is complete. */
  readonly arriving: boolean;
  /** The last completed job was an incoming migration. */
  readonly arrived: boolean;
}

/** Returns one virsh command line that queries the jobs of all these domains. `parseDomainJobs` parses its output. */
export function domainJobsCommand(domains: readonly DomainProcess[]): string {
  const commands = domains.flatMap(({ name, process }) => {
    const now = `domjobinfo '${name}'`;
    const before = `echo <before>; domjobinfo '${name}' --completed`;
    // With --quiet, virsh prints no newline after `echo`, so markers separate the answers.
    const head = `echo '<machine>${name}<now>'`;
    // Reading the completed job without --keep-completed discards it. That is intended: a running domain's arrival no
    // longer matters.
    if (process === "running") return [head, now, before];
    // Reading the completed job does not lock the domain.
    const keepCompleted = `${before} --keep-completed`;
    return process === "paused" ? [head, keepCompleted] : [head, now, keepCompleted];
  });
  // virsh exits with the status of its last command. `hostname` fails if libvirtd has died, but not if a domain has
  // stopped.
  return [...commands, "hostname"].join("; ");
}

export function parseDomainJobs(text: string): Map<string, DomainJobs> {
  const jobs = new Map<string, DomainJobs>();
  for (const block of text.split("<machine>").slice(1)) {
    const [name = "", now = "", before = ""] = block.split(/<now>|<before>/);
    jobs.set(name, {
      leaving: /^Operation:\s+Outgoing migration/m.test(now),
      arriving: !now.includes("Job type:"),
      arrived: /^Operation:\s+Incoming migration/m.test(before),
    });
  }
  return jobs;
}

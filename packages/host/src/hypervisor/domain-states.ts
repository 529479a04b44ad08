import type { InstanceCondition } from "@quorate/contracts";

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
  readonly condition?: InstanceCondition;
  /** Set if the domain is paused and libvirt gives no reason. */
  readonly isUnexplained?: true;
  /** Set if a revert to a snapshot has left the domain paused. */
  readonly isReverted?: true;
}

/** Null means that the domain has no process. */
type Meaning = Omit<DomainProcess, "name"> | null;

const RUNS: Meaning = { process: "running" };
/** Quorate resumes such a domain once its storage is available. */
const FAILED: Meaning = { process: "paused" };
/** Anyone who has paused such a domain resumes it. That may be Quorate, since it runs `virsh suspend` too. */
const HELD: Meaning = { process: "paused", held: true };
const PANICKED: Meaning = { process: "paused", pausedBy: "panic" };
/** A process counts as running, and so as writing, unless libvirt says that it is paused. */
const UNKNOWN: Meaning = { process: "running", condition: "unknown" };
const SHUTTING_DOWN: Meaning = { process: "running", condition: "shutting-down" };

/** virDomainRunningReason, as of libvirt 11.3. */
const RUNNING_REASONS: readonly Meaning[] = [
  RUNS, // UNKNOWN
  RUNS, // BOOTED
  RUNS, // MIGRATED
  RUNS, // RESTORED
  RUNS, // FROM_SNAPSHOT
  RUNS, // UNPAUSED
  RUNS, // MIGRATION_CANCELED
  RUNS, // SAVE_CANCELED
  RUNS, // WAKEUP
  RUNS, // CRASHED: it was reset after a panic.
  RUNS, // POSTCOPY
  { process: "running", condition: "stalled" }, // POSTCOPY_FAILED
];

/** virDomainPausedReason, as of libvirt 11.3. */
const PAUSED_REASONS: readonly Meaning[] = [
  { ...FAILED, isUnexplained: true }, // UNKNOWN
  HELD, // USER
  { process: "between" }, // MIGRATION
  HELD, // SAVE
  HELD, // DUMP
  FAILED, // IOERROR
  { ...HELD, pausedBy: "watchdog" }, // WATCHDOG
  { ...HELD, isReverted: true }, // FROM_SNAPSHOT
  SHUTTING_DOWN, // SHUTTING_DOWN: it cannot be resumed.
  HELD, // SNAPSHOT
  PANICKED, // CRASHED
  { process: "starting" }, // STARTING_UP
  { ...HELD, condition: "post-copy" }, // POSTCOPY
  { ...HELD, condition: "post-copy" }, // POSTCOPY_FAILED
  FAILED, // API_ERROR: libvirt has failed to resume it after a migration or a snapshot.
];

/** virDomainState. The reasons of the other states make no difference. */
const STATES: readonly ((reason: number) => Meaning)[] = [
  () => UNKNOWN, // NOSTATE
  (reason) => RUNNING_REASONS[reason] ?? UNKNOWN, // RUNNING
  () => RUNS, // BLOCKED: its CPUs are idle. QEMU's driver never reports this.
  (reason) => PAUSED_REASONS[reason] ?? { ...HELD, condition: "unknown" }, // PAUSED
  () => SHUTTING_DOWN, // SHUTDOWN
  () => null, // SHUTOFF: the domain's events tell why.
  () => PANICKED, // CRASHED: libvirt keeps the process if the definition asks for that.
  () => ({ process: "running", condition: "suspended" }), // PMSUSPENDED: it may wake up at any time.
];

/**
 * Parses `virsh domstats --state`: blocks of `Domain: 'name'`, `state.state=` and `state.reason=`. Skips domains
 * without a process.
 */
export function parseDomainStates(text: string): DomainProcess[] {
  const seen: DomainProcess[] = [];
  for (const block of text.split(/^Domain: /m).slice(1)) {
    const name = /^'(.*)'$/m.exec(block)?.[1];
    const meaningOf = STATES[Number(/state\.state=(\d+)/.exec(block)?.[1])] ?? (() => UNKNOWN);
    const meaning = meaningOf(Number(/state\.reason=(\d+)/.exec(block)?.[1]));
    if (name !== undefined && meaning !== null) seen.push({ name, ...meaning });
  }
  return seen.sort((left, right) => (left.name < right.name ? -1 : 1));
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
    const before = `echo <before>; domjobinfo '${name}' --completed --keep-completed`;
    // With --quiet, virsh prints no newline after `echo`, so markers separate the answers.
    const head = `echo '<machine>${name}<now>'`;
    // Reading the completed job does not lock the domain.
    return process === "paused" ? [head, before] : [head, now, before];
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

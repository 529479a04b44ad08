import { type KnownVms, type VmLine, migrationText, stateText, stopNotes } from "@quorate/queries";
import { printable } from "@quorate/contracts";

const PROGRESS_EVERY_MS = 5000;
/** An ordinary shutdown is not worth a line. */
const STOP_QUIET_MS = 10_000;
/** A failure's time is computed from its age at each poll, so it varies by the duration of a request. */
const SAME_FAILURE_MS = 2000;

type MoveFailure = NonNullable<KnownVms["table"][number]["moveFailure"]>;

/** Converts the polled state of moving VMs into output lines: state changes, periodic progress, and each failure. */
export class MoveLog {
  readonly #beganMs: number;
  readonly #printed = new Map<
    string,
    {
      state?: string;
      progressAtMs?: number;
      failedAtMs?: number;
      stopNoteAtMs?: number;
      hint?: string | undefined;
    }
  >();

  constructor(beganMs: number) {
    this.#beganMs = beganMs;
  }

  /** The VMs about which something was printed. */
  get vms(): string[] {
    return [...this.#printed.keys()];
  }

  has(vm: string): boolean {
    return this.#printed.has(vm);
  }

  /** Returns the lines that are new for this VM. `state` is the calling command's description of it. */
  lines(line: VmLine, state: string, failure: MoveFailure | undefined, nowMs: number): string {
    const { vm, movingTo, blocked, migration } = line;
    const printed = this.#printed.getOrInsert(vm, {});
    const lines = [];
    const failedAtMs = nowMs - (failure?.agoMs ?? 0);
    // A failure from before this command matters only while the VM waits.
    const matters = failedAtMs >= this.#beganMs || blocked !== null;
    if (
      failure !== undefined &&
      matters &&
      failedAtMs > (printed.failedAtMs ?? -Infinity) + SAME_FAILURE_MS
    ) {
      lines.push(`${vm}: the move to node ${failure.to} failed: ${failure.why}.`);
      if (failure.hint !== undefined && failure.hint !== printed.hint)
        lines.push(`  what to do: ${failure.hint}`);
      Object.assign(printed, { failedAtMs, hint: failure.hint });
    }
    const moving = movingTo === null ? "" : `, moving to node ${movingTo}`;
    const now = `${vm}: ${state}${moving}${blocked === null ? "" : `. ${blocked}`}`;
    // At the end of a move the source's instance ends and the target's takes over. Those steps are no news.
    const isSwitching = movingTo === null ? stateText(line.state) === "migrating" : line.state === "ended";
    const isQuiet = isSwitching && blocked === null && printed.state !== undefined;
    if (now !== printed.state && !isQuiet) lines.push(now);
    printed.state = now;
    if (line.stopping !== undefined && nowMs >= (printed.stopNoteAtMs ??= nowMs + STOP_QUIET_MS)) {
      lines.push(...stopNotes(line, line.stopping).map((note) => `${vm}: ${note}`));
      printed.stopNoteAtMs = Infinity;
    }
    if (migration !== undefined && nowMs >= (printed.progressAtMs ?? -Infinity) + PROGRESS_EVERY_MS) {
      lines.push(`${vm}: ${migrationText(migration)}`);
      printed.progressAtMs = nowMs;
    }
    return printable(lines.map((text) => `${text}\n`).join(""));
  }
}

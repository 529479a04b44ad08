/** Child processes touch the files of a move with disks, because a disk may hang. */
import { FILE_SURVEY_LIMIT_MS } from "@quorate/contracts";
import type { HostContext } from "../tools/host-context.ts";
import { inHostMounts } from "../tools/host-mounts.ts";
import { runTool, type RunToolOptions, runToolOrThrow } from "../tools/run-tool.ts";
import { DIE_WITH_PARENT } from "../tools/setpriv.ts";

const OPTIONS = { timeoutMs: FILE_SURVEY_LIMIT_MS, ownGroup: true, isLowPriority: true } as const;

export const SHARED_FILE_SYSTEMS = /^(nfs|cifs|smb|ceph|gfs|ocfs|lustre|gpfs|autofs)/;
/** A script that prints the SHA-256 of the file in its first argument. */
export const CHECKSUM = 'sha256sum <"$1"';

/** Where qemu-nbd or qemu-img meets a relay. The signal ends the tool. */
export interface NbdEnd {
  readonly address: string;
  readonly port: number;
  readonly signal: AbortSignal;
}

export function shellCommand(script: string, ...values: string[]): string[] {
  return ["sh", "-ec", script, "sh", ...values];
}

export class FileTools {
  readonly #context: HostContext;

  constructor(context: HostContext) {
    this.#context = inHostMounts(context);
  }

  run(command: readonly string[]): Promise<string> {
    return runToolOrThrow(this.#context, command, OPTIONS);
  }

  shell(script: string, ...values: string[]): Promise<string> {
    return this.run(shellCommand(script, ...values));
  }

  /** Returns null if the tool fails. */
  async tryRun(command: readonly string[]): Promise<string | null> {
    const { exitCode, output } = await runTool(this.#context, command, OPTIONS);
    return exitCode === 0 ? output : null;
  }

  /** A copy has no time limit, because the core cancels one that stalls. Its tool ends with this process. */
  async runCopy(
    command: readonly string[],
    { prefix = [], ...options }: Pick<RunToolOptions, "signal" | "onOutput"> & { prefix?: readonly string[] },
  ): Promise<void> {
    // A change of user would clear the signal that ends the tool, so the prefix comes first.
    const whole = [...prefix, ...DIE_WITH_PARENT, ...command];
    await runToolOrThrow(this.#context, whole, { ...OPTIONS, ...options, timeoutMs: 2 ** 31 - 1 });
  }
}

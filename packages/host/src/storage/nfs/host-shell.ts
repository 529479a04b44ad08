/** Runs this kind's shell programs where libvirt's files and mounts are. */
import { QuorateError } from "@quorate/contracts";
import type { HostContext } from "../../tools/host-context.ts";
import { inHostMounts, isInContainer } from "../../tools/host-mounts.ts";
import { runTool, type ToolResult, toolFailed } from "../../tools/run-tool.ts";
import { NFS_SCRIPTS } from "./scripts.embedded.ts";

export type Script = keyof typeof NFS_SCRIPTS;

export const CONTAINER_REMEDY =
  "Start the container with deploy/compose/compose.nfs.yaml, which adds the capabilities SYS_ADMIN, SYS_CHROOT and SYS_PTRACE and lifts its AppArmor profile";

export class HostShell {
  /** Its tools run in the host's mount namespace. */
  readonly context: HostContext;
  /** Aborting it kills the programs that run, and keeps further ones from starting. */
  readonly signal: AbortSignal | undefined;
  readonly isInContainer = isInContainer();

  constructor(context: HostContext, signal?: AbortSignal) {
    this.signal = signal;
    this.context = inHostMounts(context);
  }

  /** Kills the program and all its children when the time is up, and throws TOOL_FAILED then. */
  async attempt(
    script: Script,
    values: readonly (string | number)[],
    timeoutMs: number,
  ): Promise<ToolResult> {
    const command = ["sh", "-euc", NFS_SCRIPTS[script], script, ...values.map(String)];
    const result = await runTool(this.context, command, {
      timeoutMs,
      signal: this.signal,
      ownGroup: true,
      isLowPriority: true,
      outputLimitBytes: 2 ** 24,
    });
    if (this.isInContainer && /^nsenter: .*(\/host\/proc\/1\/|'ns\/mnt')/.test(result.errorOutput))
      throw new QuorateError(
        "NOT_ROOT",
        "This container may not mount NFS on its host.",
        `${CONTAINER_REMEDY}.`,
      );
    return result;
  }

  /** Returns the program's output. Throws QuorateError if it fails. */
  async run(script: Script, values: readonly (string | number)[], timeoutMs = 15_000): Promise<string> {
    const { exitCode, output, errorOutput } = await this.attempt(script, values, timeoutMs);
    if (exitCode !== 0) throw toolFailed(`the NFS step "${script}"`, errorOutput);
    return output;
  }
}

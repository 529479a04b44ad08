import type { QuorateError } from "@quorate/contracts";
import type { HostContext } from "./host-context.ts";
import { toolFailed } from "./run-tool.ts";
import { ToolSession } from "./tool-session.ts";

const ANSWER_TIMEOUT_MS = 1_000;

/**
 * One long-lived `ip -batch`, shared by the drivers that query the kernel. A command takes 0.1 ms instead of a process
 * start.
 */
export interface IpTool {
  /**
   * Runs one `ip` command and returns its parsed JSON, or undefined if it prints nothing. Throws if the command fails.
   */
  command(line: string): Promise<unknown>;
  readonly context: HostContext;
  close(): Promise<void>;
}

/** `options` are passed to `ip` and apply to every command. */
export function createIpTool(context: HostContext, options: readonly string[] = []): IpTool {
  const session = new ToolSession(context, {
    tool: "ip",
    arguments: [...options, "-j", "-force", "-batch", "-"],
    isUrgent: true,
    findMarkerError(text, mark) {
      const start = text.lastIndexOf(`Object "${mark}" is unknown`);
      const whole = start >= 0 && /^[^\n]*\nCommand failed [^\n]*\n$/.test(text.slice(start));
      return whole ? start : undefined;
    },
  });
  async function attempt(line: string): Promise<{ text: string } | { error: QuorateError }> {
    const answer = await session.execute(line, ANSWER_TIMEOUT_MS);
    if (answer.kind === "lost") return { error: toolFailed("ip", answer.message) };
    const hasFailed = /^Command failed .*$/m.test(answer.text);
    const message = answer.text.replace(/^Command failed .*$/m, "");
    return hasFailed ? { error: toolFailed("ip", message) } : { text: answer.text };
  }
  return {
    context,
    async command(line) {
      let result = await attempt(line);
      if ("error" in result) {
        // A long-lived `ip` caches the old index of a device that was recreated under the same name, so retry with a
        // new process.
        await session.close();
        result = await attempt(line);
      }
      if ("error" in result) throw result.error;
      const text = result.text.trim();
      return text === "" ? undefined : JSON.parse(text);
    },
    close: () => session.close(),
  };
}

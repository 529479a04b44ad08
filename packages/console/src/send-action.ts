/** Runs an action on the node, and follows the command's streamed output. */
import { effect } from "@preact/signals";
import { failureOf } from "./api.ts";
import { lastStatus } from "./feed.ts";
import { hostNames } from "./hosts.ts";
import { session } from "./session.ts";

/**
 * - `busy`, `logged-out`: the node has refused to run the command.
 * - `moved`, `lost`: the answer was cut off, because the cluster address has moved or the node is silent.
 */
export type ActionEnd = "succeeded" | "failed" | "busy" | "logged-out" | "moved" | "lost";

const CUT_OFF = {
  moved:
    "The cluster address has moved. It is not known whether the command was carried out. See: What happened.\n",
  lost: "This node no longer answers. It is not known whether the command was carried out. See: What happened.\n",
};

/** `onOutput` gets all output so far. */
export async function sendAction(
  action: Record<string, string>,
  onOutput: (output: string) => void = () => undefined,
): Promise<{ end: ActionEnd; output: string }> {
  let output = "";
  const moved = new AbortController();
  const from = lastStatus.value?.node.id;
  // A command that is sent through the cluster address and moves that address cuts off its own response.
  const unfollow = effect(() => {
    if (lastStatus.value?.node.id !== from) moved.abort();
  });
  try {
    const response = await fetch("/api/v1/actions", {
      signal: moved.signal,
      method: "POST",
      headers: { "content-type": "application/json", accept: "application/x-ndjson" },
      body: JSON.stringify(action),
    });
    if (!response.ok) return await refusalOf(response);
    const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
    let rest = "";
    for (let part = await reader?.read(); part?.done === false; part = await reader?.read()) {
      const lines = (rest + part.value).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) {
        const { text = "", exitCode } = JSON.parse(line) as { text?: string; exitCode?: number };
        if (exitCode !== undefined) return { end: exitCode === 0 ? "succeeded" : "failed", output };
        output += text;
        onOutput(output);
      }
    }
  } catch {
    // The failure is reported below.
  } finally {
    unfollow();
  }
  // Only the master answers on the cluster address.
  if (
    moved.signal.aborted &&
    action["action"] === "master.move" &&
    action["node"] === String(lastStatus.value?.node.id)
  )
    return { end: "succeeded", output: `${output}The new master now serves this page.\n` };
  const end = moved.signal.aborted ? "moved" : "lost";
  return { end, output: output + CUT_OFF[end] };
}

async function refusalOf(response: Response): Promise<{ end: ActionEnd; output: string }> {
  if (response.status === 403) session.value = null;
  const { message, hint } = failureOf(await response.json());
  const end = response.status === 403 ? "logged-out" : response.status === 429 ? "busy" : "failed";
  return { end, output: hostNames.value.inText(`${message}\n${hint}\n`) };
}

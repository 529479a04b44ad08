/** Runs an action on the node, and tracks the command's streamed output and its result. */
import { effect, signal } from "@preact/signals";
import { type Failure, failureOf } from "./api.ts";
import { lastStatus } from "./feed.ts";
import { hostNames } from "./hosts.ts";
import { session } from "./session.ts";

export interface RunningAction {
  output: string;
  /** Whether the command succeeded, or null while it is running. */
  hasSucceeded: boolean | null;
}

export const runningAction = signal<RunningAction | null>(null);

export async function runAction(action: Record<string, string>): Promise<void> {
  runningAction.value = { output: "", hasSucceeded: null };
  const append = (text: string, hasSucceeded: boolean | null) => {
    runningAction.value = { output: (runningAction.value?.output ?? "") + text, hasSucceeded };
  };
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
    if (response.status === 403) session.value = null;
    if (!response.ok) return append(failureText(failureOf(await response.json())), false);
    const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
    let rest = "";
    for (let part = await reader?.read(); part?.done === false; part = await reader?.read()) {
      const lines = (rest + part.value).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) {
        const { text = "", exitCode } = JSON.parse(line) as { text?: string; exitCode?: number };
        append(text, exitCode === undefined ? null : exitCode === 0);
      }
    }
  } catch {
    // The failure is reported below.
  }
  unfollow();
  if (runningAction.value?.hasSucceeded !== null) return;
  if (moved.signal.aborted)
    append("The cluster address has moved; the command was carried on there. See: What happened.\n", true);
  else
    append(
      "This node no longer answers. It is not known whether the command was carried out. See: What happened.\n",
      false,
    );
}

function failureText({ message, hint }: Failure): string {
  return hostNames.value.inText(`${message}\n${hint}\n`);
}

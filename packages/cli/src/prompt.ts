import { createInterface } from "node:readline/promises";
import { QuorateError } from "@quorate/contracts";
import type { Output } from "./output.ts";

/** Shows a prompt and returns what the user typed. */
export type Prompt = (prompt: string) => Promise<string>;

export function canAsk(output: Output): boolean {
  return output.isTerminal && process.stdin.isTTY;
}

/**
 * Prompts on the terminal. The result throws QuorateError USAGE without a terminal, so that no answer never counts as
 * yes. `hint` says how this command is confirmed without one.
 */
export function terminalPrompt(output: Output, hint = "Run it in a terminal, or add --yes."): Prompt {
  return async (prompt) => {
    if (!canAsk(output)) {
      throw new QuorateError("USAGE", "This needs a confirmation, and there is no terminal to ask on.", hint);
    }
    // Only the last line is the question. The lines before it go through `output`, which may name hosts in them.
    const lastLineAt = prompt.lastIndexOf("\n") + 1;
    output.write(prompt.slice(0, lastLineAt));
    const terminal = createInterface({ input: process.stdin, output: process.stdout });
    try {
      return await terminal.question(prompt.slice(lastLineAt));
    } finally {
      terminal.close();
    }
  };
}

/** Shows a plan, and throws QuorateError USAGE with the message `declined` unless the administrator agrees to it. */
export async function confirm(
  output: Output,
  { json, yes }: { json?: boolean; yes?: boolean },
  plan: string,
  declined: string,
): Promise<void> {
  if (json !== true && plan !== "") output.write(plan);
  if (yes === true) return;
  const answer = await terminalPrompt(output)(`${json === true ? plan : ""}Continue? [y/N] `);
  if (!/^y(es)?$/i.test(answer.trim()))
    throw new QuorateError("USAGE", declined, "If you do want this, repeat the command and answer y.");
}

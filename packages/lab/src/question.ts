import type { z } from "zod";
import type { Lab } from "./lab.ts";
import { parseOrNull } from "./or-null.ts";

/**
 * Asks the node that runs where this is run, by the console's API, and prints what `quorate status --json` or `quorate vm list
 * --json` would: who waits for something asks often, and a new Node each time is dear.
 */
export function question(name: "status" | "vms"): string[] {
  return ["curl", "--silent", "--fail", "--max-time", "10", `http://127.0.0.1:7405/api/v1/${name}`];
}

/** What a command in the host prints; null when the host has no power, does not answer in time, or says something else. */
export async function ask<Answer>(
  lab: Lab,
  id: number,
  argv: string[],
  schema: z.ZodType<Answer>,
  limitMs = 10_000,
) {
  const result = await lab.exec(id, argv, limitMs).catch(() => null);
  return parseOrNull(schema, result?.stdout ?? "");
}

import type { z } from "zod";
import type { Lab } from "../lab.ts";
import { parseOrNull } from "../or-null.ts";

/**
 * A command that queries the local node's console API and prints the same as `quorate status --json` or `quorate vm
 * list --json`. It uses curl because callers poll, and starting Node each time is expensive.
 */
export function question(name: "status" | "vms"): string[] {
  return ["curl", "--silent", "--fail", "--max-time", "10", `http://127.0.0.1:7405/api/v1/${name}`];
}

/**
 * Runs a command on the host and parses its JSON output. Returns null if the host is off, the command times out, or the
 * output does not match.
 */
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

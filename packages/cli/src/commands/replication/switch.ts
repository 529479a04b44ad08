/** Waits until a running VM uses its disks through DRBD. */
import { nullIfExpected, QuorateError, quotedForShell } from "@quorate/contracts";
import type { CopyLog } from "./copy-log.ts";
import { type Dialogue, fetchLines, lineIn } from "./dialogue.ts";

const LIMIT_MS = 300_000;
const POLL_MS = 500;

/** Returns null once the VM's host has switched it, or else why that has failed. Throws QuorateError REQUEST_TIMEOUT. */
export async function awaitSwitch(dialogue: Dialogue, vm: string, log: CopyLog): Promise<string | null> {
  for (const endMs = dialogue.nowMs() + LIMIT_MS; dialogue.nowMs() < endMs; await dialogue.sleep(POLL_MS)) {
    const line = lineIn(await fetchLines(dialogue, [vm]).catch(nullIfExpected), vm);
    if (line === undefined) continue;
    const copies = line.replication?.copies ?? [];
    const direct = copies.find(({ state }) => state === "awaiting-restart");
    if (direct !== undefined) return direct.failure ?? "It was started outside Quorate.";
    dialogue.print(log.lines(line, dialogue.nowMs()));
    if (copies.some(({ state }) => state === "current")) return null;
  }
  throw new QuorateError(
    "REQUEST_TIMEOUT",
    `${vm} has not been switched to its replicated disks after ${LIMIT_MS / 60_000} minutes. Quorate keeps trying.`,
    `See: quorate vm show ${quotedForShell(vm)}`,
  );
}

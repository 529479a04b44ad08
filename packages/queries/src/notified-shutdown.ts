/** `<run-dir>/notified-shutdown.json` names the shutdown whose notification has been delivered. The host waits for that. */
import { join } from "node:path";
import { readRunFile, writeRunFileSync } from "@quorate/runtime";
import { z } from "zod";

const FileSchema = z.object({ id: z.string() });

function pathOf(runDir: string): string {
  return join(runDir, "notified-shutdown.json");
}

export function readNotifiedShutdown(runDir: string): string | null {
  try {
    return readRunFile(pathOf(runDir), FileSchema).id;
  } catch {
    return null;
  }
}

export function storeNotifiedShutdown(runDir: string, id: string): void {
  try {
    writeRunFileSync(pathOf(runDir), { id }, 0o644);
  } catch {
    // The run directory may be full. The host's wait has a limit.
  }
}

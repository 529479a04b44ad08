import { rmdirSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { orNull } from "./or-null.ts";
import { isAlive, processesWithEnvironment, signalProcess, waitUntil } from "./processes.ts";
import type { LabLocation, Leftovers } from "./record.ts";
import { LAB_MARK } from "./switch.ts";

/** Kills every process that is listed in the record or carries the lab's marker, then removes the lab's directories. */
export async function clearLab(place: LabLocation, remains: Leftovers | null): Promise<void> {
  const hosts = [...(remains?.hosts ?? []), ...(remains?.storage ? [remains.storage] : [])];
  const holders = hosts.flatMap(({ holder }) => holder ?? []);
  const others = [...hosts.map(({ init }) => init), remains?.client, remains?.switch].flatMap(
    (one) => one ?? [],
  );
  for (const process of others) signalProcess(process, "SIGKILL");
  // A holder exits by itself after reaping its PID 1. Killing the holder would leave the reaping to the computer's
  // init.
  await waitUntil(() => !holders.some(isAlive), 2000, 5);
  // Processes missing from the record are found by the marker. The scan repeats because a dying parent may still fork.
  const isEmpty = () => {
    const marked = processesWithEnvironment(LAB_MARK, place.runDir);
    for (const process of marked) signalProcess(process, "SIGKILL");
    return marked.length === 0 && ![...holders, ...others].some(isAlive);
  };
  if (!(await waitUntil(isEmpty, 15_000, 20))) {
    throw new QuorateError(
      "TOOL_FAILED",
      `lab ${place.name} has processes that do not end`,
      "Run `down` again.",
    );
  }
  if (remains !== null) {
    rmSync(remains.dataDir, { recursive: true, force: true });
    removeIfEmpty(dirname(remains.dataDir));
  }
  rmSync(place.runDir, { recursive: true, force: true });
}

/** Ignores failure, because the directory may hold another lab's files or be gone already. */
export function removeIfEmpty(directory: string): void {
  orNull(() => rmdirSync(directory));
}

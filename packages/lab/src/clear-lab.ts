import { rmdirSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { orNull } from "./or-null.ts";
import { isAlive, processesWithEnvironment, signalProcess, waitUntil } from "./processes.ts";
import type { LabPlace, Remains } from "./record.ts";
import { LAB_MARK } from "./switch.ts";

/** Ends every process that the remains name or that carries the lab's mark, then removes the lab's folders. */
export async function clearLab(place: LabPlace, remains: Remains | null): Promise<void> {
  const hosts = [...(remains?.hosts ?? []), ...(remains?.storage ? [remains.storage] : [])];
  const holders = hosts.flatMap(({ holder }) => holder ?? []);
  const others = [...hosts.map(({ init }) => init), remains?.client, remains?.switch].flatMap(
    (one) => one ?? [],
  );
  for (const process of others) signalProcess(process, "SIGKILL");
  // A holder ends with its PID 1 and reaps it; killed itself, it would leave that to the machine.
  await waitUntil(() => !holders.some(isAlive), 2000, 5);
  // What the record does not name carries the lab's mark; repeat, as a dying parent may still have forked.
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

/** Another lab's things may be in it, or it is gone. */
export function removeIfEmpty(directory: string): void {
  orNull(() => rmdirSync(directory));
}

/** The guests under the product's care: handed over to it as an operator would, and what it says of them. */
import { NodeIdSchema, QuorateError } from "@quorate/contracts";
import { z } from "zod";
import type { GuestWatch } from "../watch/guest-watch.ts";
import type { Lab } from "../lab.ts";
import { poll, waitUntil } from "../processes.ts";
import { ask, question } from "../question.ts";
import { DEFINITION_DIRECTORY, guestsOf } from "./guests.ts";

const LOOK_MS = 250;
const COMMAND_LIMIT_MS = 20_000;

const MachineListSchema = z.object({
  machines: z.array(
    z.object({
      vm: z.string(),
      node: NodeIdSchema.nullable(),
      state: z.string(),
      movingTo: NodeIdSchema.nullable(),
      blocked: z.string().nullable(),
    }),
  ),
  masterKnown: z.boolean(),
});
export type CaredVm = z.infer<typeof MachineListSchema>["machines"][number];

/** The VMs as the node of this host sees them; null when it does not answer, or knows no master. */
export async function readVms(lab: Lab, id: number): Promise<CaredVm[] | null> {
  const list = await ask(lab, id, question("vms"), MachineListSchema, COMMAND_LIMIT_MS);
  return list?.masterKnown === true ? list.machines : null;
}

/**
 * `quorate vm define` for each file of `names` (all guests of the lab unless told), said in host `from`, the owners taken from
 * `owners` in turn. Each is tried again until `limitMs`: a host that has just got its power may not have its libvirtd yet.
 */
export async function defineGuests(
  lab: Lab,
  from: number,
  owners: readonly number[],
  limitMs: number,
  names = guestsOf(lab.record().guests).map(({ name }) => name),
): Promise<void> {
  for (const [index, name] of names.entries()) {
    const file = `${DEFINITION_DIRECTORY}/${name}.xml`;
    const owner = owners[index % owners.length] ?? from;
    const argv = [...lab.record().quorate, "vm", "define", file, "--node", String(owner)];
    let said = "";
    const isTaken = async () => {
      const result = await lab.exec(from, argv, COMMAND_LIMIT_MS);
      said = (result.stderr || result.stdout).trim();
      return result.code === 0;
    };
    if (await waitUntil(isTaken, limitMs, LOOK_MS)) continue;
    throw new QuorateError("SERVICE_FAILED", `${argv.join(" ")}: ${said}`, "The hosts' logs say more.");
  }
}

/**
 * Waits until every guest runs, as the product says on host `id`, and has answered since this call. Answers where each
 * runs; null when they do not come to it.
 */
export async function guestsServe(
  lab: Lab,
  watch: GuestWatch,
  id: number,
  limitMs: number,
): Promise<CaredVm[] | null> {
  const silent = new Set(watch.guests.map(({ name }) => name));
  const end = watch.listen(({ guest }) => silent.delete(guest));
  const look = async () => {
    if (watch.failure !== null) return [];
    const machines = silent.size > 0 ? null : await readVms(lab, id);
    return machines?.every(isSettled) === true && machines.length >= watch.guests.length ? machines : null;
  };
  const machines = await poll(look, limitMs, LOOK_MS).finally(end);
  return watch.failure === null ? machines : null;
}

/** The names of those that this host has. */
export function guestsOn(machines: readonly CaredVm[], host: number): string[] {
  return machines.filter(({ node }) => node === host).map(({ vm }) => vm);
}

function isSettled({ state, node, movingTo }: CaredVm): boolean {
  return state === "running" && node !== null && movingTo === null;
}

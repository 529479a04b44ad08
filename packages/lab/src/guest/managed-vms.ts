/** Defines the lab's guests as managed VMs, as an operator would, and reads their state from Quorate. */
import { NodeIdSchema, QuorateError } from "@quorate/contracts";
import { z } from "zod";
import type { GuestWatch } from "../watch/guest-watch.ts";
import type { Lab } from "../lab.ts";
import { poll, waitUntil } from "../processes.ts";
import { ask, question } from "../cluster/query.ts";
import { DEFINITION_DIRECTORY, guestsOf } from "./guests.ts";

const POLL_MS = 250;
const COMMAND_LIMIT_MS = 20_000;

const VmListSchema = z.object({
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
export type ManagedVm = z.infer<typeof VmListSchema>["machines"][number];

/** Returns the VMs as this host's node lists them, or null if it does not answer or knows no master. */
export async function readVms(lab: Lab, id: number): Promise<ManagedVm[] | null> {
  const list = await ask(lab, id, question("vms"), VmListSchema, COMMAND_LIMIT_MS);
  return list?.masterKnown === true ? list.machines : null;
}

/**
 * Runs `quorate vm define` on host `from` for each of `names` (default: all guests), assigning `owners` round-robin.
 * Each command is retried for up to `limitMs`, because libvirtd may not yet run on a host that has just booted.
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
    let output = "";
    const isTaken = async () => {
      const result = await lab.exec(from, argv, COMMAND_LIMIT_MS);
      output = (result.stderr || result.stdout).trim();
      return result.code === 0;
    };
    if (await waitUntil(isTaken, limitMs, POLL_MS)) continue;
    throw new QuorateError("SERVICE_FAILED", `${argv.join(" ")}: ${output}`, "The hosts' logs say more.");
  }
}

/**
 * Waits until host `id` lists every guest as running and each has answered since this call. Returns the VMs with their
 * hosts, or null on timeout or if the watch fails.
 */
export async function guestsServe(
  lab: Lab,
  watch: GuestWatch,
  id: number,
  limitMs: number,
): Promise<ManagedVm[] | null> {
  const silent = new Set(watch.guests.map(({ name }) => name));
  const end = watch.listen(({ guest }) => silent.delete(guest));
  const check = async () => {
    if (watch.failure !== null) return [];
    const vms = silent.size > 0 ? null : await readVms(lab, id);
    return vms?.every(isSettled) === true && vms.length >= watch.guests.length ? vms : null;
  };
  const vms = await poll(check, limitMs, POLL_MS).finally(end);
  return watch.failure === null ? vms : null;
}

/** Returns the names of the VMs on this host. */
export function guestsOn(vms: readonly ManagedVm[], host: number): string[] {
  return vms.filter(({ node }) => node === host).map(({ vm }) => vm);
}

function isSettled({ state, node, movingTo }: ManagedVm): boolean {
  return state === "running" && node !== null && movingTo === null;
}

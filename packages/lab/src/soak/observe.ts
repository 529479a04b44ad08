/** Asks every host that has power what Quorate and libvirt say there. */
import { z } from "zod";
import type { Lab } from "../lab.ts";
import { ask, question } from "../cluster/query.ts";
import type { HostView } from "./world.ts";

const ListSchema = z.object({
  machines: z.array(
    z.object({
      vm: z.string(),
      node: z.int().nullable(),
      state: z.string(),
      wanted: z.string(),
      prio: z.int(),
      move: z.string().optional(),
      relocateAfterMs: z.int().optional(),
      memoryMib: z.int().optional(),
      blocked: z.string().nullable(),
    }),
  ),
});

const StatusSchema = z.object({
  degraded: z.array(z.object({ code: z.string(), message: z.string() })),
  configuration: z.object({ version: z.int().nullable() }),
});

export async function observeHosts(lab: Lab): Promise<HostView[]> {
  const powered = lab.record().hosts.filter(({ init }) => init !== null);
  const views = await Promise.all(powered.map(({ id }) => observeHost(lab, id)));
  return views.filter((view) => view !== null);
}

async function observeHost(lab: Lab, id: number): Promise<HostView | null> {
  const list = await ask(lab, id, question("vms"), ListSchema);
  const status = await ask(lab, id, question("status"), StatusSchema);
  const table = await lab.exec(id, ["virsh", "--quiet", "list"]);
  if (list === null || status === null || table.code !== 0) return null;
  const rows = [...table.stdout.matchAll(/^ *\d+ +(\S+) +(.*?) *$/gm)];
  return {
    id,
    domains: Object.fromEntries(rows.map(([, name = "", state = ""]) => [name, state])),
    vms: list.machines,
    degraded: status.degraded,
    configVersion: status.configuration.version,
  };
}

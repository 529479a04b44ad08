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
  degraded: z.array(
    z.object({
      code: z.string(),
      message: z.string(),
      facts: z
        .object({ node: z.int().optional().catch(undefined), remedy: z.string().optional() })
        .optional(),
    }),
  ),
  configuration: z.object({ version: z.int().nullable() }),
});

export async function observeHosts(lab: Lab): Promise<HostView[]> {
  const powered = lab.record().hosts.filter(({ init }) => init !== null);
  const views = await Promise.all(powered.map(({ id }) => observeHost(lab, id)));
  return views.filter((view) => view !== null);
}

/** A domain that has ended meanwhile lists nothing. */
async function disksOf(lab: Lab, id: number, domains: readonly string[]): Promise<HostView["disks"]> {
  if (domains.length === 0) return [];
  const script = domains.map((domain) => `echo @${domain}; domblklist ${domain}`).join("; ");
  const { stdout } = await lab.exec(id, ["virsh", "--quiet", script]);
  return stdout.split("@").flatMap((part) => {
    const [domain = ""] = /^\S*/.exec(part) ?? [];
    const rows = [...part.slice(domain.length).matchAll(/^ *[sv]d[a-z] +(\S+) *$/gm)];
    return rows.map(([, source = ""]) => ({ domain, source }));
  });
}

async function observeHost(lab: Lab, id: number): Promise<HostView | null> {
  const list = await ask(lab, id, question("vms"), ListSchema);
  const status = await ask(lab, id, question("status"), StatusSchema);
  const table = await lab.exec(id, ["virsh", "--quiet", "list"]);
  if (list === null || status === null || table.code !== 0) return null;
  const rows = [...table.stdout.matchAll(/^ *\d+ +(\S+) +(.*?) *$/gm)];
  const domains = Object.fromEntries(rows.map(([, name = "", state = ""]) => [name, state]));
  return {
    id,
    domains,
    disks: await disksOf(lab, id, Object.keys(domains)),
    vms: list.machines,
    degraded: status.degraded,
    configVersion: status.configuration.version,
  };
}

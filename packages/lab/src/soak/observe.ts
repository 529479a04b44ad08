/** Asks every host that has power what Quorate and libvirt say there. */
import { z } from "zod";
import type { Lab } from "../lab.ts";
import { ask, question } from "../cluster/query.ts";
import type { HostView, ToolMode } from "./world.ts";

const ListSchema = z.object({
  machines: z.array(
    z.object({
      vm: z.string(),
      node: z.int().nullable(),
      keeper: z.int().optional(),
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

export async function observeHosts(lab: Lab, mode: ToolMode): Promise<HostView[]> {
  const powered = lab.record().hosts.filter(({ init }) => init !== null);
  const views = await Promise.all(powered.map(({ id }) => observeHost(lab, id, mode)));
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

/** libvirt writes KiB, and the lab's own definitions have MiB. */
function memoryOf(xml: string): number | null {
  const [, unit, size] = /<memory unit=["']([KM])iB["']>(\d+)</.exec(xml) ?? [];
  return size === undefined ? null : Number(size) / (unit === "K" ? 1024 : 1);
}

/** `vm list` cannot tell, because it shows the size of a running instance if that is larger. */
export async function storedMemory(lab: Lab, id: number, vm: string): Promise<number | null> {
  return memoryOf((await lab.quorate(id, ["vm", "dumpxml", vm])).stdout);
}

/** Null if libvirt does not answer, or a domain is removed meanwhile. */
async function persistentOf(lab: Lab, id: number): Promise<Pick<HostView, "persistent"> | null> {
  const script = "list --all --persistent --name; echo @; list --all --autostart --name";
  const { code, stdout } = await lab.exec(id, ["virsh", "--quiet", script]);
  if (code !== 0) return null;
  const [names = [], autostarted = []] = stdout.split("@").map((part): string[] => part.match(/\S+/g) ?? []);
  const persistent: HostView["persistent"] = {};
  for (const name of names) {
    const memoryMib = memoryOf((await lab.exec(id, ["virsh", "dumpxml", "--inactive", name])).stdout);
    if (memoryMib === null) return null;
    persistent[name] = { memoryMib, autostart: autostarted.includes(name) };
  }
  return { persistent };
}

async function observeHost(lab: Lab, id: number, mode: ToolMode): Promise<HostView | null> {
  const list = await ask(lab, id, question("vms"), ListSchema);
  const status = await ask(lab, id, question("status"), StatusSchema);
  const table = await lab.exec(id, ["virsh", "--quiet", "list"]);
  const defined = mode === "follow" ? await persistentOf(lab, id) : {};
  if (list === null || defined === null || status === null || table.code !== 0) return null;
  const rows = [...table.stdout.matchAll(/^ *\d+ +(\S+) +(.*?) *$/gm)];
  const domains = Object.fromEntries(rows.map(([, name = "", state = ""]) => [name, state]));
  return {
    id,
    domains,
    disks: await disksOf(lab, id, Object.keys(domains)),
    ...defined,
    vms: list.machines,
    degraded: status.degraded,
    configVersion: status.configuration.version,
  };
}

import { type NodeId, QuorateError, runningDefinition } from "@quorate/contracts";
import type { Inventory, VmsLoop } from "@quorate/core-vm";
import type { Definitions } from "../inventory/definitions.ts";
import type { OfferWatch } from "../offers/offer-watch.ts";
import type { Networks } from "../watchers/networks.ts";
import { masterTerm } from "./confirm-off.ts";

interface PlanDeps {
  readonly vmLoop: Pick<VmsLoop, "master" | "cluster">;
  readonly inventory: Pick<Inventory, "reports" | "recordOf">;
  readonly definitions: Pick<Definitions, "get">;
  readonly networks: Pick<Networks, "lossFor">;
  readonly offers: Pick<OfferWatch, "summary">;
}

/** What the master would do if a host lost a network device. */
export async function planForNetwork(deps: PlanDeps, { node, device }: { node: NodeId; device: string }) {
  const term = masterTerm(deps);
  const instances = deps.inventory.reports.find((report) => report.node === node)?.copies ?? [];
  const lost = [
    {
      device,
      addresses: [],
      ring: 0,
      sides: [deps.vmLoop.cluster.nodes.filter((each) => each !== node), [node]],
      unknown: [],
    },
  ];
  const cutOffAs = new Map<string, Record<string, string[]> | undefined>();
  const unnoticed: string[] = [];
  for (const { vm } of instances) {
    const record = deps.inventory.recordOf(vm);
    const runs = record == null ? undefined : runningDefinition(record);
    const known = runs === undefined ? null : await deps.definitions.get(runs, [node]).catch(() => null);
    const nics = [...(known?.parsed.nics ?? []), ...(record?.started?.addedNics ?? [])];
    const loss = deps.networks.lossFor(nics, node, lost);
    if (!loss.used.includes(device)) continue;
    cutOffAs.set(vm, loss.cutOffAs);
    if (loss.cutOff.length === 0) unnoticed.push(vm);
  }
  const supposed = { node, device, vms: [...cutOffAs.keys()], unnoticed, cutOffAs };
  return { term, ...deps.vmLoop.master.planCutOff(supposed) };
}

/** What the master would do if these hosts failed. */
export async function planFor(deps: PlanDeps, down: readonly NodeId[]) {
  const term = masterTerm(deps);
  const plan = deps.vmLoop.master.planWithout(down);
  const unchecked = new Map(
    deps.offers.summary().unchecked.flatMap(({ nodes, vms }) => vms.map((vm) => [vm, nodes])),
  );
  const elsewhere = await Promise.all(
    plan.placed.map(async ({ vm, from, to }) => {
      const record = deps.inventory.recordOf(vm);
      const askFirst = from === null ? [] : [from];
      const known =
        record === null ? null : await deps.definitions.get(record.definition, askFirst).catch(() => null);
      const doubt =
        unchecked.get(vm)?.includes(to) === true
          ? [`node ${to} has not confirmed that it has all that the VM needs`]
          : [];
      return { vm, notes: [...(known?.parsed.elsewhere ?? []), ...doubt] };
    }),
  );
  return { term, ...plan, elsewhere: elsewhere.filter(({ notes }) => notes.length > 0) };
}

/** What the master would do if this host were drained and rebooted. */
export function planForDrain(deps: PlanDeps, node: NodeId, undrained: NodeId | undefined) {
  const term = masterTerm(deps);
  const plan = deps.vmLoop.master.planDrain(node, undrained);
  if (plan !== null) return { term, ...plan };
  throw new QuorateError("MACHINE_BUSY", `Node ${node} has not reported its VMs.`, "See: quorate status");
}

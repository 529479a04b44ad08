import {
  type FeatureInUse,
  type Issuer,
  type NodeId,
  QuorateError,
  quotedForShell,
} from "@quorate/contracts";
import { refusalsToUnprotect } from "@quorate/core-vm";
import { type Bus, type BusSubscription, monotonicUs } from "@quorate/runtime";
import { confirmOff, masterTerm } from "./confirm-off.ts";
import { Definer } from "./define.ts";
import { describe } from "./describe.ts";
import { describeDevices } from "./describe-devices.ts";
import { discover } from "./discover.ts";
import { exportVm } from "./export.ts";
import { recordsInUse } from "./records-in-use.ts";
import { namesWithSpacesInUse } from "../compat/blank-names.ts";
import { vmRulesInUse } from "../compat/vm-rules.ts";
import { webServersInUse } from "../compat/web-servers.ts";
import { gatedPortsInUse } from "../gates/port-marks.ts";
import { replicatedVms } from "../replication/describe-replications.ts";
import { reservedLunsInUse } from "../storage/reserved-luns.ts";
import { storageKindsInUse } from "../storage/vm-storage.ts";
import { firmwareInUse, serveFirmware } from "../firmware/commands.ts";
import type { VmComponents } from "../components.ts";
import { serveFenceTest } from "../storage/serve-fence-test.ts";
import { serveOffers } from "../offers/serve-offers.ts";
import { removeDefinition } from "../outside/remove-definition.ts";
import { serveReplication } from "../replication/serve-replication.ts";
import { serveVerification } from "../verification/serve-verification.ts";
import { storageCatalog } from "../storage/describe-storages.ts";
import { answerPlanMoves } from "./plan-moves.ts";
import { renameVm } from "./rename.ts";
import { acceptCommand } from "./desired-state.ts";
import { cancelMigration } from "./cancel-migration.ts";

/** Serves the VM requests of operators and of other nodes. */
export function serveVms(bus: Bus, components: VmComponents): BusSubscription[] {
  const service = "failover-actuator";
  const definer = new Definer(components);
  const described = {
    ...components,
    replicatedVms: () => replicatedVms(components),
    featuresInUse: () => featuresInUse(components),
  };
  return [
    bus.serve(service, "machines", ({ filter }) => describe(described, filter)),
    bus.serve(service, "machine-storages", ({ withCatalog }) => ({
      probes: components.storages.probes,
      ...(withCatalog ? { catalog: storageCatalog(components) } : {}),
    })),
    bus.serve(service, "machine-devices", async ({ vm }) => ({
      devices: await describeDevices(components, vm),
    })),
    ...serveOffers(bus, components),
    ...serveFenceTest(bus, components),
    ...serveReplication(bus, components),
    ...serveVerification(bus, components),
    ...serveFirmware(bus, components.firmware),
    bus.serve(service, "machine-discover", () => discover(components)),
    bus.serve(service, "machine-define", async (request) => {
      const answer = await definer.define(request);
      const kept = request.undefine === true ? await removeDefinition(components.hypervisor, answer.vm) : [];
      return kept.length === 0 ? answer : { ...answer, warnings: [...(answer.warnings ?? []), ...kept] };
    }),
    bus.serve(service, "machine-define-check", (request) => definer.check(request)),
    bus.serve(service, "machine-wish", ({ vm, ...command }) => acceptCommand(components, vm, command)),
    bus.serve(service, "machine-protection", (request) => protect(components, request)),
    bus.serve(service, "machine-move", (request) => move(components, request)),
    bus.serve(service, "machine-rename", (request) => renameVm(components, request)),
    bus.serve(service, "machine-export", ({ vm, withFirmware }) => exportVm(components, vm, withFirmware)),
    bus.serve(service, "machine-cancel-move", (request) => cancelMigration(components, request)),
    bus.serve(service, "machine-definition", async ({ digest }) => {
      const { xml } = await components.definitions.get(digest, []);
      return { xml };
    }),
    bus.serve(service, "machine-confirm-off", (request) => confirmOff(bus, components, request)),
    bus.serve(service, "machine-plan", ({ down }) => planFor(components, down)),
    bus.serve(service, "machine-plan-arrival", (arrival) => {
      masterTerm(components);
      return components.vmLoop.master.planArrival(arrival);
    }),
    bus.serve(service, "machine-plan-moves", ({ goal }) => answerPlanMoves(components, goal)),
    bus.serve(service, "machine-plan-network", (loss) => planForNetwork(components, loss)),
  ];
}

/** What an earlier version could not handle, and therefore prevents a downgrade. */
function featuresInUse(components: VmComponents): FeatureInUse[] {
  const { inventory, definitions } = components;
  return [
    ...namesWithSpacesInUse(inventory),
    ...recordsInUse(components.vmLoop.cluster, inventory),
    ...gatedPortsInUse(components),
    ...webServersInUse(components),
    ...reservedLunsInUse(definitions.storageConfig),
    ...storageKindsInUse(inventory, definitions),
    ...vmRulesInUse(components.config().machines),
    ...firmwareInUse(components.firmware, inventory),
  ];
}

function protect(
  components: VmComponents,
  request: { vms: string[]; protected: boolean; by?: Issuer | undefined },
) {
  const refused = request.protected
    ? []
    : [...refusalsToUnprotect(components.vmLoop.host, request.vms, monotonicUs())];
  components.vmLoop.toHost({ kind: "protection", ...request, by: request.by ?? null });
  return { refused: refused.map(([vm, why]) => ({ vm, why })) };
}

function move(
  components: VmComponents,
  request: { vm: string; to: NodeId; bandwidthMibPerS?: number | undefined; by?: Issuer | undefined },
) {
  const { vm, to } = request;
  const term = masterTerm(components);
  const state = components.vmLoop.master.stateOf(vm);
  if (state === undefined) {
    throw new QuorateError("MACHINE_UNKNOWN", `Quorate manages no VM ${vm}.`, "See: quorate vm list");
  }
  if (state.name !== "migrating" && state.owner === to) {
    throw new QuorateError("MACHINE_BUSY", `${vm} is on node ${to} already.`, "There is nothing to do.");
  }
  if (state.name === "migrating") {
    const message = `${vm} is being moved to node ${state.migration.to}.`;
    throw new QuorateError(
      "MACHINE_BUSY",
      message,
      `Wait until that is finished, or cancel it: quorate vm cancel ${quotedForShell(vm)}`,
    );
  }
  if (!components.inventory.reports.some(({ node }) => node === to)) {
    throw new QuorateError("NODE_UNKNOWN", `Node ${to} has not reported its VMs yet.`, "See: quorate nodes");
  }
  components.vmLoop.toMaster({ kind: "move", ...request });
  return { term };
}

async function planForNetwork(components: VmComponents, { node, device }: { node: NodeId; device: string }) {
  const term = masterTerm(components);
  const copies = components.inventory.reports.find((report) => report.node === node)?.copies ?? [];
  const lost = [
    {
      device,
      addresses: [],
      ring: 0,
      sides: [components.vmLoop.cluster.nodes.filter((each) => each !== node), [node]],
      unknown: [],
    },
  ];
  const cutOffAs = new Map<string, Record<string, string[]> | undefined>();
  const unnoticed: string[] = [];
  for (const { vm } of copies) {
    const record = components.inventory.recordOf(vm);
    const runs = record?.started?.definition ?? record?.definition;
    const known =
      runs === undefined ? null : await components.definitions.get(runs, [node]).catch(() => null);
    const loss = components.networks.lossFor(known?.parsed.nics ?? [], node, lost);
    if (!loss.used.includes(device)) continue;
    cutOffAs.set(vm, loss.cutOffAs);
    if (loss.cutOff.length === 0) unnoticed.push(vm);
  }
  const supposed = { node, device, vms: [...cutOffAs.keys()], unnoticed, cutOffAs };
  return { term, ...components.vmLoop.master.planCutOff(supposed) };
}

async function planFor(components: VmComponents, down: readonly NodeId[]) {
  const term = masterTerm(components);
  const plan = components.vmLoop.master.planWithout(down);
  const unchecked = new Map(
    components.offers.summary().unchecked.flatMap(({ nodes, vms }) => vms.map((vm) => [vm, nodes])),
  );
  const elsewhere = await Promise.all(
    plan.placed.map(async ({ vm, from, to }) => {
      const record = components.inventory.recordOf(vm);
      const askFirst = from === null ? [] : [from];
      const known =
        record === null
          ? null
          : await components.definitions.get(record.definition, askFirst).catch(() => null);
      const doubt =
        unchecked.get(vm)?.includes(to) === true
          ? [`node ${to} has not confirmed that it has all that the VM needs`]
          : [];
      return { vm, notes: [...(known?.parsed.elsewhere ?? []), ...doubt] };
    }),
  );
  return { term, ...plan, elsewhere: elsewhere.filter(({ notes }) => notes.length > 0) };
}

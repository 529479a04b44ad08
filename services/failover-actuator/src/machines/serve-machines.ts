import { type Issuer, type NodeId, QuorateError, quotedForShell } from "@quorate/contracts";
import { planArrival, planCutOff, planWithout, refusalsToUnprotect } from "@quorate/core-failover";
import { type Bus, type BusSubscription, monotonicUs } from "@quorate/runtime";
import { confirmOff, masterTerm } from "./confirm-off.ts";
import { Definer } from "./define.ts";
import { describe } from "./describe.ts";
import { discover } from "./discover.ts";
import { exportVm } from "./export-vm.ts";
import { serveFirmware } from "./firmware/commands.ts";
import type { VmParts } from "./machine-parts.ts";
import { serveOffers } from "./serve-offers.ts";
import { renameVm } from "./rename.ts";
import { wish } from "./wish.ts";
import { cancelMove } from "./cancel-move.ts";

/** Serves the VM requests of operators and of other nodes. */
export function serveVms(bus: Bus, room: VmParts): BusSubscription[] {
  const service = "failover-actuator";
  const definer = new Definer(room);
  return [
    bus.serve(service, "machines", () => describe(room)),
    ...serveOffers(bus, room),
    ...serveFirmware(bus, room.firmware),
    bus.serve(service, "machine-discover", () => discover(room)),
    bus.serve(service, "machine-define", (asked) => definer.define(asked)),
    bus.serve(service, "machine-wish", ({ vm, ...wishes }) => wish(room, vm, wishes)),
    bus.serve(service, "machine-protection", (asked) => protect(room, asked)),
    bus.serve(service, "machine-move", (asked) => move(room, asked)),
    bus.serve(service, "machine-rename", (asked) => renameVm(room, asked)),
    bus.serve(service, "machine-export", ({ vm, withFirmware }) => exportVm(room, vm, withFirmware)),
    bus.serve(service, "machine-cancel-move", (asked) => cancelMove(room, asked)),
    bus.serve(service, "machine-definition", async ({ digest }) => {
      const { xml } = await room.definitions.get(digest, []);
      return { xml };
    }),
    bus.serve(service, "machine-confirm-off", (asked) => confirmOff(bus, room, asked)),
    bus.serve(service, "machine-plan", ({ down }) => planFor(room, down)),
    bus.serve(service, "machine-plan-arrival", (arrival) => {
      masterTerm(room);
      return planArrival(room.machines.relocator, arrival, monotonicUs());
    }),
    bus.serve(service, "machine-plan-network", (loss) => planForNetwork(room, loss)),
  ];
}

function protect(room: VmParts, asked: { vms: string[]; protected: boolean; by?: Issuer | undefined }) {
  const refused = asked.protected
    ? []
    : [...refusalsToUnprotect(room.machines.host, asked.vms, monotonicUs())];
  room.machines.toHost({ kind: "protection", ...asked, by: asked.by ?? null });
  return { refused: refused.map(([vm, why]) => ({ vm, why })) };
}

function move(
  room: VmParts,
  asked: { vm: string; to: NodeId; bandwidthMibPerS?: number | undefined; by?: Issuer | undefined },
) {
  const { vm, to } = asked;
  const term = masterTerm(room);
  const entry = room.machines.relocator.masterState?.table[vm];
  if (entry === undefined) {
    throw new QuorateError("MACHINE_UNKNOWN", `Quorate manages no VM ${vm}.`, "See: quorate vm list");
  }
  if (entry.owner === to && entry.moving === null) {
    throw new QuorateError("MACHINE_BUSY", `${vm} is on node ${to} already.`, "There is nothing to do.");
  }
  if (entry.moving !== null) {
    const message = `${vm} is being moved to node ${entry.moving.to}.`;
    throw new QuorateError(
      "MACHINE_BUSY",
      message,
      `Wait until that is finished, or cancel it: quorate vm cancel ${quotedForShell(vm)}`,
    );
  }
  if (!room.inventory.reports.some(({ node }) => node === to)) {
    throw new QuorateError("NODE_UNKNOWN", `Node ${to} has not reported its VMs yet.`, "See: quorate nodes");
  }
  room.machines.toMaster({ kind: "move", ...asked });
  return { term };
}

async function planForNetwork(room: VmParts, { node, device }: { node: NodeId; device: string }) {
  const term = masterTerm(room);
  const copies = room.inventory.reports.find((report) => report.node === node)?.copies ?? [];
  const lost = [
    {
      device,
      addresses: [],
      ring: 0,
      sides: [room.machines.relocator.config.nodes.filter((each) => each !== node), [node]],
      unknown: [],
    },
  ];
  const cutOffAs = new Map<string, Record<string, string[]> | undefined>();
  const unnoticed: string[] = [];
  for (const { vm } of copies) {
    const record = room.inventory.recordOf(vm);
    const runs = record?.started?.definition ?? record?.definition;
    const known = runs === undefined ? null : await room.definitions.get(runs, [node]).catch(() => null);
    const loss = room.networks.lossFor(known?.meaning.nics ?? [], node, lost);
    if (!loss.used.includes(device)) continue;
    cutOffAs.set(vm, loss.cutOffAs);
    if (loss.cutOff.length === 0) unnoticed.push(vm);
  }
  const supposed = { node, device, vms: [...cutOffAs.keys()], unnoticed, cutOffAs };
  return { term, ...planCutOff(room.machines.relocator, supposed, monotonicUs()) };
}

async function planFor(room: VmParts, down: readonly NodeId[]) {
  const term = masterTerm(room);
  const plan = planWithout(room.machines.relocator, down, monotonicUs());
  const unchecked = new Map(
    room.offers.summary().unchecked.flatMap(({ nodes, vms }) => vms.map((vm) => [vm, nodes])),
  );
  const elsewhere = await Promise.all(
    plan.placed.map(async ({ vm, from, to }) => {
      const record = room.inventory.recordOf(vm);
      const askFirst = from === null ? [] : [from];
      const known =
        record === null ? null : await room.definitions.get(record.definition, askFirst).catch(() => null);
      const doubt =
        unchecked.get(vm)?.includes(to) === true
          ? [`node ${to} has not confirmed that it has all that the VM needs`]
          : [];
      return { vm, notes: [...(known?.meaning.elsewhere ?? []), ...doubt] };
    }),
  );
  return { term, ...plan, elsewhere: elsewhere.filter(({ notes }) => notes.length > 0) };
}

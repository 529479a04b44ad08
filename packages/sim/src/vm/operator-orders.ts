/** The operator's moves and restarts. The product's functions decide them, and this gathers their facts on the master. */
import { type NodeId, nullIfExpected, type PlacementName } from "@quorate/contracts";
import {
  type ClusterStatus,
  movingTo,
  NO_STATUS,
  planMove,
  planRestart,
  restartInput,
  type VmsLoop,
  type VmStatus,
} from "@quorate/core-vm";
import type { World } from "../world/world.ts";
import { orderMove } from "./move-orders.ts";

/** These only choose sentences, which nobody reads here. */
const UNREAD = {
  stateText: "",
  isAgreed: true,
  isReady: false,
  hasRestartHold: false,
  hasTroubles: false,
  diskConflict: undefined,
  diskHosts: [],
  after: [],
  afterTimeout: "",
  shutdownLimitNotes: [],
  keptCopiesNotes: [],
} satisfies Partial<VmStatus>;

export function moveVm(world: World, vm: string, to: NodeId, withDisks: boolean | "nfs" = false): void {
  onMaster(world, `move ${vm}`, (loop) => {
    const { node, record } = loop.inventory.find(vm) ?? {};
    const stoppedOn = record?.wanted === "stopped" && record.storage === "local" ? node : undefined;
    const facts = { obstacles: [], groupWarnings: [], stoppedOn };
    if (
      !planMove(statusOf(loop, vm), facts, { vm, to, withDisks: withDisks === false ? undefined : {} })
        .needsOrder
    )
      return;
    orderMove(world, loop, vm, to, withDisks);
  });
}

/** Like a waiting command line, it repeats an accepted command for the same instance, after each of these times. */
export function restartVm(
  world: World,
  vm: string,
  repeatsAfterUs: readonly number[],
  placement?: PlacementName,
): void {
  onMaster(world, `restart ${vm}`, (loop) => {
    const { order } = planRestart(statusOf(loop, vm), loop.master, { vm, placement });
    const input = restartInput(loop.master, order);
    if (input !== null) {
      world.countFault("vm-restart-ordered");
      loop.toMaster(input);
    }
    for (const afterUs of repeatsAfterUs)
      if (world.nowUs + afterUs < world.faultsEndUs)
        world.after(afterUs, () => restartVm(world, vm, [], order.placement));
  });
}

/** Every host gets the command, because a deposed master may still take itself for the master. */
function onMaster(world: World, command: string, carryOut: (loop: VmsLoop) => void): void {
  for (const { id, actuator } of world.hosts.values())
    actuator.deliverToVms(({ loop }) => {
      if (loop.master.term === null) return;
      try {
        carryOut(loop);
      } catch (error) {
        nullIfExpected(error);
        world.log(() => `node ${id} operator ${command}: refused`);
      }
    });
}

function statusOf({ master, inventory }: VmsLoop, vm: string): ClusterStatus {
  const [record, placed] = [inventory.find(vm)?.record, master.stateOf(vm)];
  if (record === undefined || record.wanted === "undefined") return NO_STATUS;
  const node = placed?.owner ?? null;
  const report = inventory.reports.find((each) => each.node === node);
  const instance = report?.copies.find((each) => each.vm === vm);
  const status: VmStatus = {
    ...UNREAD,
    vm,
    node,
    state: instance?.state ?? "stopped",
    wanted: record.wanted,
    placement: instance?.placement ?? null,
    isActive: instance !== undefined && instance.state !== "ended",
    isStopping: instance?.stopping !== undefined,
    isRestarting: placed?.name === "restarting",
    isUnplaced: placed?.owner === null,
    isOnOlderHost: false,
    movingTo: placed === undefined ? null : movingTo(placed),
    blocked: master.blocked[vm]?.message ?? null,
  };
  return { vms: new Map([[vm, status]]), hasMaster: true, hasOlderMaster: false };
}

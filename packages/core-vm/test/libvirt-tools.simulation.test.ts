import { newestRecordOf, type VmRecord } from "@quorate/contracts";
import { seededRandom, seriesLength } from "@quorate/testing";
import { expect, it } from "vitest";
import { recordOf } from "./support/model.ts";
import { blockedReasons, fault, hasConverged } from "./support/schedule.ts";
import { VmWorld } from "./support/world.ts";

const SEEDS = seriesLength({ short: 12, long: 100 });
const NODES = [1, 2, 3];

/** This model has no cluster records, so a command goes to the host with the newest record. */
function command(world: VmWorld, settings: Pick<VmRecord, "wanted" | "hold">): void {
  const stored = world.hosts.flatMap(({ node, vms }) => {
    const record = vms.vms["a"]?.record;
    return record == null ? [] : { node, record };
  });
  world.define(newestRecordOf(stored)?.node ?? 1, { ...recordOf("a"), ...settings });
}

/** A libvirt tool ends the instance and starts it again, before any inspection. */
function revert(world: VmWorld, node: number, vm: string): void {
  const { copies, vms } = world.host(node);
  if (!copies.delete(vm)) return;
  world.tell(node, { kind: "config", config: { ...vms.config, followsTools: true } });
  world.tell(node, { kind: "tool-start", vm });
  world.tell(node, { kind: "changed" });
}

function runWithTools(seed: number): VmWorld {
  const world = new VmWorld(seed);
  const random = seededRandom(seed);
  const pick = () => 1 + Math.floor(random() * 3);
  world.run(1_000_000);
  ["a", "b", "c"].forEach((vm, index) => world.define(1 + index, recordOf(vm)));
  world.run(3_000_000);
  for (let step = 0; step < 30 && world.violations.length === 0; step += 1) {
    const kind = random();
    if (kind < 0.2) command(world, { wanted: "stopped", hold: { id: `hold ${step}`, node: pick() } });
    else if (kind < 0.35) command(world, { wanted: "running", hold: undefined });
    else if (kind < 0.55) for (const node of NODES) revert(world, node, "b");
    else fault(world, random, pick);
    world.run(random() * (random() < 0.4 ? 300_000 : 3_000_000));
  }
  world.cut([]);
  for (const node of NODES) {
    world.powerOn(node);
    world.setStorage(node, false);
  }
  world.run(15_000_000);
  command(world, { wanted: "running", hold: undefined });
  world.run(5_000_000);
  for (let wait = 0; wait < 100 && !hasConverged(world); wait += 1) world.run(1_000_000);
  return world;
}

it("never gives a disk to two instances, with reverts and holds among the faults", () => {
  const log = [];
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const world = runWithTools(seed);
    expect(world.violations, `seed ${seed}\n${world.log.slice(-40).join("\n")}`).toEqual([]);
    expect(hasConverged(world), `seed ${seed}: ${blockedReasons(world)}`).toBe(true);
    expect(world.hosts.flatMap(({ vms }) => vms.vms["a"]?.record?.started?.hold ?? [])).toEqual([]);
    log.push(...world.log);
  }
  for (const code of ["VM_DISKS_HELD", "VM_RESTARTED_BY_TOOL"])
    expect(log.filter((line) => line.includes(code)).length, code).toBeGreaterThan(SEEDS);
});

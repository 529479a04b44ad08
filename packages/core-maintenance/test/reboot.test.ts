import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { World } from "./world.ts";

const layoutOf = ({ vms }: World) => vms.map(({ node }) => node);
const drainedIn = ({ hosts }: World) =>
  hosts.flatMap(({ node, drainedUntilMs }) => (drainedUntilMs === null ? [] : node));

describe("a rolling reboot of a VM with local disks", () => {
  function withLocalVm() {
    const world = new World(1);
    const vm = { vm: "db", node: 2, isMoving: false, isLocal: true, fitsOn: [1, 2, 3] };
    world.vms.push(vm);
    return { world, vm };
  }

  it("moves it away before its host's reboot, and back", () => {
    const { world, vm } = withLocalVm();
    world.begin();
    expect(world.runs.reboot).toMatchObject({ interrupts: [], withDisks: ["db"] });
    expect([world.finish()?.state, vm.node, world.violations]).toEqual(["done", 2, []]);
  });

  it("copies no disks with --leave-local", () => {
    const { world, vm } = withLocalVm();
    world.begin({ leavesLocal: true });
    expect(world.runs.reboot?.interrupts).toEqual(["db"]);
    world.until(() => world.isIdle || vm.node !== 2);
    expect([world.runs.reboot?.end?.state, vm.node]).toEqual(["done", 2]);
  });

  it("stops rather than shut it down, if no host can take it any more", () => {
    const { world, vm } = withLocalVm();
    world.begin();
    vm.fitsOn = [];
    expect([world.finish(), world.rebooted]).toMatchObject([{ state: "stopped", why: mentioning("db") }, []]);
  });

  it("stops if it cannot return, because the next host could lose the same in its reboot", () => {
    const { world, vm } = withLocalVm();
    world.begin();
    vm.fitsOn = [1, 3];
    expect([world.finish(), world.rebooted]).toMatchObject([
      { state: "stopped", why: mentioning("db") },
      [2],
    ]);
  });

  it("brings it back when a run that has stopped is repeated", () => {
    const { world, vm } = withLocalVm();
    world.begin({ update: true });
    world.faults.add("update");
    expect([world.finish()?.state, vm.node]).toEqual(["stopped", 1]);
    world.faults.clear();
    // No host takes it while its own is still drained.
    Object.assign(vm, { fitsOn: undefined });
    world.begin({ update: true });
    vm.fitsOn = [1, 2];
    expect(world.runs.reboot?.interrupts).toEqual([]);
    expect([world.finish()?.state, vm.node]).toEqual(["done", 2]);
  });
});

describe("a rolling reboot", () => {
  it("reboots each host once, the master last, and brings all VMs back", () => {
    const world = new World(1, 5);
    const layout = layoutOf(world);
    world.begin({ update: true });
    expect(world.finish()?.state).toBe("done");
    expect([world.rebooted, layoutOf(world), drainedIn(world), world.violations]).toEqual([
      [2, 3, 4, 5, 1],
      layout,
      [],
      [],
    ]);
  });

  it.each([false, true])("reboots only the hosts that need it (update: %s)", (update) => {
    const world = new World(1);
    world.host(3).own = { ...world.host(3).own, needsReboot: true };
    world.begin({ update, ifNeeded: true });
    expect([world.finish()?.state, world.rebooted]).toEqual(["done", [3]]);
    expect(world.host(2).own.update !== null).toBe(update);
  });

  it("is refused if the others would have no quorum", () => {
    expect(new World(1, 2).begin()).toEqual(mentioning("node 2", "quorum"));
  });

  it.each([
    ["update", "quorate-update", [], [2]],
    ["migration", "refused", [], []],
    ["witness", "witness", [], []],
    ["return", "no bridge", [2], []],
    ["boot", "30 min", [2], []],
  ] as const)("stops at a failed %s, and completes when repeated", (fault, cause, rebooted, drained) => {
    const world = new World(1);
    world.begin({ update: true });
    world.faults.add(fault);
    expect(world.finish()).toMatchObject({ state: "stopped", why: mentioning(cause) });
    expect([world.rebooted, drainedIn(world)]).toEqual([rebooted, drained]);
    world.faults.clear();
    world.host(2).isUp = true;
    world.begin({ update: true });
    expect([world.finish()?.state, world.rebooted, drainedIn(world)]).toEqual(["done", [2, 3, 1], []]);
    expect(layoutOf(world)).toEqual(layoutOf(new World(1)));
  });

  it.each([false, true])(
    "stops at a guest that does not shut down (asked during the drain: %s)",
    (isAsked) => {
      const world = new World(1);
      world.vms.push({ vm: "db", node: 3, isMoving: false, isLocal: true, ignoresShutdown: true, isAsked });
      world.begin();
      expect(world.finish()).toMatchObject({
        state: "stopped",
        why: mentioning("15 min", "db", "still runs"),
      });
      expect([world.rebooted, drainedIn(world)]).toEqual([[2], []]);
    },
  );

  it("interrupts only the VMs that its plan has shown", () => {
    const world = new World(1);
    world.vms.push({ vm: "shown", node: 2, isMoving: false, isLocal: true });
    world.begin();
    world.vms.push({ vm: "later", node: 3, isMoving: false, isLocal: true });
    expect([world.finish()?.why, world.rebooted]).toEqual([mentioning("later"), [2]]);
  });

  it("goes on past VMs that are in no state to move back, and names them", () => {
    const world = new World(1);
    world.faults.add("guest");
    world.begin({ nodes: [2] });
    expect(world.finish()).toMatchObject({ state: "done", why: mentioning("a2", "b2") });
  });

  it("keeps a host drained if it is cancelled during the update", () => {
    const world = new World(1);
    world.begin({ update: true });
    world.until(() => world.host(2).own.update !== null);
    world.cancel();
    expect([world.finish()?.state, drainedIn(world)]).toEqual(["cancelled", [2]]);
  });

  it.each([false, true])(
    "goes no further while an updated host replaces its processes (ifNeeded: %s)",
    (ifNeeded) => {
      const world = new World(1);
      world.begin({ update: true, ifNeeded });
      world.until(() => world.host(2).own.update !== null);
      world.host(2).own = { ...world.host(2).own, isReplacingProcesses: true };
      expect(world.finish()?.why).toEqual(mentioning("10 min", "replacing"));
      expect([world.rebooted, layoutOf(world).includes(2)]).toEqual([[], false]);
    },
  );

  it.each([
    [4, 10],
    [256, 40],
  ])("waits for the start of a VM of %i GiB for %i minutes", (gib, minutes) => {
    const world = new World(1);
    for (const vm of world.vms) vm.downWithMib = gib * 1024;
    world.begin({ nodes: [2] });
    expect(JSON.stringify(world.finish())).toContain(`after ${minutes} min`);
  });

  it("leaves an administrator's drain alone", () => {
    const world = new World(1);
    const untilMs = 1e12;
    world.host(2).drainedUntilMs = untilMs;
    world.begin({ nodes: [2] });
    expect([world.finish()?.state, world.host(2).drainedUntilMs]).toEqual(["done", untilMs]);
  });
});

it("ends the drain of a failed update when it is repeated, also if that host has become master", () => {
  const world = new World(1);
  world.faults.add("update");
  world.begin({ update: true });
  world.finish();
  world.faults.clear();
  world.elect(2);
  expect(world.host(2).drainedUntilMs).not.toBeNull();
  world.begin({ update: true });
  expect([world.finish()?.state, world.violations]).toEqual(["done", []]);
  expect(world.host(2).drainedUntilMs).toBeNull();
});

it("does not take its drain for ended by a configuration that is not committed", () => {
  const world = new World(1);
  world.begin();
  world.until(() => world.host(2).drainedUntilMs !== null);
  const host = world.host(2);
  const { drainedUntilMs } = host;
  world.cancel();
  // A master that has lost its configuration sees no drain.
  [world.isConfigCommitted, host.drainedUntilMs] = [false, null];
  for (let second = 0; second < 10; second += 1) world.tick();
  [world.isConfigCommitted, host.drainedUntilMs] = [true, drainedUntilMs];
  world.finish();
  expect(host.drainedUntilMs).toBeNull();
});

import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { instance, record, withRunningVm, MasterBench, TOKEN_US } from "./support/master-bench.ts";

describe("a VM that was ungated when it was started", () => {
  it.each([
    ["in the same term", true],
    ["before the next term", false],
  ])("waits for a proof although its host was taken off the node list %s", (_when, same) => {
    const master = same ? withRunningVm({ gated: false }) : new MasterBench({ nodes: [1, 3] });
    if (same) {
      master.fence(2);
      master.advance([1, 3], 2 * TOKEN_US);
      expect(master.blockedFor()).toBe("VM_NEEDS_HUMAN");
      master.fences = [];
      master.input({ kind: "config", config: { ...master.state.config, nodes: [1, 3] } });
    } else {
      master.members = [1, 3];
      master.replica([{ node: 2, record: record({ gated: false }) }]);
    }
    master.advance([1, 3], 4 * TOKEN_US);
    expect(master.codes).not.toContain("VM_PLACED");
    expect(master.blockedFor()).toBe("VM_NEEDS_HUMAN");
    expect(master.state.blocked["a"]?.message).toContain("quorate node confirm-off 2");
    master.input({ kind: "confirm-off", node: 2 });
    expect(master.codes).toContain("VM_PLACED");
  });
});

describe("a gated VM", () => {
  it("is placed after its host is removed from the node list, having fitted nowhere before", () => {
    const master = withRunningVm();
    for (const node of [1, 3]) master.hosts.set(node, { copies: [], records: [], change: { memoryMib: 10 } });
    master.advance([1, 2, 3]);
    master.fence(2);
    master.advance([1, 3], 2 * TOKEN_US);
    expect(master.blockedFor()).toBe("VM_NO_ROOM");
    master.fences = [];
    master.input({ kind: "config", config: { ...master.state.config, nodes: [1, 3] } });
    for (const node of [1, 3]) master.hosts.set(node, { copies: [], records: [], change: {} });
    master.advance([1, 3], 2 * TOKEN_US);
    expect(master.codes).toContain("VM_PLACED");
  });
});

describe("a power device", () => {
  it("that answers while the master's lease has lapsed for a moment is asked again", () => {
    const master = withRunningVm({ gated: false }, { devices: [2] });
    master.fence(2);
    master.advance([1, 3], 2 * TOKEN_US);
    const [first] = master.asked;
    master.nowUs += 995_000;
    master.input({ kind: "power-off", node: 2, attempt: first?.attempt ?? 0, failure: null });
    expect(master.codes).not.toContain("HOST_OFF_PROVED");
    master.advance([1, 3], 2 * TOKEN_US);
    expect(master.asked.length).toBe(2);
  });

  it.each([
    ["taken out", [] as number[]],
    ["corrected", [2]],
  ])("that was %s during an attempt proves nothing by its answer", (_what, devices) => {
    const master = withRunningVm({ gated: false }, { devices: [2], devicesKey: "the wrong plug" });
    master.fence(2);
    master.advance([1, 3], 2 * TOKEN_US);
    const [first] = master.asked;
    master.input({ kind: "config", config: { ...master.state.config, devices, devicesKey: "another" } });
    master.input({ kind: "power-off", node: 2, attempt: first?.attempt ?? 0, failure: null });
    master.advance([1, 3], TOKEN_US / 2);
    expect(master.codes).not.toContain("HOST_OFF_PROVED");
  });
});

describe("a live migration", () => {
  function arriving() {
    const master = withRunningVm();
    master.input({ kind: "move", vm: "a", to: 3 });
    const order = master.orderTo(3);
    if (order?.kind !== "incoming") throw new Error("no incoming");
    const { placement } = order;
    master.hosts.set(3, { copies: [instance({ state: "incoming", placement })], records: [], change: {} });
    master.advance([1, 2, 3]);
    expect(master.orderTo(2)?.kind).toBe("migrate");
    return { desk: master, placement };
  }

  it("completes even if its source reports before its target", () => {
    const { desk: master, placement } = arriving();
    master.hosts.set(2, { copies: [], records: [record({ released: { to: placement } })], change: {} });
    master.advance([1, 2], TOKEN_US);
    expect(master.orderTo(3)?.kind).toBe("incoming");
    master.hosts.set(3, {
      ...{ copies: [instance({ state: "incoming-complete", placement })] },
      ...{ records: [], change: {} },
    });
    master.advance([1, 2, 3]);
    expect(master.codes).toContain("VM_MOVED");
    expect(master.orderTo(3)?.kind).toBe("run");
  });

  it("ends in a restart if the target has nothing two tokens after the source's release", () => {
    const { desk: master, placement } = arriving();
    master.hosts.set(2, { copies: [], records: [record({ released: { to: placement } })], change: {} });
    master.hosts.set(3, { copies: [], records: [], change: {} });
    master.advance([1, 2, 3], 5 * TOKEN_US);
    expect(master.codes).toContain("VM_MOVE_FAILED");
    expect(master.codes).toContain("VM_PLACED");
  });

  it("is not aborted by the failure of an earlier one", () => {
    const master = withRunningVm();
    const earlier = { term: 2, number: 1 };
    const failures = [
      {
        vm: "a",
        placement: record().placement,
        move: earlier,
        code: "MIGRATION_REFUSED" as const,
        message: "No.",
      },
    ];
    master.hosts.set(2, { ...(master.hosts.get(2) ?? { copies: [], records: [] }), change: { failures } });
    master.advance([1, 2, 3]);
    master.input({ kind: "move", vm: "a", to: 3 });
    master.advance([1, 2, 3], 300_000);
    expect(master.codes).toContain("VM_MOVING");
    expect(master.codes).not.toContain("VM_MOVE_FAILED");
    const order = master.orderTo(3);
    if (order?.kind !== "incoming") throw new Error("no incoming");
    const own = failures.map((each) => ({ ...each, move: order.placement }));
    master.hosts.set(2, {
      ...(master.hosts.get(2) ?? { copies: [], records: [] }),
      change: { failures: own },
    });
    master.advance([1, 2, 3], 300_000);
    expect(master.codes).toContain("VM_MOVE_FAILED");
  });

  it.each([
    ["a host without capacity", { memoryMib: 10 }, "memory"],
    ["a host that does not reach its storage", { storageGone: ["san"] }, "storage"],
  ])("to %s is refused with the reason, and does not begin long after it was asked", (_what, change, why) => {
    const master = withRunningVm();
    master.hosts.set(3, { copies: [], records: [], change });
    master.advance([1, 2, 3]);
    master.input({ kind: "move", vm: "a", to: 3 });
    master.advance([1, 2, 3], 3 * TOKEN_US);
    expect(master.recorded.filter(({ code }) => code === "VM_MOVE_FAILED")).toMatchObject([
      { message: mentioning(why), facts: { vm: "a", to: 3 } },
    ]);
    master.hosts.set(3, { copies: [], records: [], change: {} });
    master.advance([1, 2, 3], 60 * TOKEN_US);
    expect(master.codes).not.toContain("VM_MOVING");
  });

  it("is aborted when the VM is to be stopped, and the guest is shut down on the source", () => {
    const { desk: master } = arriving();
    const copies = [instance({ state: "migrating" })];
    master.hosts.set(2, { copies, records: [record({ wanted: "stopped", revision: 2 })], change: {} });
    master.advance([1, 2, 3], 300_000);
    expect([master.orderTo(2)?.kind, master.orderTo(3)?.kind]).toEqual(["stop", "incoming"]);
    master.hosts.get(2)!.copies = [instance()];
    master.advance([1, 2, 3], 300_000);
    expect(master.codes).toContain("VM_MOVE_FAILED");
    expect([master.orderTo(2)?.kind, master.orderTo(3)?.kind]).toEqual(["stop", "destroy"]);
  });

  it("that completes although the VM is to be stopped wakes the guest on the target, and then shuts it down", () => {
    const { desk: master } = arriving();
    const order = master.orderTo(3);
    const target = order?.kind === "incoming" ? order.placement : undefined;
    const stopped = record({ wanted: "stopped", revision: 2 });
    const orderAfter = (node: number, copies: ReturnType<typeof instance>[], records: (typeof stopped)[]) => {
      master.hosts.set(node, { copies, records, change: {} });
      master.advance([1, 2, 3], 300_000);
      return master.orderTo(3)?.kind;
    };
    orderAfter(3, [instance({ state: "incoming-complete", placement: target ?? null })], []);
    expect(orderAfter(2, [instance({ state: "moved-out" })], [stopped])).toBe("incoming");
    expect(orderAfter(2, [], [{ ...stopped, released: { to: target ?? null } }])).toBe("run");
    expect(orderAfter(3, [instance({ placement: target ?? null })], [])).toBe("stop");
  });

  it("whose source dies keeps the VM down no longer than any other host failure", () => {
    const { desk: master } = arriving();
    master.fence(2);
    master.hosts.set(3, { copies: [], records: [], change: {} });
    const fromUs = master.nowUs;
    while (!master.codes.includes("VM_PLACED") && master.nowUs < fromUs + 20 * TOKEN_US)
      master.advance([1, 3], 100_000);
    expect(master.nowUs - fromUs).toBeLessThan(2 * TOKEN_US);
  });
});

describe("a forgotten VM", () => {
  it("is left alone when a domain of that name is started outside Quorate", () => {
    const master = withRunningVm();
    const forgotten = record({ wanted: "undefined", revision: 2, released: { to: null } });
    master.hosts.set(2, { copies: [], records: [forgotten], change: {} });
    master.advance([1, 2, 3]);
    master.hosts.set(2, {
      ...{ copies: [instance({ placement: null, confirmed: false })] },
      ...{ records: [forgotten], change: {} },
    });
    master.advance([1, 2, 3]);
    expect(master.orderTo(2)).toBeUndefined();
  });
});

import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { isOffWanted, OPEN_POLICY, type PlanPolicy, whyNotOff } from "../src/index.ts";
import { MasterBench, record, SETTLE_US, withRunningVm, TOKEN_US } from "./support/master-bench.ts";

/**
 * Returns a cluster in which node 2, which ran an ungated VM, is fenced by its lease only and has been silent for over
 * a token.
 */
function fenced(change: Parameters<typeof record>[0] = {}): MasterBench {
  const master = withRunningVm({ gated: false, ...change });
  master.fence(2);
  master.advance([1, 3], 2 * TOKEN_US);
  return master;
}

const BY = { user: "anna", host: "alpha", command: "quorate node confirm-off 2" };
const confirm = (master: MasterBench) => master.input({ kind: "confirm-off", node: 2, by: BY });
const hear = (master: MasterBench) =>
  master.input({ kind: "heard", hosts: [{ node: 2, atUs: master.nowUs }] });

describe("an operator's confirmation that a host is off", () => {
  it("lets an ungated VM start elsewhere, once the host's earlier writes have settled", () => {
    const master = fenced();
    expect(master.blockedFor()).toBe("VM_NEEDS_HUMAN");
    expect(master.state.blocked["a"]?.message).toContain("quorate node confirm-off 2");
    confirm(master);
    const confirmation = master.recorded.find(({ code }) => code === "HOST_OFF_CONFIRMED");
    expect(confirmation?.facts).toMatchObject({ node: 2, by: "anna", byHost: "alpha", command: BY.command });
    const [to] = master.runsAt().filter((node) => node !== 2);
    const order = master.orderTo(to ?? 0);
    expect(order?.kind === "run" && order.waitUs).toBeGreaterThanOrEqual(SETTLE_US);
    expect(master.blockedFor()).toBeUndefined();
  });

  it("does the same under a master that never knew the VM's owner", () => {
    const master = new MasterBench();
    master.replica([{ node: 2, record: record({ gated: false }) }]);
    master.fence(2);
    master.advance([1, 3], 2 * TOKEN_US);
    expect(master.blockedFor()).toBe("VM_NEEDS_HUMAN");
    confirm(master);
    expect(master.codes).toContain("VM_PLACED");
  });

  it.each(["local", "shared"] as const)(
    "lets an ungated VM on %s storage start while a host that this master never heard is missing",
    (storage) => {
      const master = new MasterBench();
      master.hosts.get(3)?.records.push(record({ gated: false, storage, released: { to: null } }));
      master.replica();
      master.fence(2);
      master.advance([1, 3], 2 * TOKEN_US);
      expect([master.blockedFor(), master.runsAt()]).toEqual(["VM_NEEDS_HUMAN", []]);
      confirm(master);
      master.advance([1, 3]);
      expect(master.runsAt()).toHaveLength(1);
    },
  );

  it("does not help a VM with a local disk, which waits for its host", () => {
    const master = fenced({ storage: "local" });
    confirm(master);
    master.advance([1, 3]);
    expect(master.codes).toContain("HOST_OFF_CONFIRMED");
    expect(master.blockedFor()).toBe("VM_LOCAL_STORAGE");
    const heir = new MasterBench();
    heir.replica([{ node: 2, record: record({ gated: false, storage: "local" }) }]);
    heir.fence(2);
    heir.advance([1, 3]);
    expect(heir.blockedFor()).toBe("VM_LOCAL_STORAGE");
  });

  it("is refused, with a reason, for a host that is a member, heard, not fenced, the master, or unknown", () => {
    const master = withRunningVm({ gated: false });
    const why = (node = 2) => whyNotOff(master.state, node, master.nowUs);
    expect(why()).toMatch(mentioning("node 2", "member"));
    expect(why(1)).toMatch(mentioning("node 1", "master"));
    expect(why(9)).toMatch(mentioning("node 9", "dropped out"));
    master.fence(2, "pending");
    master.sendQuorumStatus();
    expect(why()).toMatch(mentioning("node 2", "fenced"));
    master.fence(2);
    master.sendQuorumStatus();
    expect(why()).toMatch(mentioning("node 2", "heard", "ms"));
    confirm(master);
    master.advance([1, 3], 2 * TOKEN_US);
    expect(why()).toBeNull();
    hear(master);
    expect(why()).toMatch(mentioning("node 2", "heard"));
    master.nowUs += 2 * TOKEN_US;
    expect(why()).toMatch(mentioning("not", "master"));
    expect(master.codes).not.toContain("HOST_OFF_CONFIRMED");
    expect(master.codes).not.toContain("VM_PLACED");
  });

  /**
   * Places the VM on node 3 after a confirmation, applies `change`, and ends the VM, so that another placement needs
   * the proof again.
   */
  function againAfter(change: (master: MasterBench) => void): MasterBench {
    const master = fenced();
    master.input({
      kind: "config",
      config: { ...master.state.config, policy: { ...master.state.config.policy, blocked: [1] } },
    });
    confirm(master);
    master.advance([1, 3]);
    const order = master.orderTo(3);
    if (order?.kind !== "run") throw new Error("not placed");
    const released = record({ gated: false, placement: order.placement, released: { to: null } });
    master.codes = [];
    change(master);
    master.hosts.set(3, { copies: [], records: [released], change: {} });
    master.advance([1, 3], 15 * TOKEN_US);
    return master;
  }

  it("holds across views, for as long as the host stays out and is not heard", () => {
    const master = againAfter(() => {});
    expect(master.codes).toContain("VM_PLACED");
    expect(master.codes).not.toContain("HOST_OFF_VOID");
  });

  it.each<[string, (master: MasterBench) => void]>([
    ["was heard", hear],
    ["reported", (master) => master.answer(2)],
    [
      "was a member again",
      (master) => {
        master.back(2);
        master.sendQuorumStatus();
        master.fence(2);
      },
    ],
    [
      "came back and was removed again between two quorum statuses",
      (master) => {
        master.nowUs += 100_000;
        master.fence(2);
      },
    ],
  ])("is void when the host %s", (_, change) => {
    const master = againAfter(change);
    expect(master.codes).toContain("HOST_OFF_VOID");
    expect(master.codes).not.toContain("VM_PLACED");
    expect(master.blockedFor()).toBe("VM_NEEDS_HUMAN");
  });

  it("is void under the next mastership", () => {
    const master = againAfter((each) => {
      each.term = 3;
    });
    expect(master.codes).toContain("VM_REIGN");
    expect(master.codes).not.toContain("VM_PLACED");
    expect(master.blockedFor()).toBe("VM_NEEDS_HUMAN");
  });
});

/** Like `fenced`, but a power device can switch node 2 off. */
function withDevice(
  change: Parameters<typeof record>[0] = {},
  policy: PlanPolicy = OPEN_POLICY,
): MasterBench {
  const master = withRunningVm({ gated: false, ...change }, { devices: [2], policy });
  master.fence(2);
  master.advance([1, 3], 2 * TOKEN_US);
  return master;
}

const failing = "status ended with 1: no route.";
function end(master: MasterBench, failure: string | null): void {
  const asked = master.asked.at(-1);
  if (asked !== undefined) master.input({ kind: "power-off", ...asked, failure });
}

describe("a power device", () => {
  it("is asked once to switch off the host that a VM waits for, and its answer lets the VM start", () => {
    const master = withDevice();
    expect(master.asked.map(({ node }) => node)).toEqual([2]);
    expect(master.blockedFor()).toBe("VM_WAITS_FOR_DEVICE");
    master.advance([1, 3], 30 * TOKEN_US);
    expect(master.asked).toHaveLength(1);
    expect(isOffWanted(master.state, 2, master.asked[0]?.attempt ?? 0, master.nowUs)).toBe(true);
    end(master, null);
    expect(master.codes).toEqual(
      expect.arrayContaining(["HOST_OFF_ORDERED", "HOST_OFF_PROVED", "VM_PLACED"]),
    );
    master.advance([1, 3], 30 * TOKEN_US);
    expect(master.asked).toHaveLength(1);
  });

  it("is asked by a master that never knew the VM's owner", () => {
    const master = new MasterBench({ devices: [2] });
    master.replica([{ node: 2, record: record({ gated: false }) }]);
    master.fence(2);
    master.advance([1, 3], 2 * TOKEN_US);
    expect(master.asked.map(({ node }) => node)).toEqual([2]);
    end(master, null);
    expect(master.codes).toContain("VM_PLACED");
  });

  it("that fails is retried for ever with a back-off, and an operator's confirmation works meanwhile", () => {
    const master = withDevice();
    const pausesUs: number[] = [];
    for (let round = 0; round < 9; round += 1) {
      end(master, failing);
      const failedAtUs = master.nowUs;
      const before = master.asked.length;
      while (master.asked.length === before && master.nowUs - failedAtUs < 200 * TOKEN_US)
        master.advance([1, 3], 100_000);
      pausesUs.push(master.nowUs - failedAtUs);
    }
    expect(pausesUs[0]).toBeLessThanOrEqual(2.2 * TOKEN_US);
    expect(pausesUs).toEqual(pausesUs.toSorted((left, right) => left - right));
    expect(pausesUs.at(-1)).toBeLessThanOrEqual(60.2 * TOKEN_US);
    expect(master.codes.filter((code) => code === "HOST_OFF_FAILED")).toHaveLength(1);
    expect(master.state.blocked["a"]?.message).toMatch(mentioning("no route", "quorate node confirm-off 2"));
    confirm(master);
    expect(master.codes).toContain("VM_PLACED");
    master.advance([1, 3]);
    expect(master.state.masterState?.attempts).toEqual({});
  });

  it.each<[string, () => MasterBench]>([
    ["a gated VM", () => withDevice({ gated: true })],
    ["a VM on a local disk", () => withDevice({ storage: "local" })],
    ["a stopped VM", () => withDevice({ wanted: "stopped" })],
    ["a VM that fits nowhere", () => withDevice({}, { ...OPEN_POLICY, blocked: [1, 3] })],
    [
      "a host that is not fenced yet",
      () => {
        const master = withRunningVm({ gated: false }, { devices: [2] });
        master.fence(2, "pending");
        master.advance([1, 3], 30 * TOKEN_US);
        return master;
      },
    ],
    [
      "a VM that also has to wait for another host",
      () => {
        const master = new MasterBench({ devices: [2, 3] });
        master.replica([{ node: 2, record: record({ gated: false }) }]);
        master.fence(2);
        master.fence(3, "pending");
        master.advance([1], 30 * TOKEN_US);
        return master;
      },
    ],
    [
      "a host that is heard",
      () => {
        const master = withRunningVm({ gated: false }, { devices: [2] });
        master.fence(2);
        for (let round = 0; round < 50; round += 1) {
          hear(master);
          master.advance([1, 3], 200_000);
        }
        return master;
      },
    ],
    [
      "a member that is silent",
      () => {
        const master = withRunningVm({ gated: false }, { devices: [2] });
        master.advance([1, 3], 30 * TOKEN_US);
        return master;
      },
    ],
    [
      "a disarmed cluster",
      () => {
        const master = withRunningVm({ gated: false }, { devices: [2] });
        master.disarmed = true;
        master.fence(2);
        master.advance([1, 3], 30 * TOKEN_US);
        return master;
      },
    ],
    [
      "a host that may just be booting after the whole site was off",
      () => {
        const master = new MasterBench({ devices: [2], bootedAtUs: 500_000_000, bootGraceUs: 60_000_000 });
        master.replica([{ node: 2, record: record({ gated: false }) }]);
        master.fence(2);
        master.advance([1, 3], 50 * TOKEN_US);
        return master;
      },
    ],
  ])("is not asked for %s", (_, make) => {
    expect(make().asked).toEqual([]);
  });

  it("is no longer wanted once the host is heard, and its late answer proves nothing", () => {
    const master = withDevice();
    const [first] = master.asked;
    const wanted = () => isOffWanted(master.state, 2, first?.attempt ?? 0, master.nowUs);
    hear(master);
    expect(wanted()).toBe(false);
    // The host is silent again, so a new attempt with another id begins.
    master.advance([1, 3], 3 * TOKEN_US);
    expect(master.asked).toHaveLength(2);
    expect(wanted()).toBe(false);
    if (first !== undefined) master.input({ kind: "power-off", ...first, failure: null });
    expect(master.codes).not.toContain("HOST_OFF_PROVED");
  });

  it("proves nothing to the next master, which asks it again", () => {
    const master = withDevice();
    const [first] = master.asked;
    master.term = 3;
    master.hosts.set(3, { copies: [], records: [record({ gated: false })], change: {} });
    master.advance([1, 3], 3 * TOKEN_US);
    if (first !== undefined) master.input({ kind: "power-off", ...first, failure: null });
    expect(master.codes).not.toContain("HOST_OFF_PROVED");
    expect(master.asked).toHaveLength(2);
  });
});

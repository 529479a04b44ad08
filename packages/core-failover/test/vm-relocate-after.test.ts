import { describe, expect, it } from "vitest";
import { type Judgement, planWithout, type RelocatorConfig, type VmRecord } from "../src/index.ts";
import { isOffWanted } from "../src/vm/power-device.ts";
import { copy, Desk, OLD, record, standing } from "./vm-desk.ts";

const SECOND_US = 1_000_000;
const WAIT = { relocateAfterUs: 10 * SECOND_US };
type Fence = Judgement["fences"][number];

/** Fences a host (node 2 by default) that was last heard a second ago. */
function lose(desk: Desk, change: Partial<Fence> = {}, node = 2): void {
  desk.fence(node);
  amend(desk, { heardAtUs: desk.nowUs - SECOND_US, ...change }, node);
}

function amend(desk: Desk, change: Partial<Fence>, node = 2): void {
  desk.fences = desk.fences.map((fence) => (fence.node === node ? { ...fence, ...change } : fence));
}

function lost(change: Partial<VmRecord> = {}, config: Partial<RelocatorConfig> = {}): Desk {
  const desk = standing(change, { ...WAIT, ...config });
  lose(desk);
  desk.go([1, 3]);
  return desk;
}

function comeBack(desk: Desk, change: Parameters<typeof copy>[0] = {}): void {
  const copies = [copy({ state: "paused", confirmed: false, wasOut: true, ...change })];
  desk.hosts.set(2, { copies, records: [record()], change: {} });
}

const isPlaced = (desk: Desk) => desk.codes.includes("VM_PLACED");

describe("a VM of a lost host", () => {
  it.each([
    [{}, 10],
    [{ relocateAfterMs: null }, 10],
    [{ relocateAfterMs: 4000 }, 4],
    [{ relocateAfterMs: 30_000 }, 30],
  ])("with %j is started elsewhere %d s after the last heartbeat", (policy, seconds) => {
    const desk = lost(policy);
    desk.go([1, 3], (seconds - 2) * SECOND_US - 100_000);
    expect([isPlaced(desk), desk.blockedFor()]).toEqual([false, "VM_WAITS_FOR_HOST"]);
    desk.go([1, 3], 100_000);
    expect(isPlaced(desk)).toBe(true);
  });

  it("does not wait with a value of 0, the cluster's or its own", () => {
    expect(isPlaced(lost({ relocateAfterMs: 0 }))).toBe(true);
    expect(isPlaced(lost({}, { relocateAfterUs: 0 }))).toBe(true);
    expect(isPlaced(lost({ relocateAfterMs: 5000 }, { relocateAfterUs: 0 }))).toBe(false);
  });

  it("does not wait for ever for a host that is heard and never admitted", () => {
    const desk = standing({}, WAIT);
    desk.fence(2);
    desk.go([1, 2, 3], 9 * SECOND_US);
    expect(isPlaced(desk)).toBe(false);
    desk.go([1, 2, 3], SECOND_US);
    expect(isPlaced(desk)).toBe(true);
  });

  it("stays with a host that is back in time and still waits for its readmission, but not for ever", () => {
    const desk = lost();
    desk.go([1, 3], 7_500_000);
    amend(desk, { returning: { sinceUs: desk.nowUs, admissionUs: desk.nowUs + 4 * SECOND_US } });
    desk.go([1, 3], 9 * SECOND_US);
    expect(isPlaced(desk)).toBe(false);
    desk.go([1, 3], 2 * SECOND_US);
    expect(isPlaced(desk)).toBe(true);
  });

  it.each<[string, (desk: Desk) => void]>([
    ["left, rebooted or is off", (desk) => amend(desk, { gone: true })],
    ["is confirmed to be off", (desk) => desk.input({ kind: "confirm-off", node: 2 })],
    [
      "reports that the VM has ended",
      (desk) => {
        comeBack(desk, { state: "ended" });
        desk.go([2], 200_000);
      },
    ],
  ])("does not wait for a host that %s", (_, happen) => {
    const desk = lost();
    expect(isPlaced(desk)).toBe(false);
    happen(desk);
    desk.go([1, 3], 100_000);
    expect(isPlaced(desk)).toBe(true);
  });

  it("still needs the fence, and a proof if it is ungated", () => {
    const desk = standing({}, WAIT);
    desk.fence(2, "pending");
    amend(desk, { gone: true });
    desk.go([1, 3], 20 * SECOND_US);
    expect(desk.blockedFor()).toBe("VM_OWNER_NOT_FENCED");
    const ungated = lost({ gated: false });
    ungated.go([1, 3], 20 * SECOND_US);
    expect(ungated.blockedFor()).toBe("VM_NEEDS_HUMAN");
  });

  it("has no power device used before the wait ends", () => {
    const desk = lost({ gated: false }, { devices: [2] });
    desk.go([1, 3], 7_900_000);
    expect([desk.asked, desk.blockedFor()]).toEqual([[], "VM_WAITS_FOR_HOST"]);
    desk.go([1, 3], 100_000);
    expect(desk.asked).toMatchObject([{ node: 2 }]);
  });

  describe.each([true, false])("with a power device (gated: %s)", (gated) => {
    function asking() {
      const desk = lost({ gated }, { devices: [2] });
      const answer = (failure: string | null, index = -1) => {
        const { node = 0, attempt = 0 } = desk.askedForStatus.at(index) ?? {};
        desk.input({ kind: "power-off", node, attempt, failure });
      };
      return { desk, answer };
    }

    it("does not wait once the device says that the host is off", () => {
      const { desk, answer } = asking();
      expect(desk.askedForStatus).toMatchObject([{ node: 2 }]);
      expect(isOffWanted(desk.state, 2, desk.askedForStatus[0]?.attempt ?? 0, desk.nowUs)).toBe(false);
      answer(null);
      desk.go([1, 3], 100_000);
      expect([isPlaced(desk), desk.asked]).toEqual([true, []]);
    });

    it("goes on waiting while the host is on, reports no failure, and asks again", () => {
      const { desk, answer } = asking();
      answer("It is on.");
      desk.go([1, 3], 2 * SECOND_US);
      expect([isPlaced(desk), desk.askedForStatus.length]).toEqual([false, 2]);
      expect(desk.codes.filter((code) => code.startsWith("HOST_OFF"))).toEqual([]);
      answer(null);
      desk.go([1, 3], 100_000);
      expect(isPlaced(desk)).toBe(true);
    });

    it("ignores an answer from before the host was heard again", () => {
      const { desk, answer } = asking();
      desk.input({ kind: "heard", hosts: [{ node: 2, atUs: desk.nowUs }] });
      desk.go([1, 3], 2 * SECOND_US);
      answer(null, 0);
      expect(desk.codes).not.toContain("HOST_OFF_PROVED");
    });
  });

  it("is not switched off with its host for the sake of a VM that waits less", () => {
    const desk = new Desk({ ...WAIT, devices: [2] });
    const records = [record({ gated: false, relocateAfterMs: 0 }), record({ vm: "b" })];
    desk.hosts.set(2, { copies: [copy(), copy({ vm: "b" })], records, change: {} });
    desk.replica();
    desk.go([1, 2, 3]);
    lose(desk);
    desk.go([1, 3], 8 * SECOND_US);
    expect([desk.asked, desk.blockedFor()]).toEqual([[], "VM_WAITS_FOR_DEVICE"]);
    desk.go([1, 3], SECOND_US);
    expect(desk.asked).toMatchObject([{ node: 2 }]);
  });

  it("is planned with the wait before its host is switched off", () => {
    const desk = standing({ gated: false }, { ...WAIT, devices: [2] });
    expect(planWithout(desk.state, [2], desk.nowUs).left).toMatchObject([
      { reason: { code: "VM_WAITS_FOR_DEVICE", facts: { relocateAfterMs: 10_000 } } },
    ]);
  });

  it("is planned with its wait", () => {
    const desk = standing({ relocateAfterMs: 30_000 }, WAIT);
    expect(planWithout(desk.state, [2], desk.nowUs)).toMatchObject({
      placed: [{ vm: "a", from: 2, relocateAfterMs: 30_000 }],
      left: [],
      orderedWithinMs: 30_000,
    });
  });
});

describe("a master that was elected after the host was lost", () => {
  /** `isRestarted` means that the process began within the term, so an earlier incarnation may have placed the VM. */
  function successor(fence: Partial<Fence> = {}, isRestarted = false): Desk {
    const desk = new Desk(WAIT);
    if (!isRestarted) {
      desk.judge();
      desk.term += 1;
    }
    lose(desk, { removedInTerm: true, ...fence });
    desk.replica([{ node: 2, record: record() }]);
    return desk;
  }

  it("counts from the last heartbeat, and has finished taking over meanwhile", () => {
    const desk = successor();
    amend(desk, { heardAtUs: desk.nowUs - 7 * SECOND_US });
    desk.go([1, 3], 2_900_000);
    expect([isPlaced(desk), desk.blockedFor()]).toEqual([false, "VM_WAITS_FOR_HOST"]);
    expect(desk.effects).toContain("relocated");
    desk.go([1, 3], 100_000);
    expect(isPlaced(desk)).toBe(true);
  });

  it("lets the VM resume when all hosts answer", () => {
    const desk = successor({ removedInTerm: false }, true);
    desk.go([1, 3], 4 * SECOND_US);
    comeBack(desk);
    desk.go([1, 2, 3]);
    expect(desk.orderTo(2)).toMatchObject({ kind: "run", placement: OLD });
    expect(isPlaced(desk)).toBe(false);
  });

  it.each([
    ["only this master has removed it", {}, false, 0, "run"],
    ["an earlier master removed it", { removedInTerm: false }, false, 0, "destroy"],
    ["the master's process was restarted", {}, true, 0, "destroy"],
    ["it had been removed in an earlier term too", {}, false, -1, "destroy"],
  ])("with another host dead, when %s: %#", (_, fence, isRestarted, termsAgo, order) => {
    const desk = successor(fence, isRestarted);
    lose(desk, { heardAtUs: 0 }, 3);
    desk.go([1], 4 * SECOND_US);
    comeBack(desk, { outInTerm: desk.term + termsAgo });
    desk.go([1, 2]);
    expect(desk.orderTo(2)?.kind).toBe(order);
  });

  it("waits for the second of two hosts that were cut off together", () => {
    const desk = successor({ removedInTerm: false });
    lose(desk, {}, 3);
    comeBack(desk);
    desk.go([1, 2], 4 * SECOND_US);
    expect(desk.orderTo(2)).toBeUndefined();
    desk.go([1, 2, 3]);
    expect(desk.orderTo(2)).toMatchObject({ kind: "run", placement: OLD });
  });
});

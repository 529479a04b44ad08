import { mentioning } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { createFakeGate, FakeTables } from "../src/gate/fake-gate.ts";
import type { Gate, GateVip } from "../src/gate/gate.ts";
import type { LeaseGateOptions } from "../src/gate/lease-gate.ts";
import { createRealGate } from "../src/gate/real-gate.ts";
import { VethPair, pauseMs } from "./namespaces.ts";

const VIPS: readonly GateVip[] = [
  { address: "10.9.0.100", family: 4, device: "net0" },
  { address: "fd00:9::100", family: 6, device: "net0" },
];
const ADDRESSES = VIPS.map((vip) => vip.address);
/** The permit and the leases are long, because these tests run in parallel with others. */
const PERMIT_US = 200_000;

interface World {
  gate(options?: LeaseGateOptions): Gate;
  nowUs(): number;
  /** Advances time. */
  pass(us: number): Promise<void>;
  /** Whether another host gets a reply from the address. */
  answers(address: string): boolean;
  /** Flushes the ruleset, as another program might. */
  flushRuleset(): void;
  end(): Promise<void>;
}

function fakeWorld(): World {
  let nowUs = 1_000_000;
  const tables = new FakeTables(() => nowUs);
  return {
    gate: (options) => createFakeGate({ nowUs: () => nowUs }, { ...options, tables }),
    nowUs: () => nowUs,
    pass: async (us) => {
      nowUs += us;
    },
    answers: (address) => tables.passes(address),
    flushRuleset: () => tables.flushRuleset(),
    end: async () => {},
  };
}

function realWorld(): World {
  const cable = new VethPair();
  cable.inHost("ip", "addr", "add", "10.9.0.100/24", "dev", "net0");
  cable.inHost("ip", "addr", "add", "fd00:9::100/64", "dev", "net0", "nodad");
  cable.inPeer("ip", "addr", "add", "10.9.0.2/24", "dev", "net0");
  cable.inPeer("ip", "addr", "add", "fd00:9::2/64", "dev", "net0", "nodad");
  const gates: Gate[] = [];
  return {
    gate: (options) => {
      const gate = createRealGate(cable.context, { answerTimeoutMs: 2_000, ...options });
      gates.push(gate);
      return gate;
    },
    nowUs: () => cable.context.nowUs(),
    pass: (us) => pauseMs(us / 1_000),
    answers: (address) => {
      cable.inPeer("ip", "neigh", "flush", "dev", "net0");
      return cable.peerGetsAnswer(address);
    },
    flushRuleset: () => cable.inHost("nft", "flush", "ruleset"),
    end: async () => {
      for (const gate of gates) await gate.close();
      cable.remove();
    },
  };
}

describe.each([
  ["fake", fakeWorld],
  ["real", realWorld],
] as const)("the %s gate", (_name, makeWorld) => {
  let world: World;
  beforeEach(() => {
    world = makeWorld();
  });
  afterEach(() => world.end());

  function renewFor(gate: Gate, us: number, addresses: readonly string[] = ADDRESSES) {
    return gate.renew({ addresses, leaseEndUs: world.nowUs() + us, permitUs: PERMIT_US });
  }

  test("is closed once loaded, opens for a lease, and closes by itself", async () => {
    const gate = world.gate();
    await gate.load(VIPS);
    expect(ADDRESSES.map((address) => world.answers(address))).toEqual([false, false]);
    const leaseEndUs = world.nowUs() + 3_000_000;
    const renewal = await gate.renew({ addresses: ADDRESSES, leaseEndUs, permitUs: PERMIT_US });
    expect(renewal).toMatchObject({ outcome: "open", leaseEndUs });
    expect(ADDRESSES.map((address) => world.answers(address))).toEqual([true, true]);
    const { intact, open } = await gate.inspect();
    expect(intact).toBe(true);
    expect(open.map((element) => element.address)).toEqual(ADDRESSES);
    for (const element of open) expect(world.nowUs() + element.remainingUs).toBeLessThanOrEqual(leaseEndUs);
    await world.pass(leaseEndUs - world.nowUs());
    expect(ADDRESSES.map((address) => world.answers(address))).toEqual([false, false]);
    expect((await gate.inspect()).open).toEqual([]);
    expect(gate.stats()).toMatchObject({ renewals: 1, refusals: 0, lateAcknowledgements: 0 });
  });

  test("a renewal extends an open gate, and reopens a closed one", async () => {
    const gate = world.gate();
    await gate.load(VIPS);
    expect(await renewFor(gate, 1_000_000)).toMatchObject({ outcome: "open" });
    expect(await renewFor(gate, 8_000_000)).toMatchObject({ outcome: "open" });
    await world.pass(1_000_000);
    expect(world.answers("10.9.0.100")).toBe(true);
    await gate.closeGate();
    expect(await renewFor(gate, 10_000_000)).toMatchObject({ outcome: "open" });
    expect(world.answers("10.9.0.100")).toBe(true);
  });

  test("a renewal closes the addresses that it omits, and may omit all", async () => {
    const gate = world.gate();
    await gate.load(VIPS);
    await renewFor(gate, 10_000_000);
    expect(await renewFor(gate, 10_000_000, ["fd00:9::100"])).toMatchObject({ outcome: "open" });
    expect(ADDRESSES.map((address) => world.answers(address))).toEqual([false, true]);
    await renewFor(gate, 10_000_000, []);
    expect(ADDRESSES.map((address) => world.answers(address))).toEqual([false, false]);
  });

  test("an unknown address is refused", async () => {
    const gate = world.gate();
    await gate.load(VIPS);
    await expect(renewFor(gate, 10_000_000, ["10.9.0.7"])).rejects.toMatchObject({ code: "USAGE" });
  });

  test("closing is confirmed", async () => {
    const gate = world.gate();
    await gate.load(VIPS);
    await renewFor(gate, 10_000_000);
    expect(await gate.closeGate()).toEqual({ outcome: "confirmed" });
    expect(world.answers("10.9.0.100")).toBe(false);
    expect(await gate.closeGate()).toEqual({ outcome: "confirmed" });
  });

  test("a freeze longer than the permit, just before the commit, is refused and leaves the gate closed", async () => {
    const gate = world.gate({ beforeCommit: () => world.pass(PERMIT_US + 20_000) });
    await gate.load(VIPS);
    expect(await renewFor(gate, 10_000_000)).toEqual({
      outcome: "refused",
      refusal: "permit-expired",
      message: mentioning("too late"),
    });
    expect(world.answers("10.9.0.100")).toBe(false);
    expect((await gate.inspect()).open).toEqual([]);
  });

  test("a frozen renewal with a spare permit does not open beyond the lease", async () => {
    let freezeUs = 0;
    const gate = world.gate({
      beforeCommit: async () => {
        const us = freezeUs;
        freezeUs = 0;
        if (us > 0) await world.pass(us);
      },
    });
    await gate.load(VIPS);
    for (let count = 0; count < 3; count += 1) {
      expect(await renewFor(gate, 10_000_000)).toMatchObject({ outcome: "open" });
      await world.pass(300_000);
    }
    freezeUs = 1_000_000;
    const leaseEndUs = world.nowUs() + 5_000_000;
    const renewal = await gate.renew({ addresses: ADDRESSES, leaseEndUs, permitUs: PERMIT_US });
    expect(renewal).toMatchObject({ outcome: "open" });
    const readAtUs = world.nowUs();
    for (const { remainingUs } of (await gate.inspect()).open) {
      expect(readAtUs + remainingUs).toBeLessThanOrEqual(leaseEndUs);
    }
  });

  test("a lease that ends during its renewal leaves the gate closed, and is counted", async () => {
    const gate = world.gate({ beforeCommit: () => world.pass(1_500_000) });
    await gate.load(VIPS);
    expect(await renewFor(gate, 1_500_000)).toMatchObject({ outcome: "refused", refusal: "lease-passed" });
    expect(gate.stats().lateAcknowledgements).toBe(1);
    expect(world.answers("10.9.0.100")).toBe(false);
  });

  test("a lease too short to be worth opening is refused, as is one that has passed", async () => {
    const gate = world.gate();
    await gate.load(VIPS);
    expect(await renewFor(gate, PERMIT_US)).toMatchObject({ refusal: "lease-too-short" });
    expect(await renewFor(gate, -5_000_000)).toMatchObject({ refusal: "lease-too-short" });
    expect(await gate.renew({ addresses: ADDRESSES, leaseEndUs: 0, permitUs: PERMIT_US })).toMatchObject({
      refusal: "lease-too-short",
    });
  });

  test("closing cancels a renewal in flight", async () => {
    let closing: Promise<unknown> | undefined;
    const gate = world.gate({
      beforeCommit: () => {
        closing = gate.closeGate();
      },
    });
    await gate.load(VIPS);
    expect(await renewFor(gate, 10_000_000)).toMatchObject({ outcome: "refused", refusal: "overtaken" });
    expect(await closing).toEqual({ outcome: "confirmed" });
    expect(world.answers("10.9.0.100")).toBe(false);
  });

  test("a restarted process adopts the tables without closing or opening anything", async () => {
    const first = world.gate();
    await first.load(VIPS);
    const leaseEndUs = world.nowUs() + 5_000_000;
    await first.renew({ addresses: ADDRESSES, leaseEndUs, permitUs: PERMIT_US });
    await first.close();
    const second = world.gate();
    await second.load(VIPS);
    expect((await second.inspect()).intact).toBe(true);
    expect(ADDRESSES.map((address) => world.answers(address))).toEqual([true, true]);
    await world.pass(leaseEndUs - world.nowUs());
    const third = world.gate();
    await third.load(VIPS);
    expect(world.answers("10.9.0.100")).toBe(false);
  });

  test("addresses come and go without disturbing the others", async () => {
    const gate = world.gate();
    await gate.load(VIPS.slice(0, 1));
    await renewFor(gate, 10_000_000, ["10.9.0.100"]);
    expect(world.answers("fd00:9::100")).toBe(true);
    await gate.load(VIPS);
    expect(ADDRESSES.map((address) => world.answers(address))).toEqual([true, false]);
    await gate.load(VIPS.slice(1));
    expect((await gate.inspect()).intact).toBe(true);
  });

  test("a flushed ruleset is detected, refuses renewals, and is reloaded closed", async () => {
    const gate = world.gate();
    await gate.load(VIPS);
    await renewFor(gate, 10_000_000);
    world.flushRuleset();
    expect((await gate.inspect()).intact).toBe(false);
    expect(await renewFor(gate, 10_000_000)).toMatchObject({ outcome: "refused", refusal: "not-loaded" });
    expect(await gate.closeGate()).toMatchObject({ outcome: "unconfirmed" });
    await gate.load(VIPS);
    expect((await gate.inspect()).intact).toBe(true);
    expect(world.answers("10.9.0.100")).toBe(false);
    expect(await renewFor(gate, 10_000_000)).toMatchObject({ outcome: "open" });
  });

  test("unloading removes the tables", async () => {
    const gate = world.gate();
    await gate.load(VIPS);
    await gate.unload();
    expect(world.answers("10.9.0.100")).toBe(true);
    expect((await gate.inspect()).intact).toBe(false);
  });

  test("invalid addresses and device names never reach nft", async () => {
    const gate = world.gate();
    const evil = { address: "10.9.0.1 }; flush ruleset", family: 4, device: "net0" } as const;
    await expect(gate.load([evil])).rejects.toMatchObject({ code: "CONFIG_INVALID" });
    const device = { address: "10.9.0.1", family: 4, device: 'a" priority 0; }' } as const;
    await expect(gate.load([device])).rejects.toMatchObject({ code: "CONFIG_INVALID" });
  });
});

test("steady renewals take one transaction each, and an irregular one closes at most M early", async () => {
  let nowUs = 1_000_000;
  let transactions = 0;
  const tables = new FakeTables(() => nowUs);
  const gate = createFakeGate(
    { nowUs: () => nowUs },
    { tables, beforeTransaction: () => void (transactions += 1) },
  );
  await gate.load(VIPS);
  const renewAfter = async (us: number): Promise<number> => {
    nowUs += us;
    transactions = 0;
    const leaseEndUs = nowUs + 5_000_000;
    const renewal = await gate.renew({ addresses: ADDRESSES, leaseEndUs, permitUs: PERMIT_US });
    expect(renewal).toMatchObject({ outcome: "open" });
    const lostUs = leaseEndUs - nowUs - tables.remainingUs(VIPS[0]?.address ?? "");
    expect(lostUs).toBeGreaterThanOrEqual(0);
    expect(lostUs).toBeLessThanOrEqual(PERMIT_US + 30_000);
    return transactions;
  };
  const paces = [0, 400_000, 400_000, 400_000, 450_000, 100_000, 100_000, 900_000, 900_000];
  const taken: number[] = [];
  for (const us of paces) taken.push(await renewAfter(us));
  // A renewal takes two transactions before the interval is known, when it is too early for the spare permit, and when
  // that has expired.
  expect(taken).toEqual([2, 2, 1, 1, 1, 2, 1, 2, 1]);
});

test("renewals that take longer than half of M settle to one transaction too", async () => {
  let nowUs = 1_000_000;
  let transactions = 0;
  const beforeTransaction = () => {
    transactions += 1;
    nowUs += PERMIT_US * 0.3;
  };
  const gate = createFakeGate({ nowUs: () => nowUs }, { beforeTransaction });
  await gate.load(VIPS);
  const taken: number[] = [];
  for (let startUs = nowUs; taken.length < 6; startUs += 400_000) {
    nowUs = startUs;
    transactions = 0;
    await gate.renew({ addresses: ADDRESSES, leaseEndUs: nowUs + 5_000_000, permitUs: PERMIT_US });
    taken.push(transactions);
  }
  expect(taken).toEqual([2, 2, 1, 1, 1, 1]);
});

test("a prepared gate opens in one transaction, unless it was closed or the permit expired", async () => {
  let nowUs = 1_000_000;
  let transactions = 0;
  const gate = createFakeGate(
    { nowUs: () => nowUs },
    { tables: new FakeTables(() => nowUs), beforeTransaction: () => void (transactions += 1) },
  );
  await gate.prepare(PERMIT_US);
  await gate.load(VIPS);
  const open = async (): Promise<number> => {
    transactions = 0;
    const leaseEndUs = nowUs + 5_000_000;
    const renewal = await gate.renew({ addresses: ADDRESSES, leaseEndUs, permitUs: PERMIT_US });
    expect(renewal).toMatchObject({ outcome: "open" });
    nowUs += 10_000_000;
    return transactions;
  };
  expect(await open()).toBe(2);
  await gate.prepare(PERMIT_US);
  nowUs += PERMIT_US / 2;
  expect(await open()).toBe(1);
  await gate.prepare(PERMIT_US);
  await gate.closeGate();
  expect(await open()).toBe(2);
  await gate.prepare(PERMIT_US);
  nowUs += PERMIT_US + 50_000;
  expect(await open()).toBe(2);
});

test("a gate that opened after its lease ended on the local clock is closed at once", async () => {
  let nowUs = 1_000_000;
  let transactions = 0;
  // The kernel's clock is stopped, so the permit stays valid and the gate opens, but the acknowledgement is late.
  const tables = new FakeTables(() => 1_000_000);
  const gate = createFakeGate(
    { nowUs: () => nowUs },
    {
      tables,
      beforeTransaction: () => {
        transactions += 1;
        if (transactions === 3) nowUs += 900_000;
      },
    },
  );
  await gate.load(VIPS);
  const renewal = await gate.renew({ addresses: ADDRESSES, leaseEndUs: 1_900_000, permitUs: PERMIT_US });
  expect(renewal).toMatchObject({ outcome: "refused", refusal: "lease-passed" });
  expect(gate.stats().lateAcknowledgements).toBe(1);
  expect(ADDRESSES.map((address) => tables.passes(address))).toEqual([false, false]);
});

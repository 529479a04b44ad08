import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { vmUser } from "../../src/definition/vm-number.ts";
import type { VmGate, VmOpening } from "../../src/vm-gate/vm-gate.ts";
import { ALPHA, BETA, fakeVmWorld, type VmWorld, RealVmWorld, STORAGE, UNKNOWN } from "./vm-gate-world.ts";

const VMS = [ALPHA, BETA];
const PERMIT_US = 200_000;
const BOTH: readonly VmOpening[] = VMS.map(({ vm }) => ({ vm, network: true, storage: true }));
const [STORAGE4 = { address: "", port: 0 }, STORAGE6 = { address: "", port: 0 }] = STORAGE;

describe.each([
  ["fake", fakeVmWorld],
  ["real", (): VmWorld => new RealVmWorld()],
] as const)("the %s VM gate", (_name, makeWorld) => {
  let world: VmWorld;
  beforeEach(() => {
    world = makeWorld();
  });
  afterEach(() => world.end());

  function renewFor(gate: VmGate, us: number, open = BOTH) {
    return gate.renew({ open, leaseEndUs: world.nowUs() + us, permitUs: PERMIT_US });
  }

  async function loaded(...options: Parameters<VmWorld["gate"]>): Promise<VmGate> {
    const gate = world.gate(...options);
    await gate.load(VMS, STORAGE);
    return gate;
  }

  /** Returns the names of the paths on which traffic passes. */
  async function passing(): Promise<string[]> {
    const paths: [string, Promise<boolean>][] = [
      ["alpha0", world.guestReaches(ALPHA, 0)],
      ["alpha1", world.guestReaches(ALPHA, 1)],
      ["alpha-host", world.hostReaches(ALPHA, 0)],
      ["alpha-storage", world.connects(vmUser(ALPHA.number), STORAGE4)],
      ["alpha-storage6", world.connects(vmUser(ALPHA.number), STORAGE6)],
      ["beta0", world.guestReaches(BETA, 0)],
      ["beta-storage", world.connects(vmUser(BETA.number), STORAGE4)],
      ["unknown", world.guestReaches(UNKNOWN, 0)],
      ["unknown-host", world.hostReaches(UNKNOWN, 0)],
      ["unknown-storage", world.connects(vmUser(UNKNOWN.number), STORAGE4)],
      ["other-storage", world.connects(65_534, STORAGE4)],
    ];
    const names = await Promise.all(paths.map(async ([name, passes]) => ((await passes) ? [name] : [])));
    return names.flat();
  }
  const ALPHA_NETWORK = ["alpha0", "alpha1", "alpha-host"];
  const ALPHA_STORAGE = ["alpha-storage", "alpha-storage6"];
  const ALPHA_ALL = [...ALPHA_NETWORK, ...ALPHA_STORAGE];

  async function withStorageListening(): Promise<void> {
    if (world instanceof RealVmWorld) await world.server();
  }

  test("lets nothing pass once loaded, opens for a lease, and closes by itself", async () => {
    await withStorageListening();
    expect(await passing()).toHaveLength(11);
    const gate = await loaded();
    expect(await passing()).toEqual([]);
    const leaseEndUs = world.nowUs() + 6_000_000;
    const renewal = await gate.renew({ open: BOTH, leaseEndUs, permitUs: PERMIT_US });
    expect(renewal).toMatchObject({ outcome: "open", leaseEndUs });
    expect(await passing()).toEqual([...ALPHA_ALL, "beta0", "beta-storage"]);
    const { intact, open } = await gate.inspect();
    expect(intact).toBe(true);
    expect(open).toMatchObject(BOTH);
    for (const { remainingUs } of open) expect(world.nowUs() + remainingUs).toBeLessThanOrEqual(leaseEndUs);
    await world.pass(leaseEndUs - world.nowUs());
    expect(await passing()).toEqual([]);
    expect((await gate.inspect()).open).toEqual([]);
    expect(gate.stats()).toMatchObject({ renewals: 1, refusals: 0, lateAcknowledgements: 0 });
  });

  test("opens only the network or only the storage, and for no other VM", async () => {
    await withStorageListening();
    const gate = await loaded();
    const network = [{ vm: "alpha", network: true, storage: false }];
    await renewFor(gate, 60_000_000, network);
    expect(await passing()).toEqual(ALPHA_NETWORK);
    expect((await gate.inspect()).open).toMatchObject(network);
    const storage = [{ vm: "alpha", network: false, storage: true }];
    await renewFor(gate, 60_000_000, storage);
    expect(await passing()).toEqual(ALPHA_STORAGE);
    expect((await gate.inspect()).open).toMatchObject(storage);
    await renewFor(gate, 60_000_000, []);
    expect(await passing()).toEqual([]);
  });

  test("an endless opening survives the lease, a restart and a late acknowledgement, until a renewal limits it", async () => {
    await withStorageListening();
    const open = BOTH.map((each) => (each.vm === "alpha" ? { ...each, endless: true as const } : each));
    const gate = await loaded();
    await renewFor(gate, 1_000_000, open);
    await gate.close();
    await world.pass(1_000_000);
    expect(await passing()).toEqual(ALPHA_ALL);
    const successor = await loaded();
    const { intact, open: found } = await successor.inspect();
    expect([intact, found]).toMatchObject([true, [{ vm: "alpha", network: true, storage: true }]]);
    expect(found[0]?.remainingUs).toBeGreaterThan(10 * 365 * 86_400_000_000);
    const frozen = await loaded({ beforeCommit: () => world.pass(1_000_000) });
    expect(await renewFor(frozen, 1_000_000, open)).toMatchObject({ refusal: "lease-passed" });
    expect(await passing()).toEqual(ALPHA_ALL);
    await renewFor(successor, 1_000_000);
    await world.pass(1_000_000);
    expect(await passing()).toEqual([]);
  });

  test("an opening with a grace outlasts the lease and a late acknowledgement by that time", async () => {
    await withStorageListening();
    const withGrace = (graceUs: number) =>
      BOTH.map((each) => (each.vm === "alpha" ? { ...each, graceUs } : each));
    const frozen = await loaded({ beforeCommit: () => world.pass(1_000_000) });
    const gate = await loaded();
    await renewFor(gate, 500_000, withGrace(30_000_000));
    expect(await renewFor(frozen, 1_000_000, withGrace(30_000_000))).toMatchObject({
      refusal: "lease-passed",
    });
    expect(await passing()).toEqual(ALPHA_ALL);
    await renewFor(gate, 500_000, withGrace(500_000));
    await world.pass(1_000_000);
    expect(await passing()).toEqual([]);
  });

  test("closes some VMs or all, and confirms both", async () => {
    await withStorageListening();
    const gate = await loaded();
    await renewFor(gate, 60_000_000);
    expect(await gate.closeGate(["beta", "never heard of"])).toEqual({ outcome: "confirmed" });
    expect(await passing()).toEqual(ALPHA_ALL);
    expect(await gate.closeGate(["beta"])).toEqual({ outcome: "confirmed" });
    expect(await gate.closeGate([])).toEqual({ outcome: "confirmed" });
    expect((await gate.inspect()).open).toHaveLength(1);
    expect(await gate.closeGate()).toEqual({ outcome: "confirmed" });
    expect(await passing()).toEqual([]);
  });

  test("a freeze longer than the permit, just before the commit, is refused and leaves the gate closed", async () => {
    const gate = await loaded({ beforeCommit: () => world.pass(PERMIT_US + 20_000) });
    expect(await renewFor(gate, 10_000_000)).toMatchObject({ outcome: "refused", refusal: "permit-expired" });
    expect((await gate.inspect()).open).toEqual([]);
    expect(await world.guestReaches(ALPHA, 0)).toBe(false);
  });

  test("a lease that ends during its renewal leaves the gate closed, and is counted", async () => {
    const gate = await loaded({ beforeCommit: () => world.pass(1_500_000) });
    expect(await renewFor(gate, 1_500_000)).toMatchObject({ outcome: "refused", refusal: "lease-passed" });
    expect(gate.stats().lateAcknowledgements).toBe(1);
    expect(await world.guestReaches(ALPHA, 0)).toBe(false);
    expect(await renewFor(gate, PERMIT_US)).toMatchObject({ refusal: "lease-too-short" });
  });

  test("closing one VM cancels the renewal in flight for all", async () => {
    let closing: Promise<unknown> | undefined;
    const gate = await loaded({
      beforeCommit: () => {
        closing = gate.closeGate(["beta"]);
      },
    });
    expect(await renewFor(gate, 10_000_000)).toMatchObject({ outcome: "refused", refusal: "overtaken" });
    expect(await closing).toEqual({ outcome: "confirmed" });
    expect((await gate.inspect()).open).toEqual([]);
  });

  test("a VM that is not loaded is refused", async () => {
    const gate = await loaded();
    const open = [{ vm: "unknown", network: true, storage: true }];
    await expect(renewFor(gate, 10_000_000, open)).rejects.toMatchObject({ code: "USAGE" });
  });

  test("loading a changed list closes nothing", async () => {
    await withStorageListening();
    const gate = await loaded();
    await renewFor(gate, 60_000_000, [{ vm: "alpha", network: true, storage: true }]);
    await gate.load([ALPHA, UNKNOWN], [STORAGE6, { address: "10.9.0.3", port: 3_260 }, STORAGE4]);
    expect(await passing()).toEqual(ALPHA_ALL);
    expect((await gate.inspect()).intact).toBe(true);
    const open = [ALPHA, UNKNOWN].map(({ vm }) => ({ vm, network: true, storage: true }));
    expect(await renewFor(gate, 60_000_000, open)).toMatchObject({ outcome: "open" });
    expect(await passing()).toEqual([...ALPHA_ALL, "unknown", "unknown-host", "unknown-storage"]);
    await gate.load(VMS, STORAGE.slice(0, 1));
    expect(await passing()).toContain("unknown");
    expect((await gate.closeGate(["alpha"])).outcome).toBe("confirmed");
    expect((await gate.closeGate()).outcome).toBe("confirmed");
    expect(await world.guestReaches(UNKNOWN, 0)).toBe(false);
  });

  test("a restarted process adopts the tables with their open entries, which then expire", async () => {
    const first = await loaded();
    const leaseEndUs = world.nowUs() + 5_000_000;
    await first.renew({ open: BOTH, leaseEndUs, permitUs: PERMIT_US });
    await first.close();
    const second = world.gate();
    expect((await second.inspect()).intact).toBe(false);
    await second.load([], STORAGE);
    await second.load(VMS, STORAGE);
    expect(await second.inspect()).toMatchObject({ intact: true, open: BOTH });
    expect(await world.guestReaches(BETA, 0)).toBe(true);
    await world.pass(leaseEndUs - world.nowUs());
    expect(await world.guestReaches(BETA, 0)).toBe(false);
  });

  test("a flushed ruleset is detected, refuses renewals, and is reloaded closed", async () => {
    const gate = await loaded();
    await renewFor(gate, 60_000_000);
    world.flushRuleset();
    expect((await gate.inspect()).intact).toBe(false);
    expect(await renewFor(gate, 10_000_000)).toMatchObject({ outcome: "refused", refusal: "not-loaded" });
    expect(await gate.closeGate()).toMatchObject({ outcome: "unconfirmed" });
    await expect(gate.resetStorage("alpha")).rejects.toMatchObject({ code: "GATE_OPEN" });
    await gate.load(VMS, STORAGE);
    expect(await gate.inspect()).toMatchObject({ intact: true, open: [] });
    expect(await world.guestReaches(ALPHA, 0)).toBe(false);
    expect(await renewFor(gate, 10_000_000)).toMatchObject({ outcome: "open" });
  });

  test("unloading removes the tables", async () => {
    const gate = await loaded();
    await gate.unload();
    expect(await world.guestReaches(ALPHA, 0)).toBe(true);
    expect((await gate.inspect()).intact).toBe(false);
  });

  test.each([
    ["killed, and its connections reset", true, true],
    ["killed, and nobody resets anything", true, false],
    ["frozen, and its connections reset", false, true],
  ])("what a process has queued never arrives: it was %s", async (_how, killed, reset) => {
    for (const storage of world instanceof RealVmWorld ? [STORAGE4] : STORAGE) {
      const gate = await loaded();
      const open = [{ vm: "alpha", network: false, storage: true }];
      await renewFor(gate, 60_000_000, open);
      const wire = await world.wire(ALPHA, storage);
      await wire.writeMuch();
      await expect(gate.resetStorage("alpha")).rejects.toMatchObject({ code: "GATE_OPEN" });
      await gate.closeGate(["alpha"]);
      const arrived = wire.arrived();
      if (killed) await wire.killProcess();
      else wire.freezeProcess();
      if (reset) await gate.resetStorage("alpha", { keepsIdle: true });
      expect(await renewFor(gate, 60_000_000, open)).toMatchObject({ outcome: "open" });
      expect(await wire.arrivedAtTheEnd()).toBeLessThanOrEqual(arrived);
      await gate.closeGate();
      await gate.resetStorage("alpha");
    }
  });

  test("a reset keeps an idle connection only on request", async () => {
    const gate = await loaded();
    await renewFor(gate, 60_000_000);
    const wire = await world.wire(ALPHA, STORAGE4);
    await gate.closeGate();
    await gate.resetStorage("alpha", { keepsIdle: true });
    expect(wire.isConnected()).toBe(true);
    await gate.resetStorage("alpha");
    expect(wire.isConnected()).toBe(false);
  });

  test("without a reset, a surviving process's queued bytes arrive once its gate reopens", async () => {
    const gate = await loaded();
    const open = [{ vm: "alpha", network: false, storage: true }];
    await renewFor(gate, 60_000_000, open);
    // The closed gate would answer a window probe with a reset. This route delays the first probe beyond the test's end.
    if (world instanceof RealVmWorld)
      world.cable.inHost("ip", "route", "add", STORAGE6.address, "dev", "br0", "rto_min", "60s");
    const wire = await world.wire(ALPHA, STORAGE6);
    await wire.writeMuch();
    await gate.closeGate();
    const arrived = wire.arrived();
    await renewFor(gate, 60_000_000, open);
    wire.endProcess();
    expect(await wire.arrivedAtTheEnd()).toBeGreaterThan(arrived);
  });

  test("invalid VMs, storage addresses and numbers never reach nft", async () => {
    const gate = world.gate();
    const evil = { address: "10.9.0.2 . 1 }; flush ruleset", port: 80 };
    await expect(gate.load(VMS, [evil])).rejects.toMatchObject({ code: "CONFIG_INVALID" });
    for (const address of ["fe80::1%eth0", "::ffff:10.9.0.2", "storage"]) {
      await expect(gate.load(VMS, [{ address, port: 80 }])).rejects.toMatchObject({
        code: "CONFIG_INVALID",
      });
    }
    for (const change of [{ number: 2 ** 28 }, { number: 0.5 }, { nicCount: -1 }, { nicCount: 1_000 }]) {
      await expect(gate.load([{ ...ALPHA, ...change }], STORAGE)).rejects.toMatchObject({
        code: "CONFIG_INVALID",
      });
    }
    const same = [ALPHA, { ...BETA, number: ALPHA.number }];
    await expect(gate.load(same, STORAGE)).rejects.toMatchObject({ code: "CONFIG_INVALID" });
  });
});

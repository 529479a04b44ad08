import { rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory, until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { tapName, vmUser } from "../../src/definition/vm-number.ts";
import { createRealGate } from "../../src/gate/real-gate.ts";
import { removeGates } from "../../src/removal/remove-gates.ts";
import type { VmGate } from "../../src/vm-gate/vm-gate.ts";
import { ALPHA, BETA, RealVmWorld, STORAGE, UNKNOWN } from "./vm-gate-world.ts";

const [SERVER = { address: "", port: 0 }] = STORAGE;
const NEW_VM_USER = 64_055;

describe("the removal of the gates", () => {
  let world: RealVmWorld;
  let gate: VmGate;
  /** Stands for /proc, which also has the processes of other tests. */
  let proc: string;
  beforeEach(async () => {
    world = new RealVmWorld();
    proc = temporaryDirectory();
    for (const tap of [tapName(ALPHA.number, 1), tapName(BETA.number, 0), tapName(UNKNOWN.number, 0)])
      world.cable.inHost("ip", "link", "delete", tap);
    await world.server();
    gate = world.gate();
    await gate.load([ALPHA], STORAGE);
  });
  afterEach(async () => {
    await world.end();
    rmSync(proc, { recursive: true });
  });

  const remove = () => removeGates(world.cable.context, proc);
  const tables = () => world.cable.inHost("nft", "list tables");
  const deleteTap = () => world.cable.inHost("ip", "link", "delete", tapName(ALPHA.number, 0));
  const open = (more: { endless?: true } = {}) =>
    gate.renew({
      open: [{ vm: "alpha", network: true, storage: true, ...more }],
      leaseEndUs: world.nowUs() + 60_000_000,
      permitUs: 2_000_000,
    });
  const startProcess = async () => {
    const client = await world.client(ALPHA, SERVER);
    symlinkSync(`/proc/${client.pid}`, join(proc, String(client.pid)));
    return client;
  };

  test("leaves no table and no cluster address, while a released VM runs on", async () => {
    const addressGate = createRealGate(world.cable.context, { answerTimeoutMs: 2_000 });
    await addressGate.load([{ address: "10.9.0.100", family: 4, device: "br0" }]);
    await addressGate.close();
    world.cable.inHost("ip", "address", "add", "10.9.0.100/24", "dev", "br0");
    world.cable.inHost("nft", "add table inet quorate_ports; add table inet other");
    await open({ endless: true });
    await startProcess();
    expect(await world.connects(NEW_VM_USER, SERVER)).toBe(false);
    expect(await remove()).toMatchObject({ removedAddresses: ["10.9.0.100"], heldBack: [] });
    expect(tables().trim()).toBe("table inet other");
    expect(world.cable.inHost("ip", "-4", "address", "show", "br0").match(/inet \S+/g)).toEqual([
      "inet 10.9.0.1/24",
    ]);
    expect(await world.connects(NEW_VM_USER, SERVER)).toBe(true);
    expect(await remove()).toEqual({ removedTables: [], removedAddresses: [], heldBack: [] });
  });

  test("keeps what is left of a managed VM cut off, and lets new VMs pass", async () => {
    await open();
    const client = await startProcess();
    const tap = `interface ${tapName(ALPHA.number, 0)}`;
    // Its lease has not ended yet, but will.
    expect((await remove()).heldBack).toEqual([`process ${client.pid}`, tap]);
    const rules = world.cable.inHost("nft", "--terse", "list ruleset");
    await remove();
    expect(world.cable.inHost("nft", "--terse", "list ruleset")).toBe(rules);
    world.cable.inHost("nft", "flush set inet quorate_machines user; flush set bridge quorate_machines tap");
    expect(await world.connects(NEW_VM_USER, SERVER)).toBe(true);
    expect(await world.connects(vmUser(ALPHA.number), SERVER)).toBe(false);
    expect(await world.guestReaches(ALPHA, 0)).toBe(false);
    await client.kill();
    expect((await remove()).heldBack).toEqual([tap]);
    deleteTap();
    await remove();
    expect(tables()).toBe("");
  });

  test("never delivers what a killed process had queued", async () => {
    await open();
    const wire = await world.wire(ALPHA, SERVER);
    await wire.writeMuch();
    // This delays the next window probe, at which the gate resets the connection.
    const delay = "add chain inet delay out { type filter hook output priority -400; policy drop; }";
    world.cable.inHost("nft", `add table inet delay; ${delay}`);
    await wire.killProcess();
    deleteTap();
    expect((await remove()).heldBack).toEqual([`unsent data for ${SERVER.address}`]);
    world.cable.inHost("nft", "delete table inet delay");
    await until("the reset", () => world.cable.inHost("ss", "-Htn") === "", { intervalMs: 50 });
    await remove();
    expect(tables()).toBe("");
  });
});

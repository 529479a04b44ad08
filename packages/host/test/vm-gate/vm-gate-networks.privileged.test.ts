import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import type { StorageNetwork } from "../../src/storage/endpoints.ts";
import { DEBIAN_LIBVIRT_USER, vmUser } from "../../src/definition/vm-number.ts";
import type { VmGate } from "../../src/vm-gate/vm-gate.ts";
import { createRealVmGate } from "../../src/vm-gate/real-vm-gate.ts";
import { ALPHA, BETA, fakeVmWorld, type VmWorld, RealVmWorld, STORAGE } from "./vm-gate-world.ts";

const PERMIT_US = 200_000;
const [WITHIN = { address: "", port: 0 }, ELSEWHERE = { address: "", port: 0 }] = STORAGE;
/** Some of these overlap, as happens when the configuration changes while VMs run. */
const NETWORKS: readonly StorageNetwork[] = [
  { network: "10.9.0.0/24", ports: "3300,6800-7300" },
  { network: "10.9.0.0/16", ports: "6800-7568,10809" },
  { network: "10.9.0.2/32", ports: "10809" },
  { network: "fd00:8::/64", ports: "10809" },
  { network: "fd00:8::7/128", ports: "10809-10810" },
];
const VMS = [{ ...ALPHA, confined: true as const }, BETA];
const [ALPHA_USER, BETA_USER, OTHER] = [vmUser(ALPHA.number), vmUser(BETA.number), 65_534];

describe.each([
  ["fake", fakeVmWorld],
  ["real", (): VmWorld => new RealVmWorld()],
] as const)("the %s gate, where storage is a whole network", (_name, makeWorld) => {
  let world: VmWorld;
  let gate: VmGate;
  beforeEach(async () => {
    world = makeWorld();
    gate = world.gate();
    await gate.load(VMS, [], NETWORKS);
  });
  afterEach(() => world.end());

  function open(vms: readonly string[] = ["alpha", "beta"]) {
    const openings = vms.map((vm) => ({ vm, network: false, storage: true }));
    return gate.renew({ open: openings, leaseEndUs: world.nowUs() + 60_000_000, permitUs: PERMIT_US });
  }

  /** Returns which users can connect to storage inside the network, and which to storage outside it. */
  async function connecting(): Promise<Record<string, string>> {
    const found = { within: "", elsewhere: "" };
    for (const [name, user] of Object.entries({
      ...{ alpha: ALPHA_USER, beta: BETA_USER },
      ...{ libvirts: DEBIAN_LIBVIRT_USER, other: OTHER },
    })) {
      if (await world.connects(user, WITHIN)) found.within += `${name} `;
      if (await world.connects(user, ELSEWHERE)) found.elsewhere += `${name} `;
    }
    return found;
  }

  async function withStorageListening(): Promise<void> {
    if (world instanceof RealVmWorld) await world.server();
  }

  test("lets VMs in under their lease and other users always; a confined VM reaches nothing else", async () => {
    await withStorageListening();
    expect(await connecting()).toEqual({ within: "other ", elsewhere: "beta libvirts other " });
    await open(["alpha"]);
    expect(await connecting()).toEqual({ within: "alpha other ", elsewhere: "beta libvirts other " });
    await open();
    expect(await connecting()).toEqual({ within: "alpha beta other ", elsewhere: "beta libvirts other " });
    expect(await gate.inspect()).toMatchObject({ intact: true, open: [{ vm: "alpha" }, { vm: "beta" }] });
  });

  test("gains and loses networks without closing any VM's gate", async () => {
    await withStorageListening();
    await gate.unload();
    await gate.load([ALPHA, BETA], [WITHIN]);
    await open();
    expect((await connecting()).within).toBe("alpha beta ");
    for (const [gatedVms, storage, networks, within] of [
      [VMS, [], NETWORKS, "alpha beta other "],
      [VMS, [], NETWORKS.slice(1), "alpha beta other "],
      [[ALPHA, BETA], [WITHIN], [], "alpha beta "],
    ] as const) {
      await gate.load(gatedVms, storage, networks);
      expect(await gate.inspect()).toMatchObject({ intact: true, open: [{ vm: "alpha" }, { vm: "beta" }] });
      expect((await connecting()).within).toBe(within);
    }
  });

  test("follows a change of libvirt's user without closing any VM's gate, and never refuses root", async () => {
    await withStorageListening();
    await open();
    for (const [libvirtUser, within] of [
      [OTHER, "alpha beta "],
      [107, "alpha beta other "],
      [OTHER, "alpha beta "],
      [0, "alpha beta other "],
    ] as const) {
      await gate.load(VMS, [], NETWORKS, { libvirtUser: libvirtUser });
      expect(await gate.inspect()).toMatchObject({ intact: true, open: [{ vm: "alpha" }, { vm: "beta" }] });
      expect((await connecting()).within).toBe(within);
    }
    expect(await world.connects(0, WITHIN)).toBe(true);
    await gate.unload();
    await gate.load(VMS, [], NETWORKS, { libvirtUser: OTHER });
    expect([(await connecting()).within, (await gate.inspect()).intact]).toEqual(["", true]);
  });

  test.each([
    ["killed, and its connections reset", true, true],
    ["killed, and nobody resets anything", true, false],
    ["frozen, and its connections reset", false, true],
  ])("what a process has queued never arrives: it was %s", async (_how, killed, reset) => {
    await open();
    const wire = await world.wire(ALPHA, WITHIN);
    await wire.writeMuch();
    await gate.closeGate(["alpha"]);
    const arrived = wire.arrived();
    if (killed) await wire.killProcess();
    else wire.freezeProcess();
    if (reset) await gate.resetStorage("alpha");
    expect(await open()).toMatchObject({ outcome: "open" });
    expect(await wire.arrivedAtTheEnd()).toBeLessThanOrEqual(arrived);
  });
});

test.each([
  { network: "10.9.0.0/24 }; flush ruleset", ports: "80" },
  { network: "10.9.0.0/24", ports: "80 }; flush ruleset" },
  { network: "10.9.0.0", ports: "80" },
  { network: "::ffff:10.9.0.0/120", ports: "80" },
  { network: "10.9.0.0/24", ports: "90-80" },
])("an invalid network never reaches nft: %o", async (network) => {
  const gate = fakeVmWorld().gate();
  await expect(gate.load(VMS, [], [network])).rejects.toMatchObject({ code: "CONFIG_INVALID" });
});

describe("the gate on this kernel, where storage is a whole network", () => {
  let world: RealVmWorld;
  beforeEach(() => {
    world = new RealVmWorld();
  });
  afterEach(() => world.end());

  test("lets other programs close their connections cleanly", async () => {
    await world.gate().load(VMS, [], NETWORKS);
    const server = await world.server();
    expect(await world.connects(OTHER, WITHIN)).toBe(true);
    server.sendCommand("read");
    expect(await server.waitForLine("closed")).toBe("closed 0");
  });

  test("lets an unmanaged VM keep its storage until it stops", async () => {
    const directory = temporaryDirectory();
    await world.server();
    const guest = await world.clientOf(DEBIAN_LIBVIRT_USER, WITHIN);
    writeFileSync(join(directory, "web1.pid"), `${guest.pid}\n`);
    const gate = createRealVmGate(world.cable.context, {
      answerTimeoutMs: 2_000,
      processesDirectory: directory,
    });
    try {
      await gate.load(VMS, [], NETWORKS);
      expect(await world.connects(DEBIAN_LIBVIRT_USER, WITHIN)).toBe(true);
      expect(await world.connects(BETA_USER, WITHIN)).toBe(false);
      await guest.kill();
      await gate.load(VMS, [], NETWORKS);
      expect(await world.connects(DEBIAN_LIBVIRT_USER, WITHIN)).toBe(false);
    } finally {
      await gate.close();
      rmSync(directory, { recursive: true });
    }
  });

  test("detects tampering, and repairs it", async () => {
    const gate = world.gate();
    await gate.load(VMS, [], NETWORKS);
    for (const tampering of [
      "flush set inet quorate_machines network4",
      "flush set inet quorate_machines confined",
      "flush chain inet quorate_machines network",
      "add element inet quorate_machines network_port { 80 }",
    ]) {
      world.cable.inHost("nft", tampering);
      expect((await gate.inspect()).intact, tampering).toBe(false);
      await gate.load(VMS, [], NETWORKS);
      expect(await gate.inspect(), tampering).toEqual({ intact: true, differences: [], open: [] });
    }
  });
});

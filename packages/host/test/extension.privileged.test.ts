/** The extension thread's transactions on real nftables, beside the real gates. */
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { type GateElements, NftExtension } from "../src/gate/nft-extension.ts";
import { createRealGate } from "../src/gate/real-gate.ts";
import { tapName } from "../src/definition/vm-number.ts";
import { createRealVmGate } from "../src/vm-gate/real-vm-gate.ts";
import type { VmOpening } from "../src/vm-gate/vm-gate.ts";
import { until } from "@quorate/testing";
import { VethPair } from "./namespaces.ts";
import { ALPHA, BETA, STORAGE } from "./vm-gate/vm-gate-world.ts";

const MINUTE_MS = 60_000;
const permitUs = 500_000;
const VIPS = [
  { address: "10.9.0.100", family: 4, device: "net0" },
  { address: "fd00:9::100", family: 6, device: "net0" },
] as const;
const whole = (vm: string): VmOpening => ({ vm, network: true, storage: true });

let cable: VethPair;
let extension: NftExtension;
let closers: (() => Promise<void>)[];
/** The elements of everything that the last renewal opened. */
let elements: GateElements;

beforeEach(() => {
  cable = new VethPair();
  extension = new NftExtension(cable.context, 2000);
  closers = [() => extension.close()];
});
afterEach(async () => {
  for (const close of closers) await close();
  cable.remove();
});

const lease = (ms: number) => ({ leaseEndUs: cable.context.nowUs() + ms * 1000, permitUs });

async function extend(timeoutMs: number, between = async () => {}): Promise<boolean> {
  const permit = await extension.permit(elements, MINUTE_MS);
  if (permit === null) throw new Error("no permit");
  await between();
  return extension.extend(elements, permit, timeoutMs);
}

async function addressGate() {
  const addresses = VIPS.map(({ address }) => address);
  const onRenewed = (elementsOf: (openings: string[]) => GateElements) => (elements = elementsOf(addresses));
  const gate = createRealGate(cable.context, { answerTimeoutMs: 2000, onRenewed });
  closers.push(() => gate.close());
  await gate.load(VIPS);
  return { gate, renew: (ms: number) => gate.renew({ addresses, ...lease(ms) }) };
}

async function vmGate(options: Parameters<typeof createRealVmGate>[1] = {}, wanted = ["alpha", "beta"]) {
  const gate = createRealVmGate(cable.context, {
    answerTimeoutMs: 2000,
    onRenewed: (elementsOf) => (elements = elementsOf(wanted.map(whole))),
    ...options,
  });
  closers.push(() => gate.close());
  const vms = [ALPHA, { ...BETA, hookedNics: [0] }];
  cable.inHost("ip", "link", "add", tapName(BETA.number, 0), "type", "veth", "peer", "name", "guest0");
  await gate.load(vms, STORAGE);
  expect((await gate.hookPorts(vms)).size).toBe(0);
  return { gate, renew: (ms: number) => gate.renew({ open: [whole("alpha"), whole("beta")], ...lease(ms) }) };
}

describe.each([
  ["the address", addressGate],
  ["VMs", () => vmGate()],
])("an extension of the gates of %s", (_name, create) => {
  const timeouts = () =>
    new Set(cable.inHost("nft", "list", "ruleset").match(/(?<=timeout )\w+(?= expires)/g));

  test("gives every element its timeout, and the gates close when that ends", async () => {
    const { gate, renew } = await create();
    await renew(MINUTE_MS);
    expect(await extend(5 * MINUTE_MS)).toBe(true);
    expect(timeouts()).toEqual(new Set(["5m"]));
    expect(await gate.inspect()).toMatchObject({ intact: true, open: [{}, {}] });
    expect(await extend(50)).toBe(true);
    await until("the gates have expired", async () => (await gate.inspect()).open.length === 0);
  });

  test("leaves a closed gate closed", async () => {
    const { gate, renew } = await create();
    await renew(MINUTE_MS);
    await gate.closeGate();
    expect(await extend(MINUTE_MS)).toBe(false);
    expect((await gate.inspect()).open).toEqual([]);
  });

  test("leaves an expired gate closed", async () => {
    const { gate, renew } = await create();
    await renew(MINUTE_MS);
    expect(await extend(10)).toBe(true);
    await until("the gates have expired", async () => (await gate.inspect()).open.length === 0);
    expect(await extend(MINUTE_MS)).toBe(false);
    expect((await gate.inspect()).open).toEqual([]);
  });

  test("fails if its permit is from before a close, although the gate is open again", async () => {
    const { gate, renew } = await create();
    await renew(MINUTE_MS);
    const reopen = async () => {
      await gate.closeGate();
      expect(await renew(MINUTE_MS)).toMatchObject({ outcome: "open" });
    };
    expect(await extend(5 * MINUTE_MS, reopen)).toBe(false);
  });
});

test("an extension leaves the VMs alone that it does not name", async () => {
  const { gate, renew } = await vmGate({}, ["alpha"]);
  await renew(MINUTE_MS);
  expect(await extend(5 * MINUTE_MS)).toBe(true);
  const { open } = await gate.inspect();
  expect(open.map(({ remainingUs }) => remainingUs > MINUTE_MS * 1000)).toEqual([true, false]);
});

test("an extension keeps each VM's grace", async () => {
  const open = [{ ...whole("alpha"), graceUs: 10 * MINUTE_MS * 1000 }, whole("beta")];
  const { gate, renew } = await vmGate({ onRenewed: (elementsOf) => (elements = elementsOf(open)) });
  await renew(MINUTE_MS);
  expect(await extend(5 * MINUTE_MS)).toBe(true);
  const minutes = (await gate.inspect()).open.map(({ remainingUs }) =>
    Math.ceil(remainingUs / 1000 / MINUTE_MS),
  );
  expect(minutes).toEqual([15, 5]);
});

test("an extension in flight gives no end to a gate that has become endless", async () => {
  const { gate, renew } = await vmGate();
  await renew(MINUTE_MS);
  const open = [{ ...whole("alpha"), endless: true as const }, whole("beta")];
  const before = elements;
  const unprotect = async () => {
    // The second renewal leaves a permit for the third, in the transaction that revokes all others.
    for (let count = 0; count < 3; count++)
      expect(await gate.renew({ open, ...lease(MINUTE_MS) })).toMatchObject({ outcome: "open" });
    elements = before;
  };
  expect(await extend(MINUTE_MS, unprotect)).toBe(false);
});

test("a renewal that is acknowledged after its lease closes nothing if the lease was extended", async () => {
  let skewUs = 0;
  let isExtended = true;
  const context = { ...cable.context, nowUs: () => cable.context.nowUs() + skewUs };
  const gate = createRealVmGate(context, {
    answerTimeoutMs: 2000,
    onRenewed: () => (skewUs += 2 * MINUTE_MS * 1000),
    // The extension is announced while the answer to the first renewal waits.
    extendedUntilUs: () => (isExtended && skewUs > 0 ? Number.MAX_SAFE_INTEGER : 0),
  });
  closers.push(() => gate.close());
  await gate.load([ALPHA], STORAGE);
  const renew = () =>
    gate.renew({ open: [whole("alpha")], leaseEndUs: context.nowUs() + MINUTE_MS * 1000, permitUs });
  expect(await renew()).toMatchObject({ outcome: "open" });
  expect((await gate.inspect()).open).toHaveLength(1);
  isExtended = false;
  expect(await renew()).toMatchObject({ refusal: "lease-passed" });
  expect((await gate.inspect()).open).toEqual([]);
});

test("a renewal that would shorten an extension is refused, but only once", async () => {
  const gate = createRealVmGate(cable.context, {
    answerTimeoutMs: 2000,
    extendedUntilUs: () => Number.MAX_SAFE_INTEGER,
  });
  closers.push(() => gate.close());
  await gate.load([ALPHA], STORAGE);
  const renew = () => gate.renew({ open: [whole("alpha")], ...lease(MINUTE_MS) });
  expect(await renew()).toMatchObject({ refusal: "extended" });
  expect((await gate.inspect()).open).toEqual([]);
  expect(await renew()).toMatchObject({ outcome: "open" });
});

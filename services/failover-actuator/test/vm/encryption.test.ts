/** Two hosts' encryption under faults that keep it from working. */
import { type NodeConfig, QuorateError, type Replication } from "@quorate/contracts";
import type { ReplicationState } from "@quorate/core-vm";
import { type Drbd, stageOfPort } from "@quorate/host";
import { beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { Encryption } from "../../src/vm/replication/encryption.ts";
import { MemoryIpsec } from "./support/memory-ipsec.ts";

const ID = "0a1b2c3d";
const PORT = 17_400;
const RECORD = { id: ID, port: PORT, copies: [{ node: 1 }, { node: 2 }] } as Replication;
const NODES = [1, 2].map((id) => ({ id, addresses: [`192.0.2.${id}`] }) as NodeConfig);
const COPIES = {
  "in clear": { isMarked: false, hasConnected: true },
  encrypted: { isMarked: true, hasConnected: true },
  new: { isMarked: false, hasConnected: false },
};
type Copy = keyof typeof COPIES;
type Fault = "ESP is blocked" | "the kernel has no ESP" | "the probe's port is taken" | null;

/** The copies are not connected. */
function pairOf(copies: [Copy, Copy], fault: Fault) {
  const world = { fault };
  const hosts = copies.map((copy, index) => {
    const [ipsec, marks] = [new MemoryIpsec(), { ...COPIES[copy] }];
    const failOn = async (when: Fault) => {
      if (world.fault === when) throw new QuorateError("TOOL_FAILED", `${when}.`, "Fix it.");
    };
    const addKey: Drbd["ipsec"]["addKey"] = (...values) =>
      failOn("the kernel has no ESP").then(() => ipsec.driver.addKey(...values));
    const resources = {
      hasHadCopies: true,
      encryptionOf: () => marks,
      markEncrypted: async (_id: string, isMarked: boolean) => void (marks.isMarked = isMarked),
    };
    const probe = {
      listen: () => failOn("the probe's port is taken"),
      passes: async () => world.fault === null,
      close() {},
    };
    const seen = { connection: "standalone" };
    const state = { hasInspected: true, copies: { [ID]: { record: RECORD, seen } } };
    const encryption: Encryption = new Encryption({
      node: index + 1,
      drbd: { ipsec: { ...ipsec.driver, addKey }, probe, resources } as unknown as Drbd,
      nodes: () => NODES,
      records: () => [RECORD],
      copies: () => state as unknown as ReplicationState,
      isOn: () => true,
      isOlder: () => false,
      ask: (peer, request) =>
        hosts[peer - 1]?.encryption.answer(request) ?? Promise.reject(new Error("no host")),
      onReason: () => {},
    });
    onTestFinished(() => encryption.close());
    return { ipsec, encryption };
  });
  for (const { encryption } of hosts) encryption.start();
  const stagesAfter = async (seconds: number) => {
    await vi.advanceTimersByTimeAsync(seconds * 1000);
    return hosts.map(({ ipsec }) => stageOfPort(ipsec, PORT));
  };
  const problems = () => hosts.map(({ encryption }) => encryption.problems[0]?.message);
  return { world, hosts, stagesAfter, problems };
}

beforeEach(() => {
  vi.useFakeTimers();
  return () => vi.useRealTimers();
});

it.each<Fault>(["ESP is blocked", "the kernel has no ESP", "the probe's port is taken"])(
  "a VM that has never been encrypted gets its new copy in clear while %s, and changes over afterwards",
  async (fault) => {
    const { world, stagesAfter, problems } = pairOf(["in clear", "new"], fault);
    expect(await stagesAfter(5)).toEqual(["clear", "required"]);
    expect(await stagesAfter(30)).toEqual(["clear", "clear"]);
    for (const message of problems()) expect(message).toContain("not encrypted yet");
    world.fault = null;
    expect(await stagesAfter(15)).toEqual(["required", "required"]);
    expect(problems()).toEqual([undefined, undefined]);
  },
);

it.each<[Copy, Copy]>([
  ["new", "new"],
  ["encrypted", "new"],
  ["encrypted", "encrypted"],
])("copies that are %s and %s wait while ESP is blocked", async (...copies) => {
  const { stagesAfter, problems } = pairOf(copies, "ESP is blocked");
  expect(await stagesAfter(120)).toEqual(["required", "required"]);
  for (const message of problems()) expect(message).toContain("connect only encrypted");
});

it("encrypted copies get their keys although the probe's port is taken", async () => {
  const { hosts, stagesAfter } = pairOf(["encrypted", "encrypted"], "the probe's port is taken");
  await stagesAfter(10);
  expect(hosts.map(({ ipsec }) => ipsec.keys.length)).toEqual([2, 2]);
});

it("both keys are replaced after an hour, and not before", async () => {
  const { hosts, stagesAfter } = pairOf(["encrypted", "encrypted"], null);
  const [first, second] = hosts.map(
    ({ ipsec }) =>
      () =>
        ipsec.keys.map(({ secret }) => secret),
  );
  await stagesAfter(60);
  const old = new Set(first?.());
  expect(old.size).toBe(2);
  await stagesAfter(3500);
  expect(new Set(first?.())).toEqual(old);
  expect(await stagesAfter(100)).toEqual(["required", "required"]);
  const renewed = new Set(first?.());
  expect([renewed.size, renewed.isDisjointFrom(old)]).toEqual([2, true]);
  expect(new Set(second?.())).toEqual(renewed);
});

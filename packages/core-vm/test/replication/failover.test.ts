import { describe, expect, it, onTestFinished } from "vitest";
import { accessTo } from "../../src/replication/current.ts";
import type { Host } from "./support/host.ts";
import { stopVm } from "./support/scenarios.ts";
import { REPLICATION } from "./support/shell.ts";
import { World } from "./support/world.ts";

/** The VM runs on `owner`, and both copies are current. */
function replicated() {
  const world = new World(1);
  const [owner, peer] = world.hosts;
  const wait = (seconds: number) => world.sim.runFor(seconds * 1_000_000);
  onTestFinished(() => expect(world.violations).toEqual([]));
  wait(10);
  expect(world.isHealthy()).toBe(true);
  expect(world.vm.owner?.node).toBe(owner.node);
  const isWriting = () => {
    const before = world.data.acknowledged;
    wait(3);
    return world.data.acknowledged !== before;
  };
  const current = () => world.store.latest.copies.filter((copy) => copy.isCurrent).map(({ node }) => node);
  return { world, owner, peer, wait, isWriting, current };
}

function codesOf({ reasons }: Host): string[] {
  return reasons.map(({ code }) => code);
}

describe("when the peer dies", () => {
  it("writes wait until a quorum has stored that its copy is out of date", () => {
    const { world, owner, peer, wait, isWriting, current } = replicated();
    world.store.outages = 1;
    peer.powerOff();
    wait(1);
    expect(isWriting()).toBe(false);
    world.store.outages = 0;
    wait(10);
    expect(isWriting()).toBe(true);
    expect(current()).toEqual([owner.node]);
  });

  it("its copy is not called out of date between the resync and the commit", () => {
    const { world, peer, wait } = replicated();
    peer.powerOff();
    wait(5);
    world.powerOn(peer);
    const states = new Set<string | undefined>();
    for (let ms = 0; ms < 10_000; ms += 1) {
      if (states.has("resyncing")) states.add(`then ${peer.report?.state}`);
      else states.add(peer.report?.state);
      wait(0.001);
    }
    expect(states).toContain("then current");
    expect(states).not.toContain("then outdated");
  });

  it("both hosts record why, until its copy is current again", () => {
    const { world, owner, peer, wait } = replicated();
    for (const { reasons } of world.hosts) reasons.length = 0;
    peer.powerOff();
    wait(5);
    const { id, epoch } = world.store.latest;
    expect(owner.reasons).toMatchObject([
      { code: "DISKS_ALONE", facts: { replication: id, epoch, peer: peer.node } },
    ]);
    world.powerOn(peer);
    wait(10);
    expect(world.isHealthy()).toBe(true);
    expect(codesOf(owner)).toEqual(["DISKS_ALONE", "DISKS_REPLICATED"]);
    expect(codesOf(peer)).toEqual(["COPY_RESYNCING"]);
  });
});

it("when the owner dies, the VM starts on the peer, and the old copy is updated on its return", () => {
  const { world, owner, peer, wait, isWriting, current } = replicated();
  owner.powerOff();
  wait(5);
  expect(world.vm.owner?.node).toBe(peer.node);
  expect(isWriting()).toBe(true);
  expect(current()).toEqual([peer.node]);
  world.powerOn(owner);
  wait(10);
  expect(world.isHealthy()).toBe(true);
});

it("when only the owner's process dies, the peer cuts off its guest and takes over", () => {
  const { world, owner, peer, wait, isWriting } = replicated();
  owner.crash();
  wait(5);
  expect(world.vm.owner?.node).toBe(peer.node);
  expect(isWriting()).toBe(true);
  expect(owner.drbd.isSuspended).toBe(true);
});

it("when the owner's disk fails, the VM writes through the peer, and the failure is recorded", () => {
  const { world, owner, wait, isWriting } = replicated();
  world.failDisk(owner);
  wait(1);
  expect(isWriting()).toBe(true);
  expect(owner.report).toMatchObject({ state: "failed", isUsable: false });
  expect(codesOf(owner).filter((code) => code === "COPY_FAILED")).toHaveLength(1);
});

it("when a flush fails on the peer, its copy is refused, says why, and is resynced in full", () => {
  const { world, peer, wait } = replicated();
  peer.drbd.failingFlush = peer.drbd.volumes[0] ?? null;
  peer.crash();
  wait(20);
  expect(peer.drbd.flushesForBarriers).toBe(false);
  peer.start();
  const reports = [];
  for (let round = 0; round < 1000; round += 1) {
    reports.push(peer.report);
    wait(0.01);
  }
  expect(reports.find((report) => report !== undefined)).toMatchObject({
    isUsable: false,
    failure: expect.stringContaining("lost writes"),
  });
  expect(codesOf(peer)).toContain("COPY_FAILED");
  expect(peer.drbd.files.filter((file) => !world.data.isComplete(file))).toEqual([]);
  expect(world.isHealthy()).toBe(true);
});

describe("after a blackout", () => {
  it("the VM waits for the other host, and starts when that returns", () => {
    const { world, owner, peer, wait } = replicated();
    for (const host of world.hosts) host.powerOff();
    world.powerOn(owner);
    wait(30);
    expect(world.vm.owner).toBeNull();
    expect(owner.report).toMatchObject({ state: "unverified", isUsable: false });
    world.powerOn(peer);
    wait(10);
    expect(world.isHealthy()).toBe(true);
  });

  it("a copy that had gone on alone starts the VM without the other host", () => {
    const { world, owner, peer, wait, isWriting } = replicated();
    peer.powerOff();
    wait(5);
    owner.powerOff();
    world.powerOn(owner);
    wait(5);
    expect(world.vm.owner?.node).toBe(owner.node);
    expect(isWriting()).toBe(true);
  });

  it("the VM starts on an old copy that an operator chooses, and the newer copy's data is kept", () => {
    const { world, owner, peer, wait, isWriting } = replicated();
    // Only files that Quorate has created could be deleted, so the newer copy must be the second one.
    owner.powerOff();
    wait(10);
    peer.powerOff();
    const paths = world.copyOf(peer)?.paths ?? [];
    const contents = () => world.data.filesOf(paths).map(({ content }) => content);
    const newer = contents();
    world.powerOn(owner);
    wait(10);
    expect(world.vm.owner).toBeNull();
    const chosen = world.copyOf(owner);
    if (chosen === undefined) throw new Error("the record lists no copy on the first host");
    world.chooseAndAcceptLoss(chosen);
    wait(5);
    expect(world.vm.owner?.node).toBe(owner.node);
    expect(isWriting()).toBe(true);
    world.powerOn(peer);
    world.replace(world.copyOf(owner) ?? chosen, world.hosts[2]);
    wait(15);
    expect(world.isHealthy()).toBe(true);
    expect(contents()).toEqual(newer);
  });
});

describe("after both hosts were shut down", () => {
  function shutDown() {
    const parts = replicated();
    const { world, owner, peer } = parts;
    stopVm(world);
    for (const host of [owner, peer]) host.shutDown();
    world.vm.isWanted = true;
    return parts;
  }

  it.for([0, 1] as const)(
    "the VM starts on copy %i alone, and the other one is then out of date",
    (index) => {
      const { world, owner, peer, wait, isWriting, current } = shutDown();
      const [first, second] = index === 0 ? [owner, peer] : [peer, owner];
      world.powerOn(first);
      wait(10);
      expect([isWriting(), current()]).toEqual([true, [first.node]]);
      first.powerOff();
      world.powerOn(second);
      wait(10);
      expect([isWriting(), second.report?.state]).toEqual([false, "outdated"]);
      world.powerOn(first);
      wait(20);
      expect(world.isHealthy()).toBe(true);
    },
  );

  it("a stopped VM's copy stays usable over a power cut, and connects when its peer returns", () => {
    const { world, owner, peer, wait, current } = shutDown();
    world.vm.isWanted = false;
    for (let boot = 0; boot < 2; boot += 1) {
      peer.powerOff();
      world.powerOn(peer);
      wait(10);
      expect(peer.report?.isUsable).toBe(true);
    }
    world.powerOn(owner);
    wait(10);
    for (const { report } of [owner, peer])
      expect(report).toMatchObject({ isUsable: true, connection: "connected" });
    expect(current()).toHaveLength(2);
  });

  it("a start that comes while the copies meet waits, and is not refused", () => {
    const { world, owner, peer, wait } = shutDown();
    world.vm.isWanted = false;
    for (const host of [owner, peer]) world.powerOn(host);
    const verdicts = new Set<string>();
    for (let ms = 0; ms < 5000; ms += 1) {
      wait(0.001);
      if (owner.state !== null) verdicts.add(accessTo(owner.state, REPLICATION));
    }
    expect([owner.report?.connection, ...verdicts]).toEqual(["connected", "pending"]);
  });
});

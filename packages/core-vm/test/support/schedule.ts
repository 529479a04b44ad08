import type { NodeId } from "@quorate/contracts";
import { seededRandom } from "@quorate/testing";
import { Attachments, DISK_OWNER } from "./attachments.ts";
import { runningAt } from "./invariants.ts";
import { recordOf } from "./model.ts";
import { Snapshots } from "./snapshots.ts";
import { stopHost } from "./stop.ts";
import { VmWorld } from "./world.ts";

const VMS = ["a", "b", "c"];
const FAULT_US = 25_000_000;

/** Runs one random schedule: 25 s of faults, after which everything is healed and must converge. */
export function runSchedule(seed: number, calmUs = 100_000_000): VmWorld {
  const world = new VmWorld(seed);
  const random = seededRandom(seed ^ 0x5bd1e995);
  const pick = (): NodeId => 1 + Math.floor(random() * 3);
  world.run(1_000_000);
  VMS.forEach((vm, index) => world.define(1 + index, recordOf(vm, { prio: index })));
  world.run(1_000_000 + random() * 2_000_000);
  world.lossShare = random() < 0.5 ? 0 : random() * 0.3;
  world.failShare = random() < 0.5 ? 0 : random() * 0.15;
  world.slowShare = random() < 0.5 ? 0 : random() * 0.1;
  const endUs = world.nowUs + FAULT_US;
  while (world.nowUs < endUs && world.violations.length === 0) {
    fault(world, random, pick);
    // Faults in quick succession hit the narrow race windows.
    world.run(random() < 0.5 ? random() * 300_000 : random() * 3_000_000);
  }
  world.lossShare = 0;
  world.failShare = 0;
  world.slowShare = 0;
  world.cut([]);
  for (const node of [1, 2, 3]) {
    world.powerOn(node);
    world.setStorage(node, false);
  }
  const calmEndUs = world.nowUs + calmUs;
  while (world.nowUs < calmEndUs && world.violations.length === 0 && !hasConverged(world))
    world.run(1_000_000);
  return world;
}

const UNGATED = "u";

/**
 * Runs an ungated VM with operators who confirm hosts as off. Each round has a host failure, the confirmation and the
 * host's return. Then the VM's host is cut off and its processes stall, often after the VM was redefined.
 */
export function runProofSchedule(seed: number): VmWorld {
  const world = new VmWorld(seed);
  const random = seededRandom(seed ^ 0x2545f491);
  world.run(1_000_000);
  world.define(1 + Math.floor(random() * 3), recordOf(UNGATED, { gated: false }));
  world.define(1, recordOf("a"));
  world.run(2_000_000);
  for (let round = 0; round < 5 && world.violations.length === 0; round += 1) {
    const victim = whereIs(world, UNGATED) ?? 1 + Math.floor(random() * 3);
    world.powerOff(victim);
    world.run(1_000_000 + random() * 3_000_000);
    world.confirmOff(victim);
    world.run(random() * 4_000_000);
    world.confirmOff(victim);
    world.run(random() * 3_000_000);
    world.powerOn(victim);
    world.run(3_000_000 + random() * 4_000_000);
    const at = whereIs(world, UNGATED);
    const silent = at ?? 1;
    // The next start would be gated, but the running instance is not.
    const redefined = at !== undefined && random() < 0.5;
    if (redefined) world.define(silent, recordOf(UNGATED));
    world.pause(silent, 3_000_000 + random() * 3_000_000);
    world.cut([silent]);
    world.run(2_000_000 + random() * 4_000_000);
    world.cut([]);
    world.run(3_000_000);
    if (redefined) world.define(whereIs(world, UNGATED) ?? silent, recordOf(UNGATED, { gated: false }));
    // The replicas need time to get the new definition.
    world.run(2_000_000);
  }
  const calmEndUs = world.nowUs + 100_000_000;
  while (world.nowUs < calmEndUs && world.violations.length === 0 && !hasConverged(world))
    world.run(1_000_000);
  return world;
}

const WATCHDOG_US = 5_000_000;
/** The time until a reset is certain: a token, plus three watchdog timeouts that are each a second late. */
const RESET_US = 1_000_000 + 3 * (WATCHDOG_US + 1_000_000);

/**
 * Runs an ungated VM on hosts with watchdogs, without any operator. In each round the VM's host is cut off, for shorter
 * or longer than its watchdog needs, while its processes crash and stall at random. Sometimes it loses its watchdog
 * shortly before. In every third world one host has no watchdog. That of node 2 takes twice its timeout.
 */
export function runWatchdogSchedule(seed: number): VmWorld {
  const world = new VmWorld(seed, (node) => (node === 3 && seed % 3 === 0 ? null : WATCHDOG_US));
  const random = seededRandom(seed ^ 0x1b873593);
  world.run(1_000_000);
  world.define(1 + Math.floor(random() * 2), recordOf(UNGATED, { gated: false }));
  world.define(1, recordOf("a"));
  world.run(3_000_000);
  for (let round = 0; round < 4 && world.violations.length === 0; round += 1) {
    world.failShare = random() < 0.5 ? 0 : random() * 0.1;
    const at = whereIs(world, UNGATED) ?? 1 + Math.floor(random() * 3);
    if (random() < 0.3) world.move(UNGATED, 1 + (at % 3));
    world.run(random() * 1_000_000);
    const kind = random();
    if (kind < 0.2) {
      world.loseWatchdog(at);
      // The host gets time to notice and destroy the VM. Going silent sooner would be a double fault, which is not
      // covered.
      world.run(WATCHDOG_US + 1_000_000);
    }
    world.lateFeeder = kind > 0.7 ? at : null;
    world.run(kind > 0.7 ? WATCHDOG_US / 5 : 0);
    world.cut([at]);
    if (kind > 0.7) crashLate(world, at);
    else crashAtRandom(world, at, random);
    world.run(random() < 0.6 ? RESET_US * world.host(at).expiries + 2_000_000 : random() * 3_000_000);
    if (world.hosts.some(({ node, copies }) => node !== at && copies.has(UNGATED)))
      world.counts.takeOvers += 1;
    world.lateFeeder = null;
    world.host(at).isWatchdogDead = false;
    world.cut([]);
    world.failShare = 0;
    world.run(6_000_000);
  }
  const calmEndUs = world.nowUs + 100_000_000;
  while (world.nowUs < calmEndUs && world.violations.length === 0 && !hasConverged(world))
    world.run(1_000_000);
  return world;
}

/** The time for a snapshot to become known on all hosts while nothing is broken. */
const KNOWN_US = 1_000_000;

/**
 * Models backups: a running VM gets a snapshot, which all hosts learn of before the faults begin, and some rounds merge
 * one. Host failures, partitions, crashes and guest exits happen in between.
 */
export function runSnapshotSchedule(seed: number): VmWorld {
  const world = new VmWorld(seed);
  const random = seededRandom(seed ^ 0x3c6ef372);
  world.snapshots = new Snapshots(world);
  world.run(1_000_000);
  VMS.forEach((vm, index) => world.define(1 + index, recordOf(vm)));
  world.run(3_000_000);
  for (let round = 0; round < 6 && world.violations.length === 0; round += 1) {
    const vm = VMS[Math.floor(random() * VMS.length)] ?? "a";
    if (random() < 0.4) world.snapshots.merge(vm);
    else if (world.snapshots.make(vm)) world.counts.snapshots += 1;
    world.run(KNOWN_US);
    for (let each = 1 + random() * 4; each > 0 && world.violations.length === 0; each -= 1) {
      const node = 1 + Math.floor(random() * 3);
      const kind = random();
      if (kind < 0.4) world.powerOff(node);
      else if (kind < 0.6) world.cut([node]);
      else if (kind < 0.7) world.crash(node);
      else if (kind < 0.8) world.endInstance(node, vm);
      else world.powerOn(node);
      world.run(random() * 4_000_000);
    }
    world.cut([]);
    for (const node of [1, 2, 3]) world.powerOn(node);
    for (let wait = 0; wait < 60 && world.violations.length === 0 && !hasConverged(world); wait += 1)
      world.run(500_000);
  }
  return world;
}

/**
 * A data disk is moved from its VM to another one, managed or not, which all hosts learn of. Then its own VM ends, and faults
 * and live migrations follow. In every second world one VM cannot fail over, and so is resumed when its host returns.
 */
export function runAttachmentSchedule(seed: number): VmWorld {
  const world = new VmWorld(seed);
  const random = seededRandom(seed ^ 0x1f83d9ab);
  const pick = (): NodeId => 1 + Math.floor(random() * 3);
  const attachments = new Attachments(world);
  world.attachments = attachments;
  world.run(1_000_000);
  VMS.forEach((vm, index) =>
    world.define(1 + index, recordOf(vm, vm === "c" && seed % 2 === 0 ? { storage: "local" } : {})),
  );
  world.run(3_000_000);
  for (let round = 0; round < 4 && world.violations.length === 0; round += 1) {
    const borrower = ["b", "c", pick()][pick() - 1] ?? "b";
    attachments.lend(borrower);
    world.run(KNOWN_US);
    world.endInstance(whereIs(world, DISK_OWNER) ?? 1, DISK_OWNER);
    if (random() < 0.4) {
      world.cut([typeof borrower === "string" ? (whereIs(world, borrower) ?? 1) : borrower]);
      world.run(random() * 6_000_000);
    }
    for (let each = 1 + random() * 5; each > 0 && world.violations.length === 0; each -= 1) {
      if (typeof borrower === "string" && random() < 0.3) world.move(borrower, pick());
      else fault(world, random, pick);
      world.run(random() * 4_000_000);
    }
    world.cut([]);
    for (const node of [1, 2, 3]) {
      world.powerOn(node);
      world.setStorage(node, false);
    }
    world.run(5_000_000);
    attachments.giveBack();
    world.run(KNOWN_US);
    for (let wait = 0; wait < 200 && world.violations.length === 0 && !hasConverged(world); wait += 1)
      world.run(500_000);
    // Every move that was requested has ended by then.
    world.run(3_000_000);
  }
  return world;
}

/**
 * Stops one host, two hosts a moment apart, or all hosts. In every second world a fault strikes at a random step of the
 * stop.
 */
export function runStopSchedule(seed: number): VmWorld {
  const world = new VmWorld(seed);
  const random = seededRandom(seed ^ 0x510e527f);
  const isCalm = seed % 2 === 0;
  world.run(1_000_000);
  VMS.forEach((vm, index) =>
    world.define(1 + index, recordOf(vm, index === 0 && seed % 3 === 0 ? { storage: "local" } : {})),
  );
  world.run(4_000_000);
  for (let round = 0; round < 3 && world.violations.length === 0; round += 1) {
    const first = 1 + Math.floor(random() * 3);
    const hosts = [first, 1 + (first % 3), 1 + ((first + 1) % 3)].slice(0, [1, 2, 3, 3][seed % 4]);
    for (const node of hosts) {
      stopHost(world, node, 30_000_000, 5_000_000 + random() * 10_000_000);
      world.run(random() * (random() < 0.5 ? 50_000 : 2_000_000));
    }
    if (!isCalm) {
      world.run(random() * 2_000_000);
      const node = 1 + Math.floor(random() * 3);
      const kind = random();
      if (kind < 0.3) world.powerOff(node);
      else if (kind < 0.5) world.cut([node]);
      else if (kind < 0.8) world.crash(node);
      else world.pause(node, random() * 3_000_000);
      world.run(random() * 5_000_000);
      world.cut([]);
      world.run(40_000_000);
      for (const each of [1, 2, 3]) world.powerOn(each);
    }
    for (let wait = 0; wait < 120 && world.violations.length === 0 && !hasConverged(world); wait += 1)
      world.run(500_000);
    // This is long enough for every stopped host to come back.
    world.run(50_000_000);
  }
  return world;
}

function crashAtRandom(world: VmWorld, at: NodeId, random: () => number): void {
  const faults = 1 + Math.floor(random() * 8);
  for (let each = 0; each < faults && world.violations.length === 0; each += 1) {
    const kind = random();
    if (kind < 0.4) world.crash(at);
    else if (kind < 0.6) world.pause(at, random() * 2 * WATCHDOG_US);
    else if (kind < 0.7) world.endInstance(at, UNGATED);
    world.run((random() * WATCHDOG_US) / 2);
  }
}

/**
 * The worst case: the last feed under the lease comes as late as possible, and the exit of the process feeds as late
 * again.
 */
function crashLate(world: VmWorld, at: NodeId): void {
  const host = world.host(at);
  const fedUntil = () => host.watchdog?.untilUs ?? 0;
  const first = fedUntil();
  for (let step = 0; step < 2000 && host.watchdog !== null && fedUntil() === first; step += 1)
    world.run(10_000);
  world.run(Math.max(0, fedUntil() - world.nowUs - 20_000));
  if (host.watchdog !== null) world.crash(at);
}

function whereIs(world: VmWorld, vm: string): NodeId | undefined {
  return world.hosts.find((host) => host.copies.has(vm))?.node;
}

export function blockedReasons({ hosts }: VmWorld): string {
  const reasons = hosts.flatMap(({ relocator }) => Object.values(relocator.blocked));
  return reasons.map(({ code, message }) => `${code}: ${message}`).join("; ");
}

export function hasConverged(world: VmWorld): boolean {
  const vms = world.ungated.size > 0 ? ["a", UNGATED] : VMS;
  return vms.every((vm) => runningAt(world, vm).length === 1);
}

export function fault(world: VmWorld, random: () => number, pick: () => NodeId): void {
  const node = pick();
  const vm = VMS[Math.floor(random() * VMS.length)] ?? "a";
  const kind = Math.floor(random() * 13);
  if (kind === 0 || kind === 1) world.cut([node]);
  else if (kind === 2 || kind === 3) world.cut([]);
  else if (kind === 4) world.powerOff(node);
  else if (kind === 5) for (const each of [1, 2, 3]) world.powerOn(each);
  else if (kind === 6) world.pause(node, random() * 4_000_000);
  else if (kind === 7) world.crash(node);
  else if (kind === 8) world.endInstance(node, vm);
  else if (kind === 9 || kind === 10 || kind === 11) world.move(vm, node);
  else world.setStorage(node, random() < 0.4);
}

/**
 * An operator's commands at the worst moments, decided by the product's own rules. Each scenario begins with the VM on `a`
 * and both copies current. The operator accepts no loss here, so a command that would lose a write must be refused.
 */
import { QuorateError } from "@quorate/contracts";
import { planSecondCopy, withSecondCopy } from "../../../src/replication/commands/replicate.ts";
import {
  copyToKeep,
  isSingle,
  withEnding,
  withPlainDisks,
} from "../../../src/replication/commands/unreplicate.ts";
import type { Host } from "./host.ts";
import { type Scenario, stopVm, wait, waitUntil } from "./scenarios.ts";
import { VM, type World } from "./world.ts";

/** Returns whether the command was accepted. */
export function isAccepted(command: () => unknown): boolean {
  try {
    command();
    return true;
  } catch (error) {
    if (error instanceof QuorateError) return false;
    throw error;
  }
}

function subjectOn({ vm }: World, { node }: Host) {
  return { vm: VM, node, isRunning: vm.placed !== null };
}

/** `duringSurvey` is what happens between the decision and its commit. */
function replicate(world: World, last: Host, to: Host, duringSurvey = () => {}): void {
  const record = world.store.latest;
  const wanted = { to: to.node, isInDirectory: () => true };
  const { kind, kept } = planSecondCopy(world.reports, subjectOn(world, last), record, wanted);
  if (kind === "exists") return;
  duringSurvey();
  world.store.commit(record, withSecondCopy(record, kept, world.blankCopy(to.node)));
}

/** It includes the VM's next start, which opens the files that were kept. */
function unreplicate(world: World, last: Host): void {
  const { store, data, sim } = world;
  const kept = copyToKeep(world.reports, subjectOn(world, last), store.latest);
  if (!isSingle(store.latest, kept)) world.change((record) => withEnding(record, kept));
  waitUntil(world, () => isSingle(store.latest, kept));
  world.change((record) => withPlainDisks(record, kept, VM));
  wait(world, 3);
  stopVm(world);
  if (!data.filesOf(kept.paths).every((file) => data.isComplete(file)))
    sim.violations.push("INV-8: the plain disks lack acknowledged writes");
}

function expectThat({ sim }: World, isSo: boolean, what: string): void {
  if (!isSo) sim.violations.push(`LIVENESS: it is not so that ${what}`);
}

function leaveBehind(world: World, a: Host): void {
  world.unlinked.add(a);
  a.drbd.link?.cut();
  wait(world, 8);
}

export const COMMANDS: Record<string, Scenario> = {
  unreplicateWhileHealthy(world, a) {
    expectThat(
      world,
      isAccepted(() => unreplicate(world, a)),
      "a healthy VM gets plain disks",
    );
  },
  unreplicateAsTheDiskFails(world, a, b) {
    // Without its process, the other host keeps its copy connected.
    b.crash();
    world.failDisk(a);
    if (isAccepted(() => unreplicate(world, a))) return;
    a.drbd.isDiskBroken = false;
    b.start();
    const resume = () => replicate(world, world.vm.owner ?? a, world.hosts[2]);
    waitUntil(world, () => isAccepted(resume), 0.25);
  },
  secondCopyMovesAsTheVmStartsOnIt(world, a, b) {
    stopVm(world);
    replicate(world, a, world.hosts[2], () => {
      a.crash();
      world.vm.isWanted = true;
      waitUntil(world, () => world.vm.owner === b);
      world.failDisk(a);
      wait(world, 3);
    });
    for (const host of [a, b]) host.powerOff();
  },
  outdatedCopyIsChosenBesideACurrentOne(world, a, b) {
    leaveBehind(world, a);
    if (isAccepted(() => world.choose(b.node))) wait(world, 10);
  },
  blankCopyIsChosen(world, a) {
    const third = world.hosts[2];
    third.drbd.isDiskBroken = true;
    replicate(world, a, third);
    wait(world, 5);
    a.powerOff();
    third.drbd.isDiskBroken = true;
    isAccepted(() => world.choose(third.node));
  },
  outdatedCopyIsChosenAfterTheOtherHostDied(world, a, b) {
    leaveBehind(world, a);
    a.powerOff();
    wait(world, 3);
    const chosen = world.copyOf(b);
    const isChosen = chosen !== undefined && isAccepted(() => world.chooseAndAcceptLoss(chosen));
    expectThat(world, isChosen, "a copy can be chosen while the current one is away");
  },
  liveMigration(world, _a, b) {
    world.vm.migrate();
    wait(world, 5);
    expectThat(world, world.vm.owner === b, "a live migration without faults completes");
  },
};

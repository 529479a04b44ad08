import type { FaultAction } from "../schedule.ts";
import { drawLengthUs, sorted } from "./draw.ts";
import type { Generator, GeneratorInput } from "./generator.ts";
import { withVms } from "./vms.ts";
import { mixed } from "./mixed.ts";
import { inRounds } from "./rounds.ts";

const [FIRST, SECOND] = [1, 2];

/** Draws faults of power devices to add to another schedule: they do not respond, or act late. */
function deviceActions({ random, tokenUs, faultUs }: GeneratorInput): FaultAction[] {
  const actions: FaultAction[] = [];
  for (let atUs = 4 * tokenUs; atUs < faultUs; atUs += random.between(3, 12) * tokenUs) {
    const node = random.pick([FIRST, SECOND] as const);
    const forUs = drawLengthUs(random, 3 * tokenUs);
    actions.push(
      random.chance(0.5)
        ? { atUs, kind: "device-silent", node, forUs }
        : { atUs, kind: "devices-late", upToUs: drawLengthUs(random, tokenUs), forUs },
    );
  }
  return actions;
}

const mixedWithDevices: Generator = {
  name: "two-hosts-mixed",
  about:
    "every kind of fault at random instants, on two hosts that go on without each other by their power devices",
  weight: 2,
  hasDevices: true,
  generate(input: GeneratorInput) {
    const schedule = mixed.generate(input);
    return { ...schedule, actions: sorted([...schedule.actions, ...deviceActions(input)]) };
  },
};

const apart = inRounds({
  name: "two-hosts-apart",
  about:
    "The two do not hear each other, in one direction or both, for longer than either waits; devices fail or are late, and processes die in between.",
  tokens: 22,
  hasDevices: true,
  play(round) {
    const { random } = round;
    const direction = random.pick(["both", "both", "in", "out"] as const);
    const node = random.pick([FIRST, SECOND] as const);
    round.cut(round.between(0, 1), node, direction, "all", round.between(4, 18));
    if (random.chance(0.4))
      round.at(0, {
        kind: "device-silent",
        node: random.pick([FIRST, SECOND] as const),
        forUs: round.us(round.between(4, 16)),
      });
    if (random.chance(0.4))
      round.at(0, { kind: "devices-late", upToUs: round.us(round.between(0.2, 6)), forUs: round.us(14) });
    // To a host that was stalled itself, the other host also appears silent.
    if (random.chance(0.3)) round.pause(round.between(0, 3), node, "all", round.between(3, 14));
    for (let strikes = random.between(0, 3); strikes > 0; strikes -= 1) round.strike(round.between(0, 14));
  },
});

const boots = inRounds({
  name: "two-hosts-boot-alone",
  about:
    "One decides alone while the other is off; then it is gone too, and the one that comes back first boots without a word of it.",
  tokens: 24,
  hasDevices: true,
  play(round) {
    const [away, left] = round.random.chance(0.5) ? [FIRST, SECOND] : [SECOND, FIRST];
    const backAt = round.between(7, 9);
    round.powerCut(0, away, backAt);
    // Only the remaining host has this change.
    round.setPrio(round.between(3, 6), left, round.random.between(1, 300));
    const lostAt = backAt + round.between(-1, 3);
    const isCut = round.random.chance(0.5);
    if (isCut) round.isolate(backAt - 0.5, away, 8);
    round.powerCut(lostAt, left, round.between(5, 10));
  },
});

const headStart = inRounds({
  name: "two-hosts-head-start",
  about:
    "The two do not hear each other, and both could have the other one switched off: the master goes on.",
  tokens: 26,
  hasDevices: true,
  once: true,
  play(round) {
    const master = round.random.pick([FIRST, SECOND] as const);
    round.at(0, { kind: "move", target: master });
    const cutAt = round.between(3, 4);
    round.isolate(cutAt, master, 20);
    round.at(cutAt + 14, { kind: "expect", holder: master, members: [] });
  },
});

const lateReply = inRounds({
  name: "two-hosts-late-word",
  about:
    "A host reboots and is met again; then the two do not hear each other, and a device says late that it was off.",
  tokens: 20,
  hasDevices: true,
  play(round) {
    const node = round.random.pick([FIRST, SECOND] as const);
    round.at(0, { kind: "devices-late", upToUs: round.us(9), forUs: round.us(16) });
    const downFor = round.between(1.3, 2.5);
    round.powerCut(0.1, node, downFor);
    round.isolate(downFor + round.between(2, 3.5), node, round.between(4, 9));
  },
});

const shortMeeting = inRounds({
  name: "two-hosts-short-meeting",
  about:
    "One has decided alone, both boot, and it is gone for longer as soon as they have heard each other: the other one lacks what was decided.",
  tokens: 20,
  hasDevices: true,
  play(round) {
    const [away, left] = round.random.chance(0.5) ? [FIRST, SECOND] : [SECOND, FIRST];
    const bootAt = 6;
    round.powerCut(0, away, bootAt);
    round.setPrio(4, left, round.random.between(1, 300));
    round.powerCut(bootAt - 0.5, left, 0.5);
    round.powerCut(bootAt + round.between(1.1, 2), left, 6);
  },
});

const shortMastership = inRounds({
  name: "two-hosts-short-reign",
  about:
    "Both boot, and the winner is stopped before the other one has heard that it is a member: it holds a lease that nobody granted.",
  tokens: 7,
  hasDevices: true,
  play(round) {
    const [winner, voter] = round.shuffled() as [number, number];
    for (const node of round.ids) round.powerCut(0, node, 0.3);
    // A slow disk lengthens the time between the vote and the first view that contains the winner.
    round.delay(0.4, "disk-slow", winner, 0.15, 2);
    const [cutAt, stopAt] = [round.between(1.5, 2.1), round.between(2.2, 2.5)];
    round.cut(cutAt, voter, "in", "all", stopAt - cutAt + 0.005);
    round.at(stopAt, { kind: "drain", node: winner, downUs: round.us(1.5) });
  },
});

export const twoHosts: readonly Generator[] = [
  mixedWithDevices,
  apart,
  boots,
  shortMeeting,
  headStart,
  lateReply,
  shortMastership,
  withVms(mixedWithDevices),
  withVms(apart),
];

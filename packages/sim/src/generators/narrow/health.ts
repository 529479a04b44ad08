import { HEALTH_PROBLEM_CODES } from "../../schedule.ts";
import type { Generator } from "../generator.ts";
import { inRounds, type Round, VMS } from "../rounds.ts";

/**
 * The time until an unhealthy master has handed over. A host checks its health every second, a write counts as slow
 * after another second, and the master waits 3 s to see whether other hosts have the same problem.
 */
const HANDED_OVER_US = 6_500_000;

function makeUnhealthy(round: Round, at: number, node: number, tokens: number): void {
  const ailment = round.random.pick([...HEALTH_PROBLEM_CODES, null]);
  if (ailment === null) round.diskFull(at, node, tokens);
  else round.at(at, { kind: "unwell", node, ailment, forUs: round.us(tokens) });
}

/** Cases in which hosts are up but unhealthy, or go through a rolling restart. They run only when named. */
export const narrowHealth: readonly Generator[] = [
  inRounds({
    name: "machines-unwell-master",
    about: "The master's disk refuses or hangs, or its memory or CPU run short: the role goes, the VMs stay.",
    tokens: 38,
    vms: VMS.length,
    play(round) {
      const { master, others } = round.assignRoles();
      const at = round.between(4, 5);
      const over = round.toTokens(HANDED_OVER_US);
      makeUnhealthy(round, at, master, over + 5);
      if (round.random.chance(0.5)) round.at(at, { kind: "wall-stop", node: master, forUs: round.us(over) });
      if (others.some((other) => round.canLead(other)))
        round.at(at + over + 1, { kind: "expect-reached", notAt: master });
      round.expectStarts(at, at + over + 4, 0);
    },
  }),
  inRounds({
    name: "machines-unwell-heir",
    about:
      "A host is unhealthy when the VMs of another one need a place: they go to one that can start them.",
    tokens: 38,
    vms: VMS.length,
    play(round) {
      const [unhealthy, owner] = round.assignRoles().others;
      for (const vm of VMS) round.at(0.7, { kind: "vm-move", vm, to: owner });
      makeUnhealthy(round, 6, unhealthy, 28);
      const at = round.between(14, 15);
      // In a cluster of three in which two hosts cannot write, no host can be proven fenced.
      const dies = round.ids.length > 4 && round.random.chance(0.5);
      if (dies) round.powerCut(at, owner, 15);
      else round.at(at, { kind: "drain", node: owner, downUs: round.us(15) });
      round.expectStarts(at, at + 10, dies ? 1 : 0, ["vm1", "vm2"]);
      // vm3 is configured to restart instead of migrating live.
      round.expectStarts(at, at + 10, 1, ["vm3"]);
    },
  }),
  inRounds({
    name: "machines-unwell-in-trouble",
    about: "Hosts are unhealthy while VMs move, processes are struck and a host dies.",
    tokens: 13,
    vms: VMS.length,
    play(round) {
      const any = () => round.random.pick(round.ids);
      for (const vm of VMS) {
        if (round.random.chance(0.6)) makeUnhealthy(round, round.between(0, 3), any(), round.between(0.5, 8));
        round.at(round.between(0, 7), { kind: "vm-move", vm, to: any() });
        round.strike(round.between(0, 7));
      }
      round.powerCut(round.between(0, 7), any(), round.between(0.3, 4));
    },
  }),
  inRounds({
    name: "machines-restart",
    about:
      "Quorate is restarted on all hosts, process by process; in half of the rounds something dies at any step of it.",
    tokens: 38,
    vms: VMS.length,
    play(round) {
      const from = 4;
      const steps = round
        .shuffled()
        .slice(0, 5)
        .flatMap((node) =>
          (["distributor", "actuator", "evaluator", "membership"] as const).map((process) => ({
            node,
            process,
          })),
        );
      const victim = round.random.chance(0.5) ? round.random.pick(steps) : null;
      for (const [index, step] of steps.entries()) {
        const at = from + 1.3 * index;
        // The downtime is short because the successor has already loaded its program.
        round.at(at, { kind: "crash", ...step, downUs: round.us(round.between(0.01, 0.1)) });
        if (victim === null) round.at(at + round.between(0, 1), { kind: "expect-reached" });
        if (step !== victim) continue;
        round.strike(at);
        round.powerCut(at + round.between(0, 0.3), step.node, 3);
      }
      if (victim === null) round.expectStarts(from, from + 1.3 * steps.length + 2, 0);
    },
  }),
];

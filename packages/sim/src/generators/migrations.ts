/** Cases for the handover at the end of a live migration (ADR 97). */
import type { NodeId } from "@quorate/contracts";
import type { Generator } from "./generator.ts";
import { inRounds, type Round } from "./rounds.ts";

const VM = "vm1";
const ROUND_TOKENS = 10;
/** When the migration is ordered, in tokens. The VM has been moved to the source by then. */
const AT = 2.5;
const MOVE_US = 1_100_000;
const PREPARED_US = 150_000;
const SOURCE_STEPS = ["shut-gates", "save-records", "destroy-instance"];
const TARGET_STEPS = ["save-records", "resume-instance"];

type Roles = { source: NodeId; target: NodeId; during: () => number };

function migrationCase(name: string, about: string, play: (round: Round, roles: Roles) => void): Generator {
  const base = inRounds({
    name: `migration-${name}`,
    about,
    tokens: ROUND_TOKENS,
    vms: 1,
    play(round) {
      round.assignRoles();
      const [source = 1, target = 2] = round.shuffled();
      round.at(0.7, { kind: "vm-move", vm: VM, to: source });
      round.at(AT, { kind: "vm-move", vm: VM, to: target });
      play(round, { source, target, during: () => AT + round.between(0, round.toTokens(MOVE_US)) });
    },
  });
  return { ...base, generate: (input) => ({ ...base.generate(input), relocateAfterUs: 10 * input.tokenUs }) };
}

const stopped = migrationCase(
  "stopped",
  "A VM is stopped during its live migration. Its guest ignores that, and runs on when the stop is withdrawn.",
  (round, { source, during }) => {
    for (const node of round.ids) round.at(AT, { kind: "shutdown-ignored", node, forUs: round.us(6) });
    round.at(during(), { kind: "vm-command", vm: VM, command: "stop", via: source });
    round.at(AT + 4, { kind: "vm-command", vm: VM, command: "start", via: source });
    round.expectStarts(AT, ROUND_TOKENS - 0.1, 0, [VM]);
  },
);

export const migrations: readonly Generator[] = [
  { ...stopped, generate: (input) => ({ ...stopped.generate(input), shutdownGraceUs: null }) },
  migrationCase(
    "crash",
    "The failover-actuator of the source, the target or both crashes during a live migration. The guest is not restarted.",
    (round, { source, target, during }) => {
      for (const node of round.random.pick([[source], [target], [source, target]])) {
        // Traps can strike one after the other, also those of earlier rounds, and all must be over within the round.
        const tokens = round.random.pick([0.05, round.between(0.05, 1.5)]);
        // The steps of the handover follow each other within milliseconds, so a random time would miss them.
        const effect = round.random.pick(node === source ? SOURCE_STEPS : TARGET_STEPS);
        const point = { effect, side: round.random.pick(["before", "after"] as const), skip: 0 };
        round.oneOf(
          () => round.crash(during(), node, "actuator", tokens),
          () => round.trap(AT + round.toTokens(PREPARED_US), node, "actuator", point, "crash", tokens),
        );
      }
      round.expectStarts(AT, ROUND_TOKENS - 0.1, 0, [VM]);
    },
  ),
  migrationCase(
    "paused",
    "A host stops while its VM is paused by another program, and a failover-actuator may crash. The guest is not restarted.",
    (round, { target, during }) => {
      const pausedAt = AT + 2;
      round.at(pausedAt, { kind: "vm-pause", vm: VM, forUs: round.us(round.between(0.2, 3.5)) });
      round.at(pausedAt + 0.3, { kind: "drain", node: target, downUs: round.us(0.5) });
      const node = round.random.pick(round.ids);
      if (round.random.chance(0.5)) round.crash(during() + 2.3, node, "actuator", 0.05);
      round.expectStarts(AT, ROUND_TOKENS - 0.1, 0, [VM]);
    },
  ),
  migrationCase(
    "unseen-end",
    "The source's failover-actuator crashes, and the guest dies before it is back. The target does not resume with outdated memory.",
    (round, { source, during }) => {
      const at = during();
      round.crash(at, source, "actuator", 1.5);
      round.at(at + 1, { kind: "vm-end", vm: VM, node: source });
    },
  ),
  migrationCase(
    "faults",
    "Hosts are cut off, stall, fill their disks or die during a live migration.",
    (round, roles) => {
      const { source, target, during } = roles;
      for (let count = round.random.between(1, 3); count > 0; count -= 1) {
        const node = round.random.pick([source, target, round.master]);
        round.oneOf(
          () =>
            round.crash(
              during(),
              node,
              round.random.pick(["actuator", "all"] as const),
              round.between(0.05, 3),
            ),
          () => round.pause(during(), node, "actuator", round.between(0.1, 3)),
          () => round.isolate(during(), node, round.between(0.1, 3)),
          () => round.delay(during(), "kernel-slow", node, 0.1, 1),
          () => round.diskFull(during(), node, round.between(0.5, 3)),
          () => round.powerCut(during(), node, round.between(0.5, 3)),
          () => round.at(during(), { kind: "move", target: round.random.pick(round.ids) }),
          () => round.at(during() + 0.5, { kind: "vm-move", vm: VM, to: source }),
        );
      }
    },
  ),
];

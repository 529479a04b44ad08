/** Cases for a move with disks (ADR 117). */
import type { NodeId } from "@quorate/contracts";
import type { NodeRef, WatchdogSetup } from "../schedule.ts";
import { LOCAL_DISK } from "../vm/initial-records.ts";
import type { Generator } from "./generator.ts";
import { inRounds, type Round } from "./rounds.ts";

const VM = "vm1";
const ROUND_TOKENS = 18;
/** When the move is ordered, in tokens. The VM has been moved to the source by then. */
const AT = 4;
const MOVE_US = 1_300_000;
const PREPARED_US = 150_000;
const SOURCE_STEPS = ["migrate-instance", "shut-gates", "save-records", "destroy-instance", "delete-images"];
const TARGET_STEPS = ["receive-instance", "save-records", "resume-instance", "settle-arrival"];

type Roles = { source: NodeId; target: NodeId; during: () => number };

function diskMoveCase(
  name: string,
  about: string,
  play: (round: Round, roles: Roles) => void,
  { withDisks = true, ...setup }: { withDisks?: true | "nfs"; watchdog?: WatchdogSetup } = {},
): Generator {
  return inRounds({
    name: `disk-move-${name}`,
    about,
    tokens: ROUND_TOKENS,
    vms: 1,
    setup: { vmRecords: { [VM]: LOCAL_DISK }, ...setup },
    play(round) {
      round.assignRoles();
      const [source = 1, target = 2] = round.shuffled();
      round.at(0.7, { kind: "vm-move", vm: VM, to: source, withDisks: true });
      round.at(AT, { kind: "vm-move", vm: VM, to: target, withDisks });
      play(round, { source, target, during: () => AT + round.between(0, round.toTokens(MOVE_US)) });
    },
  });
}

/** The steps of the handover follow each other within milliseconds, so a random time would miss them. */
function crashAtStep(round: Round, node: NodeId, steps: readonly string[], tokens: number): void {
  const point = {
    effect: round.random.pick(steps),
    side: round.random.pick(["before", "after"] as const),
    skip: round.random.pick([0, 0, 1]),
  };
  round.trap(
    AT + round.toTokens(round.random.pick([0, PREPARED_US])),
    node,
    "actuator",
    point,
    "crash",
    tokens,
  );
}

const rollingReboot = inRounds({
  name: "disk-move-reboot",
  about:
    "All hosts are rebooted in turn. A VM with a local disk leaves each with its disk, and is not restarted.",
  tokens: 41,
  vms: 1,
  setup: { vmRecords: { [VM]: LOCAL_DISK } },
  play(round) {
    round.at(1, { kind: "rolling-reboot", via: round.random.pick(round.ids) });
    round.expectStarts(1, 40, 0, [VM]);
    if (round.ids.length === 3) round.at(40, { kind: "expect-taken-down", hosts: 3 });
  },
});

const stopped = diskMoveCase(
  "stopped",
  "A stopped VM is moved with its disks while hosts and processes fail, and is started in the end, or during the move.",
  (round, { source, target, during }) => {
    const command = (at: number, name: "start" | "stop" | "hold" | "end-hold", via: NodeRef) =>
      round.at(at, { kind: "vm-command", vm: VM, command: name, via });
    command(AT - 1.5, "stop", source);
    for (let count = round.random.between(0, 2); count > 0; count -= 1) {
      const node = round.random.pick([source, target, round.master]);
      const tokens = round.between(0.05, 3);
      round.oneOf(
        () => round.crash(during(), node, round.random.pick(["actuator", "all"] as const), tokens),
        () => crashAtStep(round, source, ["start-instance", ...SOURCE_STEPS], tokens),
        () => crashAtStep(round, target, TARGET_STEPS, tokens),
        () => round.pause(during(), node, "actuator", tokens),
        () => round.isolate(during(), node, tokens),
        () => round.diskFull(during(), node, tokens),
        () => round.powerCut(during(), node, 0.5 + tokens),
        () => round.at(during(), { kind: "move", target: round.random.pick(round.ids) }),
        () => round.at(during() + 0.5, { kind: "vm-move", vm: VM, to: source, withDisks: true }),
        () => command(during(), "start", node),
        () => command(during(), "hold", source),
      );
    }
    for (const via of round.ids) {
      command(AT + 8, "end-hold", via);
      command(AT + 9, "start", via);
    }
  },
);

export const diskMoves: readonly Generator[] = [
  rollingReboot,
  stopped,
  diskMoveCase(
    "stopped-unclaimed",
    "The target of a stopped VM cannot store its claim, and loses its power. Nobody starts the VM afterwards.",
    (round, { source, target, during }) => {
      round.at(AT - 1.5, { kind: "vm-command", vm: VM, command: "stop", via: source });
      const at = during();
      round.diskFull(at, target, 2);
      round.powerCut(at + round.between(0.5, 2), target, round.between(0.5, 3));
      if (round.random.chance(0.3)) round.crash(at + round.between(0, 6), round.master, "actuator", 0.5);
    },
  ),
  diskMoveCase(
    "crash",
    "The failover-actuator of the source, the target or both crashes during a move with disks. The guest is not restarted.",
    (round, { source, target, during }) => {
      for (const node of round.random.pick([[source], [target], [source, target]])) {
        const tokens = round.random.pick([0.05, round.between(0.05, 1.5)]);
        round.oneOf(
          () => round.crash(during(), node, "actuator", tokens),
          () => crashAtStep(round, node, node === source ? SOURCE_STEPS : TARGET_STEPS, tokens),
        );
      }
      round.expectStarts(AT, ROUND_TOKENS - 0.1, 0, [VM]);
    },
  ),
  diskMoveCase(
    "unheard-claim",
    "The target takes the VM over while the others do not hear it, and may lose its power. An operator says that it is off.",
    (round, { source, target, during }) => {
      const at = during();
      round.cut(at, target, "out", "all", 9);
      round.powerCut(at + 1, target, 8);
      for (const after of [4, 6]) round.at(at + after, { kind: "confirm-off", node: target });
      if (round.random.chance(0.5))
        round.crash(at + round.between(0, 3), round.random.pick([source, round.master]), "all", 0.5);
    },
  ),
  diskMoveCase(
    "nfs",
    "The target of a move onto NFS is cut off or loses its power, and the VM may fail over. It may be stopped for the move.",
    (round, { source, target, during }) => {
      const at = during() + round.random.pick([0, 0, 1]);
      if (round.random.chance(0.25)) {
        round.at(AT - 1.5, { kind: "vm-command", vm: VM, command: "stop", via: source });
        for (const via of round.ids) round.at(AT + 5, { kind: "vm-command", vm: VM, command: "start", via });
      }
      round.oneOf(
        () => round.isolate(at, target, 9),
        () => {
          const point = { effect: "delete-images", side: "before", skip: 0 } as const;
          round.trap(AT, source, "actuator", point, "crash", 2.5);
          round.powerCut(AT + round.toTokens(MOVE_US), target, 8);
          round.at(AT + 6, { kind: "confirm-off", node: target });
        },
        () => {
          round.cut(at, target, "out", "all", 9);
          round.powerCut(at + round.random.pick([0, 1]), target, 8);
          for (const after of [4, 6]) round.at(at + after, { kind: "confirm-off", node: target });
        },
      );
      if (round.random.chance(0.5))
        round.crash(at + round.between(-1, 3), round.random.pick([source, round.master]), "all", 0.5);
    },
    { withDisks: "nfs" },
  ),
  diskMoveCase(
    "nfs-watchdog",
    "A VM moves onto NFS and on from there between hosts with watchdogs, whose failover-actuator may crash. The guest is not restarted.",
    (round, { target, during }) => {
      if (round.random.chance(0.5)) round.crash(during(), target, "actuator", 0.05);
      round.expectStarts(AT, ROUND_TOKENS - 0.1, 0, [VM]);
    },
    { withDisks: "nfs", watchdog: { timeoutUs: 5_000_000, expiries: 1 } },
  ),
  diskMoveCase(
    "faults",
    "Hosts are cut off, stall, fill their disks or die during a move with disks, and the VM ends or is given commands.",
    (round, { source, target, during }) => {
      for (let count = round.random.between(1, 3); count > 0; count -= 1) {
        const node = round.random.pick([source, target, round.master]);
        round.oneOf(
          () =>
            round.crash(
              during(),
              node,
              round.random.pick(["actuator", "distributor", "all"] as const),
              round.between(0.05, 3),
            ),
          () => round.pause(during(), node, "actuator", round.between(0.1, 3)),
          () => round.isolate(during(), node, round.between(0.1, 3)),
          () =>
            round.delay(
              AT,
              round.random.pick(["disk-slow", "bus-slow", "kernel-slow"] as const),
              node,
              0.3,
              2,
            ),
          () => round.diskFull(during(), node, round.between(0.5, 3)),
          () => round.powerCut(during(), node, round.between(0.5, 3)),
          () => round.at(during(), { kind: "vm-end", vm: VM, node: round.random.pick([source, target]) }),
          () => round.at(during(), { kind: "move", target: round.random.pick(round.ids) }),
          () => round.at(during() + 0.5, { kind: "vm-move", vm: VM, to: source, withDisks: true }),
          () => round.at(during(), { kind: "drain", node, downUs: round.us(1) }),
          () => {
            round.at(during(), { kind: "vm-command", vm: VM, command: "stop", via: source });
            for (const via of round.ids)
              round.at(AT + 8, { kind: "vm-command", vm: VM, command: "start", via });
          },
        );
      }
    },
  ),
];

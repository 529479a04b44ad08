/** Cases for VMs that run on after their host's node lease has ended (ADR 94). */
import type { NodeId } from "@quorate/contracts";
import type { FaultAction } from "../schedule.ts";
import { ids, sorted } from "./draw.ts";
import type { Generator } from "./generator.ts";
import { mixed } from "./mixed.ts";
import { gatherVms } from "./narrow/vms.ts";
import { inRounds, type Round, VMS } from "./rounds.ts";
import { withVms } from "./vms.ts";

const WAIT_TOKENS = 10;
const ROUND_TOKENS = 40;
/** When the trouble begins, in tokens. All VMs have been moved to one host by then. */
const AT = 10;
/** The bus may take this long to reconnect, whatever the token. */
const BUS_US = 3_500_000;
const SETTLE_US = 500_000;
/** The chance that the host with the VMs is the master, in cases that need two different hosts. */
const NEVER = 0;

type Roles = { host: NodeId; master: NodeId; other: NodeId };

function graceCase(
  name: string,
  about: string,
  play: (round: Round, roles: Roles) => void,
  masterChance = 0.5,
): Generator {
  const base = inRounds({
    name: `grace-${name}`,
    about,
    tokens: ROUND_TOKENS,
    vms: VMS.length,
    once: true,
    play(round) {
      const { master, others } = round.assignRoles();
      const host = round.random.chance(masterChance) ? master : others[0];
      gatherVms(round, host);
      play(round, { host, master, other: others[1] });
    },
  });
  return {
    ...base,
    generate: (input) => ({ ...base.generate(input), relocateAfterUs: WAIT_TOKENS * input.tokenUs }),
  };
}

const unnoticedCase = graceCase(
  "unnoticed",
  "Up to three times, a host is cut off, the switches are down, or Quorate's processes stall or are killed, for up to five tokens. No VM notices.",
  (round, { host }) => {
    const process = round.random.pick(["all", "membership", "evaluator", "actuator"] as const);
    const trouble = round.random.pick<(at: number, tokens: number) => void>([
      (at, tokens) => round.isolate(at, host, tokens),
      (at, tokens) => round.at(at, { kind: "switch-down", forUs: round.us(tokens) }),
      (at, tokens) => round.pause(at, host, process, tokens),
      (at, tokens) => round.crash(at, host, process, tokens),
      (at, tokens) => round.crash(at, host, "all", tokens),
    ]);
    const everyTokens = 6.5 + round.toTokens(BUS_US);
    for (let at = AT; at + everyTokens <= ROUND_TOKENS; at += everyTokens) trouble(at, round.between(1, 5));
    for (const vm of VMS)
      round.at(AT - 0.5, { kind: "expect-unbroken", vm, forUs: round.us(ROUND_TOKENS - AT) });
  },
);

const unnoticed: Generator = {
  ...unnoticedCase,
  generate: (input) => ({
    ...unnoticedCase.generate(input),
    relocateAfterUs: 7 * input.tokenUs + BUS_US,
  }),
};

const flapping = graceCase(
  "flapping",
  "A host is cut off again just after its readmission, before the master has given it a grace again. No VM notices.",
  (round, { host }) => {
    round.isolate(AT, host, 2);
    round.isolate(AT + 3 + round.between(0, 0.8), host, 1.5);
    for (const vm of VMS) round.at(AT - 0.5, { kind: "expect-unbroken", vm, forUs: round.us(20) });
  },
);

const edge = graceCase(
  "edge",
  "A host returns about when its VMs' gates close, while processes restart or the master's local messages are late.",
  (round, { host, master, other }) => {
    const endAt = WAIT_TOKENS - round.toTokens(SETTLE_US);
    const tokens = endAt - round.between(-0.5, 3);
    round.isolate(AT, host, tokens);
    // Without relocate_after, only the grace keeps the master from starting the VMs.
    if (round.random.chance(0.7))
      for (const vm of VMS) round.at(AT + 3, { kind: "vm-command", vm, command: "wait-none", via: other });
    const at = AT + round.between(1, WAIT_TOKENS);
    round.oneOf(
      () => undefined,
      () => round.at(AT + 2, { kind: "switch-down", forUs: round.us(WAIT_TOKENS) }),
      () => round.crash(at, host, round.random.pick(["actuator", "all"] as const), round.between(0.05, 1)),
      () => round.crash(at, master, "actuator", round.between(0.05, 0.3)),
      () => round.delay(AT + tokens, "bus-slow", master, round.between(0.2, 1), 4),
      () =>
        round.at(AT + tokens + round.between(0.5, 1.5), {
          kind: "bus-loss",
          node: master,
          downUs: round.us(0.5),
        }),
      () => round.isolate(AT + tokens + round.between(0.5, 2), host, WAIT_TOKENS + 2),
    );
  },
);

const lastMoment = graceCase(
  "last-moment",
  "A host is readmitted just before its VMs' gates close. The master's failover-actuator stalls, and so misses that.",
  (round, { host, master, other }) => {
    const endAt = AT + WAIT_TOKENS - round.toTokens(SETTLE_US);
    round.isolate(AT, host, endAt - AT - round.between(1.3, 2.2));
    for (const vm of VMS) round.at(AT + 3, { kind: "vm-command", vm, command: "wait-none", via: other });
    const tokens = round.between(0.4, 0.8);
    round.pause(endAt - tokens - round.between(0, 0.2), master, "actuator", tokens);
  },
  NEVER,
);

const changed = graceCase(
  "changed",
  "A VM's relocate_after is raised or lowered, or the VM is forgotten and its disk reused, about when its host is cut off. The master may change.",
  (round, { host, master, other }) => {
    const command = (at: number, vm: string, what: "wait-none" | "wait-long" | "forget" | "define") =>
      round.at(at, { kind: "vm-command", vm, command: what, via: other });
    command(AT - round.between(0, 1.5), "vm1", "wait-long");
    command(AT + round.between(-1, 4), "vm1", "wait-none");
    command(AT + round.between(-2.5, 2), "vm2", "wait-none");
    command(AT + 3, "vm3", "forget");
    command(AT + 3.5, round.random.pick(["vm3", "vm3-next"]), "define");
    // Without the bus, a host that still has its lease goes on with the grace that it was given last.
    if (round.random.chance(0.4)) round.at(AT - 3, { kind: "routes-down", node: host, forUs: round.us(6) });
    // So does one whose renewals fail.
    else if (round.random.chance(0.5)) round.delay(AT - 3, "kernel-slow", host, 3, 3);
    round.isolate(AT, host, 25);
    if (host !== master && round.canLead(other) && round.random.chance(0.5))
      round.at(AT + round.between(1, 6), { kind: "move", target: other });
  },
);

const unlisted = graceCase(
  "unlisted",
  "A host that is only cut off is removed from the node list while its VMs run on. The master may change.",
  (round, { host, master, other }) => {
    round.isolate(AT, host, 15);
    round.at(AT + 0.5, { kind: "remove-node", node: host, offAfterUs: round.us(14) });
    if (host !== master && round.canLead(other) && round.random.chance(0.5))
      round.at(AT + round.between(2, 6), { kind: "move", target: other });
  },
);

const otherVotes = graceCase(
  "other-votes",
  "A host has long had its lease without one of the others. It is cut off, and that other host gets a majority of the votes and becomes master.",
  (round, { host, other }) => {
    const lostAt = AT + WAIT_TOKENS + 2;
    round.cut(AT, host, "both", [other], 26);
    round.isolate(lostAt, host, 14);
    round.at(lostAt + 1.3, { kind: "set-votes", node: other, votes: round.ids.length });
    if (round.canLead(other)) round.at(lostAt + round.between(3, 6), { kind: "move", target: other });
  },
  NEVER,
);

const mixedBase = withVms(mixed);

const mixedCase: Generator = {
  ...mixedBase,
  name: "grace-mixed",
  about: `${mixedBase.about}, while relocate_after changes`,
  generate(input) {
    const { random, tokenUs, faultUs } = input;
    const schedule = mixedBase.generate(input);
    const own: FaultAction[] = [];
    for (let atUs = 3 * tokenUs; atUs < faultUs; atUs += random.between(1, 8 * tokenUs)) {
      const command = random.pick(["wait-none", "wait-long", "wait-default"] as const);
      own.push({ atUs, kind: "vm-command", vm: random.pick(VMS), command, via: random.pick(ids(input)) });
    }
    return { ...schedule, relocateAfterUs: 6 * tokenUs, actions: sorted([...schedule.actions, ...own]) };
  },
};

export const leaseGrace: readonly Generator[] = [
  unnoticed,
  flapping,
  edge,
  lastMoment,
  changed,
  unlisted,
  otherVotes,
  mixedCase,
];

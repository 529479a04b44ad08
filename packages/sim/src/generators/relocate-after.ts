import type { NodeId } from "@quorate/contracts";
import type { Generator } from "./generator.ts";
import { gatherVms, narrowVms } from "./narrow/vms.ts";
import { inRounds, type Round, VMS } from "./rounds.ts";

const WAIT_TOKENS = 10;
/** When the host is lost, in tokens. All VMs have been moved to it by then. */
const LOST_AT = 10;
/** The bus may take 3 s to reconnect, and a start waits for `storage_settle`. */
const RECOVERY_US = 5_000_000;

/** Sets `relocate_after` to this many tokens. In half of the runs the VMs have no lease grace, and so are paused meanwhile. */
export function withWait(base: Generator, tokens: number, name = `${base.name}-waiting`): Generator {
  return {
    ...base,
    name,
    about: name === base.name ? base.about : `${base.about} (with relocate_after)`,
    generate(input) {
      const schedule = { ...base.generate(input), relocateAfterUs: tokens * input.tokenUs };
      if (input.random.chance(0.5)) return schedule;
      return { ...schedule, actions: [{ atUs: 0, kind: "no-grace" }, ...schedule.actions] };
    },
  };
}

function lostHostCase(name: string, about: string, play: (round: Round) => void): Generator {
  return withWait(
    inRounds({ name, about, tokens: 40, vms: VMS.length, once: true, play }),
    WAIT_TOKENS,
    name,
  );
}

/** Puts all VMs on the master or on another host, and returns that host first. */
function placeVms(round: Round): { host: NodeId; master: NodeId; others: NodeId[] } {
  const { master, others } = round.assignRoles();
  const host = round.random.chance(0.5) ? master : others[0];
  gatherVms(round, host);
  return { host, master, others: others.filter((node) => node !== host) };
}

/** Sometimes hands the mastership over while the VMs wait, so that another master must continue the wait. */
function mayMoveMaster(round: Round, { host, master, others }: ReturnType<typeof placeVms>): void {
  const target = others.find((node) => round.canLead(node));
  if (host !== master && target !== undefined && round.random.chance(0.5))
    round.at(LOST_AT + round.between(2, 8), { kind: "move", target });
}

const blip = lostHostCase(
  "machines-blip",
  "A host is cut off for less than relocate_after, perhaps while another one is dead or the master changes; its VMs keep their memory.",
  (round) => {
    const placed = placeVms(round);
    const dead = placed.others.at(-1);
    // The last heartbeat may be a quarter of a token before the cut, and rejoining takes a few heartbeats.
    const tokens = round.between(0.5, WAIT_TOKENS - 1);
    if (round.ids.length >= 5 && dead !== undefined && round.random.chance(0.7))
      round.powerCut(LOST_AT - 2, dead, 30);
    else mayMoveMaster(round, placed);
    round.isolate(LOST_AT, placed.host, tokens);
    round.expectStarts(LOST_AT, LOST_AT + WAIT_TOKENS + 2 + round.toTokens(RECOVERY_US), 0);
  },
);

const loss = lostHostCase(
  "machines-lost-host",
  "A host is lost for good, or is only heard; its VMs start elsewhere when relocate_after ends. If it reboots they start sooner.",
  (round) => {
    const placed = placeVms(round);
    const kind = round.random.pick(["dead", "deaf", "reboots"] as const);
    if (kind === "reboots") {
      round.powerCut(LOST_AT, placed.host, 2);
      // Without its failover-actuator the host reports nothing and is not readmitted, so only its boot id shows the
      // reboot. That does not end a lease grace.
      if (round.random.chance(0.5)) {
        round.withoutGrace();
        round.crash(LOST_AT + 2.9, placed.host, "actuator", 20);
      }
      // With a short token the bus alone may take as long as the wait.
      const dueAt = Math.max(WAIT_TOKENS - 1, 4 + round.toTokens(RECOVERY_US));
      return round.expectStarts(LOST_AT, LOST_AT + dueAt, 1);
    }
    if (kind === "dead") round.powerCut(LOST_AT, placed.host, 29);
    else round.cut(LOST_AT, placed.host, "in", "all", 29);
    mayMoveMaster(round, placed);
    const dueAt = LOST_AT + WAIT_TOKENS + 3 + round.toTokens(1_000_000);
    round.expectStarts(LOST_AT, dueAt, 1);
    round.expectStarts(LOST_AT + WAIT_TOKENS - 0.5, dueAt, 1);
  },
);

const nowhereElse = lostHostCase(
  "machines-nowhere-else",
  "A host is cut off for longer than relocate_after, while no other one can take its VMs. They keep their memory, also under a new master.",
  (round) => {
    const { host } = placeVms(round);
    const tokens = WAIT_TOKENS + round.between(3, 6);
    for (const node of round.ids.filter((each) => each !== host))
      round.at(LOST_AT - 2, { kind: "storage-gone", node, forUs: round.us(31) });
    round.isolate(LOST_AT, host, tokens);
    round.expectStarts(LOST_AT, 39, 0);
  },
);

const BOOT_GRACE_TOKENS = 18;

const latePortRounds = inRounds({
  name: "machines-late-port",
  about:
    "The switch reboots, and one host's port returns later than relocate_after, or never; its VMs wait for boot_grace. If the master dies instead, they do not, however slow the election is.",
  tokens: 40,
  vms: VMS.length,
  once: true,
  play(round) {
    const { host, master, others } = placeVms(round);
    const backAt = LOST_AT + round.between(3, 5);
    const slack = 1 + round.toTokens(RECOVERY_US);
    if (host === master && round.random.chance(0.5)) {
      round.powerCut(LOST_AT, host, 29);
      // Nobody is elected while the votes cannot be stored.
      for (const node of others)
        round.at(LOST_AT, { kind: "disk-full", node, forUs: round.us(backAt - LOST_AT) });
      return round.expectStarts(LOST_AT, LOST_AT + WAIT_TOKENS + slack, 1);
    }
    for (const node of round.ids) round.isolate(LOST_AT, node, backAt - LOST_AT);
    const returns = round.random.chance(0.7);
    const lateBy = returns ? round.between(WAIT_TOKENS, BOOT_GRACE_TOKENS - 2) : BOOT_GRACE_TOKENS + slack;
    round.isolate(LOST_AT, host, backAt - LOST_AT + lateBy);
    round.expectStarts(LOST_AT, backAt + BOOT_GRACE_TOKENS + slack, returns ? 0 : 1);
  },
});

const latePort = withWait(
  {
    ...latePortRounds,
    generate: (input) => ({
      ...latePortRounds.generate(input),
      bootGraceUs: BOOT_GRACE_TOKENS * input.tokenUs,
    }),
  },
  WAIT_TOKENS,
  latePortRounds.name,
);

const staleClaim = lostHostCase(
  "machines-stale-claim",
  "A host returns in time and reports that it is clean, but is cut off again until its VMs run elsewhere; its failover-actuator hangs meanwhile, so the report stands. The master's processes may restart at any time.",
  (round) => {
    const { master, others } = round.assignRoles();
    const [host] = others;
    gatherVms(round, host);
    const backAt = LOST_AT + 4;
    // Readmission takes a token, and the report must be made before that.
    const hangsAt = backAt + round.between(0.4, 0.9);
    round.isolate(LOST_AT, host, backAt - LOST_AT);
    round.pause(hangsAt, host, "actuator", WAIT_TOKENS + 8);
    round.isolate(hangsAt, host, WAIT_TOKENS + 3);
    const restart = (process: "actuator" | "evaluator") => () =>
      round.crash(hangsAt + round.between(1, WAIT_TOKENS + 7), master, process, round.between(0.05, 0.3));
    round.oneOf(() => undefined, restart("actuator"), restart("actuator"), restart("evaluator"));
  },
);

const overtaken = inRounds({
  name: "machines-overtaken",
  about:
    "The master starts a lost host's VMs itself and dies before anyone hears of it; the host returns and learns of its removal from the next master.",
  tokens: 30,
  vms: VMS.length,
  once: true,
  play(round) {
    const { master, others } = round.assignRoles();
    const [host, ...voters] = others;
    gatherVms(round, host);
    const diesAt = LOST_AT + 2 + round.toTokens(1_000_000);
    round.isolate(LOST_AT, host, diesAt - LOST_AT + round.between(0.5, 2));
    // Without their failover-actuators the others vote, but store none of the master's records.
    for (const voter of voters) round.crash(LOST_AT + 0.5, voter, "actuator", diesAt - LOST_AT - 0.4);
    round.powerCut(diesAt, master, 12);
  },
});

/**
 * `machines-heir` tests when an old instance may be trusted, so it also runs with a `relocate_after` that ends within
 * the round.
 */
const heirWithWait = narrowVms
  .filter(({ name }) => name === "machines-heir")
  .map((base) => withWait(base, 2));

export const relocateAfter: readonly Generator[] = [
  blip,
  loss,
  nowhereElse,
  latePort,
  staleClaim,
  overtaken,
  ...heirWithWait,
];

/** Cases for `vm restart` (ADR 112). */
import type { Generator } from "./generator.ts";
import { inRounds } from "./rounds.ts";

const VM = "vm1";
const ROUND_TOKENS = 14;
/** When the restart is ordered, in tokens. */
const AT = 3;

export const restarts: readonly Generator[] = [
  inRounds({
    name: "restart-repeated",
    about:
      "The order of a restart is repeated, and the master may change meanwhile. The guest is restarted once.",
    tokens: ROUND_TOKENS,
    vms: 1,
    play(round) {
      const { others } = round.assignRoles();
      const repeatsAfterUs = [round.between(0, 1), 2, 4, 6].map((tokens) => round.us(tokens));
      round.at(AT, { kind: "vm-restart", vm: VM, repeatsAfterUs });
      if (round.random.chance(0.5)) round.at(AT + round.between(0, 1), { kind: "move", target: others[0] });
      round.expectStarts(AT, ROUND_TOKENS - 0.1, 1, [VM]);
    },
  }),
];

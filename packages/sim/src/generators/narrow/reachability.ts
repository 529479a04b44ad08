import type { NodeId } from "@quorate/contracts";
import type { Generator } from "../generator.ts";
import { inRounds, type Round } from "../rounds.ts";

/** The ring that uses the interface of the cluster address. */
const ADDRESS_RING = 0;

function silence(
  round: Round,
  fromTokens: number,
  node: NodeId,
  tokens: number,
  direction = round.random.pick(["both", "in", "out"] as const),
): void {
  const forUs = round.us(tokens);
  round.at(fromTokens, { kind: "cut", node, direction, peers: "all", rings: [ADDRESS_RING], forUs });
}

const portSilent = inRounds({
  name: "address-port-silent",
  about: "The master's port under the address goes silent, both ways or one, and comes and goes afterwards.",
  tokens: 13,
  // If another port failed soon afterwards, every node would have been tried already and the master would wait instead
  // of handing over.
  once: true,
  play(round) {
    const { master } = round.assignRoles();
    if (!round.hasSpareRing) return;
    const at = 1.5 + round.between(0, 0.3);
    silence(round, at, master, 3);
    round.at(at + 1.7, { kind: "expect-reached" });
    // From here on the port flaps. The mastership has moved once and must not move again.
    const moved = `master:moved${round.number}` as const;
    round.expect(at + 1.8, moved);
    for (const later of [3.5, 6]) silence(round, at + later, master, round.between(0.6, 2));
    for (const later of [5, 7.5, 9]) round.expect(at + later, moved);
  },
});

const switchGone = inRounds({
  name: "address-switch-gone",
  about: "The whole network of the address is gone: no host would do better, and the role stays.",
  tokens: 9,
  play(round) {
    const { master } = round.assignRoles();
    if (!round.hasSpareRing) return;
    const at = 1.5 + round.between(0, 0.3);
    for (const node of round.ids) silence(round, at, node, 4, "both");
    for (const later of [1.4, 2, 4.1, 5.5]) round.expect(at + later, master);
  },
});

/**
 * Cases in which the network of the cluster address fails. They run only when named, because most generated clusters
 * have one ring.
 */
export const narrowReach: readonly Generator[] = [portSilent, switchGone].map((spec) => ({
  ...spec,
  weight: 0,
}));

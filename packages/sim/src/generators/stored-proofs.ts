/** Ungated VMs beside a host that was confirmed off or was stopped, while the master changes (ADR 115). */
import type { Generator } from "./generator.ts";
import { type Round, withFixedRoles } from "./rounds.ts";

const setup = { vmRecords: { vm1: { gated: false }, vm2: { gated: false } } };

function confirmOff(round: Round, tokens: number): void {
  round.powerCut(1, 2, tokens);
  round.at(round.between(4.5, 5), { kind: "confirm-off", node: 2 });
}

function depart(round: Round, tokens: number): void {
  round.at(1, { kind: "drain", node: 2, downUs: round.us(tokens), powersOff: true });
}

function replaceMaster(round: Round, at: number): void {
  if (round.canLead(3) && round.random.chance(0.6)) round.at(at, { kind: "move", target: 3 });
  else round.crash(at, 1, "actuator", 0.1);
}

function outlastsMaster(name: string, about: string, leave: (round: Round, tokens: number) => void) {
  return withFixedRoles({
    name,
    about,
    setup,
    play(round) {
      leave(round, 32);
      replaceMaster(round, 14);
      round.at(19, { kind: "vm-end", vm: "vm1" });
      round.expectStarts(18, 30, 1, ["vm1"]);
    },
  });
}

const revoked = withFixedRoles({
  name: "proof-revoked",
  about:
    "Such a host returns while commits are slow, and gets a VM. It is then cut off, and the master changes.",
  setup,
  play(round) {
    round.random.pick([confirmOff, depart])(round, round.between(4, 9));
    const [at, tokens] = [round.between(4, 11), round.between(1, 9)];
    round.oneOf(
      () => round.delay(at, "disk-slow", 1, 0.5, tokens),
      () => round.delay(at, "bus-slow", 1, 0.5, tokens),
      () => round.pause(at, 1, "distributor", tokens),
      () => replaceMaster(round, at),
    );
    for (const moveAt of [13, 17]) round.at(moveAt, { kind: "vm-move", vm: "vm2", to: 2 });
    const cutAt = round.between(15, 22);
    round.isolate(cutAt, 2, 12);
    replaceMaster(round, cutAt + round.between(0, 2));
  },
});

export const storedProofs: readonly Generator[] = [
  outlastsMaster(
    "proof-outlasts-master",
    "A later master starts a VM without another confirm-off.",
    confirmOff,
  ),
  outlastsMaster(
    "departure-outlasts-master",
    "A later master starts a VM beside a host that was shut down.",
    depart,
  ),
  revoked,
];

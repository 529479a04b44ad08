/** VMs that run on without a quorum, because they have a local disk or because hosts are stopped in turn (ADR 114). */
import type { NodeId } from "@quorate/contracts";
import { LOCAL_DISK } from "../vm/initial-records.ts";
import type { Generator } from "./generator.ts";
import { inRounds, type Round, withFixedRoles } from "./rounds.ts";

/** vm2 has its disk on node 2. */
const setup = { vmRecords: { vm2: LOCAL_DISK } };

function stop(round: Round, at: number, node: NodeId, tokens: number, how: { powersOff?: true } = {}): void {
  round.at(at, { kind: "drain", node, downUs: round.us(tokens), ...how });
}

const runsOn = withFixedRoles({
  name: "bound-runs-on",
  about: "The host of a VM with a local disk loses its quorum or its Quorate, and the VM does not notice.",
  setup,
  play(round) {
    round.oneOf(
      () => round.isolate(2, 2, 12),
      () => stop(round, 2, 2, 10),
      () => round.crash(2, 2, "actuator", 12),
      () => round.ids.filter((node) => node !== 2).forEach((node) => round.powerCut(2, node, 12)),
    );
    round.at(1, { kind: "expect-unbroken", vm: "vm2", forUs: round.us(34) });
  },
});

const onNat = withFixedRoles({
  name: "bound-by-network",
  about: "A VM on its host's own network runs on while its host is cut off, or has no Quorate.",
  setup: { vmRecords: { vm2: { hostNetworks: ["default"], keepsNetworks: true } } },
  play(round) {
    round.oneOf(
      () => round.isolate(2, 2, 12),
      () => stop(round, 2, 2, 10),
    );
    round.at(1, { kind: "expect-unbroken", vm: "vm2", forUs: round.us(34) });
  },
});

const besideSilentHost = withFixedRoles({
  name: "bound-beside-silent-host",
  about: "The master dies. A VM with a local disk then ends on its healthy host, and is started again there.",
  setup,
  play(round) {
    round.powerCut(1, 1, 30);
    round.oneOf(
      () => round.at(round.between(1, 6), { kind: "vm-end", vm: "vm2" }),
      () => round.powerCut(1, 2, 3),
    );
    round.expectStarts(0.5, 28, 1, ["vm2"]);
  },
});

const redefined = withFixedRoles({
  name: "bound-redefined",
  about: "A VM gets a local disk for its next start, and loses it again just when its host is cut off.",
  play(round) {
    round.at(1, { kind: "vm-command", vm: "vm2", command: "define-local", via: 2 });
    if (round.random.chance(0.5)) round.delay(3.5, "kernel-slow", 2, 1, 2);
    round.at(round.between(3.7, 5), { kind: "vm-command", vm: "vm2", command: "define", via: 1 });
    round.isolate(4, 2, 12);
  },
});

/** Cuts the power of as many hosts as the quorum can spare. Returns the host that then takes it away, and another. */
function leaveBareQuorum(round: Round, tokens: number): { leaving: NodeId; last: NodeId } {
  const { few, rest } = round.minority();
  const [leaving, last] = rest;
  if (leaving === undefined || last === undefined) throw new Error("too few nodes");
  for (const vm of ["vm1", "vm2"]) round.at(0.7, { kind: "vm-move", vm, to: last });
  for (const node of few) round.powerCut(4, node, tokens);
  return { leaving, last };
}

const inTurn = inRounds({
  name: "departure-in-turn",
  about: "Hosts are powered off one after the other. The last one's guests run on, and then shut down.",
  tokens: 41,
  vms: 2,
  once: true,
  play(round) {
    const { leaving, last } = leaveBareQuorum(round, 36);
    stop(round, 7, leaving, 22, { powersOff: true });
    if (round.random.chance(0.3)) round.crash(22, last, "actuator", 1);
    for (const vm of ["vm1", "vm2"]) round.at(6, { kind: "expect-unbroken", vm, forUs: round.us(20) });
    stop(round, 27, last, 5, { powersOff: true });
  },
});

const quorumReturns = inRounds({
  name: "departure-and-return",
  about:
    "A host's stop takes the quorum away. The others return, perhaps while the one with the VMs is cut off.",
  tokens: 41,
  vms: 2,
  once: true,
  play(round) {
    const { leaving, last } = leaveBareQuorum(round, 20);
    stop(round, 7, leaving, round.between(4, 8));
    if (round.random.chance(0.6)) round.isolate(20, last, 14);
    for (const vm of ["vm1", "vm2"]) round.at(6, { kind: "expect-unbroken", vm, forUs: round.us(34) });
  },
});

export const boundVms: readonly Generator[] = [
  runsOn,
  onNat,
  besideSilentHost,
  redefined,
  inTurn,
  quorumReturns,
];

/** Cases in which hosts lose ring 0, which is also the VMs' network, and stay joined through ring 1 (ADR 95). */
import { type NodeId, WITNESS_RING } from "@quorate/contracts";
import type { StorageKind } from "../schedule.ts";
import type { Generator } from "./generator.ts";
import { gatherVms } from "./narrow/vms.ts";
import { withWait } from "./relocate-after.ts";
import { inRounds, type Round, VMS } from "./rounds.ts";
import { on } from "./storage-case.ts";

const WAIT_TOKENS = 10;
const AT = 10;
const END = 39;

function ringCase(
  name: string,
  about: string,
  kinds: readonly StorageKind[],
  play: (round: Round, host: NodeId) => void,
): Generator {
  const withHost = (round: Round) => {
    const { master, others } = round.assignRoles();
    const host = round.random.pick([master, others[0]]);
    gatherVms(round, host);
    play(round, host);
  };
  const base = inRounds({ name, about, tokens: END + 1, vms: VMS.length, once: true, play: withHost });
  return { ...on(kinds, withWait(base, WAIT_TOKENS, name), name), hasTwoRings: true };
}

function unplug(round: Round, node: NodeId, tokens: number, what: "network" | "storage too"): void {
  const forUs = round.us(tokens);
  round.at(AT, { kind: "cut", node, direction: "both", peers: "all", rings: [0], forUs });
  if (what === "storage too") round.at(AT, { kind: "storage-gone", node, forUs });
}

const withWitness = inRounds({
  name: "ring-zero-witness",
  about: "One of two hosts loses ring 0 and the witness; the mastership and its VMs move to the other.",
  tokens: END + 1,
  vms: VMS.length,
  hasWitness: true,
  once: true,
  play(round) {
    const [host = 1, other = 2] = round.shuffled();
    round.at(0, { kind: "move", target: host });
    gatherVms(round, host);
    const [rings, forUs] = [[0, WITNESS_RING], round.us(END - AT)];
    round.at(AT, { kind: "cut", node: host, direction: "both", peers: "all", rings, forUs });
    round.at(AT + 4, { kind: "expect", holder: other, members: [host] });
    round.at(END - 1, { kind: "expect-started", vm: "vm1", times: 0, withinUs: forUs, node: other });
  },
});

export const ringZero: readonly Generator[] = [
  { ...withWitness, hasTwoRings: true },
  ringCase(
    "ring-zero-network",
    "A host loses ring 0, but not its storage; its VMs are live-migrated, or else restarted after relocate_after.",
    ["nbd", "nfs", "san"],
    (round, host) => {
      unplug(round, host, END - AT, "network");
      round.expectStarts(AT, END - 1, 0, ["vm1", "vm2"]);
      round.expectStarts(AT + WAIT_TOKENS - 1, END - 1, 1, ["vm3"]);
    },
  ),
  ringCase(
    "ring-zero-storage",
    "A host loses ring 0 and its storage; its VMs start elsewhere about when they would with one ring.",
    ["nbd", "nfs"],
    (round, host) => {
      unplug(round, host, END - AT, "storage too");
      round.expectStarts(AT, AT + WAIT_TOKENS + 4, 1);
    },
  ),
  ringCase(
    "ring-zero-san",
    "A host loses ring 0 and its SAN; it leaves the view, and its VMs start elsewhere.",
    ["san"],
    (round, host) => {
      unplug(round, host, END - AT, "storage too");
      round.expectStarts(AT, AT + WAIT_TOKENS + 6, 1);
    },
  ),
  ringCase(
    "ring-zero-switch",
    "The switch of ring 0 and the storage is away, and the port of the VMs' host returns last; no VM is restarted.",
    ["nbd", "nfs", "san"],
    (round, host) => {
      const tokens = round.between(8, 14);
      for (const node of round.ids)
        unplug(round, node, tokens + (node === host ? round.between(0, 6) : 0), "storage too");
      round.expectStarts(AT, END - 1, 0);
    },
  ),
];

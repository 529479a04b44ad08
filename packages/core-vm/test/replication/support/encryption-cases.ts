import type { EncryptionStage } from "@quorate/contracts";
import { type LinkFacts, planEncryption } from "../../../src/replication/encryption.ts";

const IN_CLEAR: LinkFacts = {
  ...{ isWanted: true, stage: "clear", peerStage: null, isMarked: false },
  ...{ isNew: false, isConnected: true, hasProbePassed: false, isFailing: false },
};

function stageWith(facts: Partial<LinkFacts>): EncryptionStage {
  return planEncryption({ ...IN_CLEAR, ...facts }).stage;
}

/** Two connected hosts act in every order, and each hears of the other at any time or not at all. */
function staysConnected(from: EncryptionStage, to: EncryptionStage): boolean {
  type Host = Pick<LinkFacts, "stage" | "peerStage" | "isMarked">;
  const start: Host = { stage: from, peerStage: from, isMarked: from !== "clear" };
  const facts = { ...IN_CLEAR, isWanted: to !== "clear", hasProbePassed: true };
  const reached = new Map<string, [Host, Host]>([["", [start, start]]]);
  for (const [one, other] of reached.values()) {
    const acted = { ...one, ...planEncryption({ ...facts, ...one }) };
    for (const next of [one, acted, { ...one, peerStage: other.stage }, { ...one, peerStage: null }])
      reached.set(JSON.stringify([other, next]), [other, next]);
  }
  const pairs = new Set([...reached.values()].map(([one, other]) => `${one.stage} ${other.stage}`));
  return pairs.has(`${to} ${to}`) && !pairs.has("clear required");
}

export const CASES: Record<string, () => boolean> = {
  "a copy that has changed over is encrypted after a reboot, before its peer answers": () =>
    stageWith({ isMarked: true, isConnected: false }) === "required",
  "a new copy is encrypted without a probe": () =>
    stageWith({ isNew: true, isConnected: false }) === "required",
  "a copy that has connected in clear waits for a probe": () =>
    stageWith({ peerStage: "clear" }) === "clear" &&
    stageWith({ isConnected: false }) === "clear" &&
    stageWith({ hasProbePassed: true }) === "sending",
  "no host refuses what its peer sends while they change over": () => staysConnected("clear", "required"),
  "no host refuses what its peer sends while they go back": () => staysConnected("required", "clear"),
  "a new copy connects in clear only if it cannot be encrypted, and the other copy never was": () => {
    const added = { isNew: true, isConnected: false };
    return (
      stageWith({ ...added, isFailing: true, peerStage: "blocked" }) === "clear" &&
      stageWith({ ...added, isFailing: true, peerStage: "clear" }) === "required" &&
      stageWith({ ...added, peerStage: "blocked" }) === "required" &&
      stageWith({ isConnected: false, peerStage: "required" }) === "clear"
    );
  },
  "a copy without a connection goes back without its peer": () =>
    stageWith({ isWanted: false, stage: "required", isMarked: true, isConnected: false }) === "clear",
};

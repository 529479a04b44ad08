/**
 * Decides whether a copy's traffic is encrypted (ADR 110). A host accepts encrypted packets at every stage. So a
 * connection survives a change if both hosts send encrypted before either requires that, and the reverse on the way back.
 */
import type { EncryptionStage, EncryptionStages } from "@quorate/contracts";

export interface LinkFacts {
  /** False if it is switched off, if this host is about to be downgraded, or if the peer reports an older version. */
  readonly isWanted: boolean;
  /** What the kernel does now. A reboot resets it to `clear`. */
  readonly stage: EncryptionStage;
  /** What the peer has last said about its own kernel, or null if it does not answer. */
  readonly peerStage: EncryptionStages[string] | null;
  /** The copy has changed over. It is on disk. */
  readonly isMarked: boolean;
  /** The copy has never tried to connect. */
  readonly isNew: boolean;
  readonly isConnected: boolean;
  /** An encrypted connection to the peer has just carried data both ways. */
  readonly hasProbePassed: boolean;
  /** Encryption with the peer has been failing for a while. */
  readonly isFailing: boolean;
}

export interface LinkPlan {
  readonly stage: EncryptionStage;
  readonly isMarked: boolean;
}

export function planEncryption(facts: LinkFacts): LinkPlan {
  const { stage, peerStage, isConnected } = facts;
  if (!facts.isWanted) {
    const mayPeerRequire = peerStage === null || peerStage === "required";
    return {
      stage: stage !== "clear" && isConnected && mayPeerRequire ? "sending" : "clear",
      isMarked: false,
    };
  }
  // The VM has never been encrypted, so its new copy must not cost it the failover.
  if (peerStage === "blocked" && facts.isFailing && !isConnected) return { stage: "clear", isMarked: false };
  const isPeerSending = peerStage === "sending" || peerStage === "required";
  const hasBegun = facts.isMarked || stage !== "clear" || (isPeerSending && isConnected);
  if (!hasBegun && !facts.isNew && !facts.hasProbePassed) return { stage: "clear", isMarked: false };
  const awaitsPeer = isConnected && !isPeerSending && stage !== "required";
  return { stage: awaitsPeer ? "sending" : "required", isMarked: true };
}

import type { MembershipNotice } from "@quorate/core-membership";
import type { EventPublisher } from "@quorate/runtime";

const REJECTED_EVERY_MS = 10_000;
/** An event is published when the timeout multiplier crosses this value, so that brief stalls cause none. */
const MULTIPLIER_THRESHOLD = 1.2;

/** Publishes the events of the `membership` domain. */
export class MembershipEvents {
  readonly #publisher: EventPublisher;
  #rejectedReported = 0;
  #rejectedAtMs = 0;
  #multiplierReported = 1;

  constructor(publisher: EventPublisher) {
    this.#publisher = publisher;
  }

  peerChanged(effect: Extract<MembershipNotice, { kind: "peer-changed" }>): void {
    this.#publisher.publish("membership", "peer_state_changed", {
      old: effect.old,
      new: effect.new,
      reason: effect.reason,
      facts: { peer: effect.node },
    });
  }

  linkChanged(effect: Extract<MembershipNotice, { kind: "link-changed" }>): void {
    this.#publisher.publish("membership", "link_state_changed", {
      old: effect.up ? "down" : "up",
      new: effect.up ? "up" : "down",
      reason: effect.reason,
      facts: { peer: effect.node, ring: effect.ring },
    });
  }

  reachChanged(effect: Extract<MembershipNotice, { kind: "reach-changed" }>): void {
    this.#publisher.publish("membership", "reach_changed", {
      old: effect.old,
      new: effect.new,
      reason: effect.reason,
      facts: { device: effect.device },
    });
  }

  /** Reports newly refused datagrams. It is called about every second, and publishes at most every ten seconds. */
  rejected(refused: number, nowMs: number): void {
    if (refused === this.#rejectedReported || nowMs - this.#rejectedAtMs < REJECTED_EVERY_MS) return;
    const count = refused - this.#rejectedReported;
    this.#rejectedReported = refused;
    this.#rejectedAtMs = nowMs;
    this.#publisher.publish("membership", "datagrams_rejected", {
      old: null,
      new: refused,
      reason: {
        code: "datagrams-rejected",
        message: `${count} network packets were refused: damaged, outdated, or not from a node of this cluster.`,
      },
      facts: { count },
    });
  }

  timeoutMultiplier(multiplier: number): void {
    const late = multiplier > MULTIPLIER_THRESHOLD;
    if (late === this.#multiplierReported > MULTIPLIER_THRESHOLD) return;
    const old = this.#multiplierReported;
    this.#multiplierReported = multiplier;
    this.#publisher.publish("membership", "patience_changed", {
      old,
      new: multiplier,
      reason: late
        ? {
            code: "own-loop-late",
            message:
              "Quorate runs late on this host, which is busy. It now waits longer before it takes another node for failed.",
          }
        : { code: "own-loop-on-time", message: "Quorate runs on time again on this host." },
      facts: {},
    });
  }
}

import { idleHeartbeatUsOf, type PeersMessage, type Reason } from "@quorate/contracts";

/** A link is reported as lossy from the first threshold, and as clean again below the second. */
const LOSSY_PERCENT = 5;
const CLEAN_PERCENT = 2;
/** A lossy link is reported again when its loss has grown by this many percentage points. */
const WORSE_PERCENT = 15;
/** Loss is measured over this many datagrams, so an outage distorts it until as many have been sent again. */
const COUNTED = 100;

/** Reports when a link starts or stops losing datagrams. Loss alone removes no node, but it explains other symptoms. */
export class LinkLoss {
  readonly #reported = new Map<string, number>();
  readonly #unheardAtUs = new Map<string, number>();

  /** Takes each membership status, and returns a reason for every link whose loss has changed enough to report. */
  update(message: PeersMessage, tokenUs: number): Reason[] {
    const news: Reason[] = [];
    const settledUs = COUNTED * idleHeartbeatUsOf(tokenUs);
    for (const { node, links } of message.peers) {
      for (const { ring, hears, lossPercent } of links) {
        const key = `${node} ${ring}`;
        const reported = this.#reported.get(key) ?? null;
        const percent = Math.round(lossPercent);
        const facts = { node, ring, lossPercent: percent };
        if (!hears) this.#unheardAtUs.set(key, message.stampUs);
        if (message.stampUs - (this.#unheardAtUs.get(key) ?? Number.NEGATIVE_INFINITY) < settledUs) continue;
        if (percent >= LOSSY_PERCENT && (reported === null || percent >= reported + WORSE_PERCENT)) {
          this.#reported.set(key, percent);
          const text = `${percent} % of the packets from node ${node} on ring ${ring} are lost on the way to this node.`;
          news.push({ code: "link-lossy", message: text, facts });
        } else if (percent < CLEAN_PERCENT && reported !== null) {
          this.#reported.delete(key);
          const text = `The packets from node ${node} on ring ${ring} arrive again.`;
          news.push({ code: "link-clean", message: text, facts });
        }
      }
    }
    return news;
  }
}

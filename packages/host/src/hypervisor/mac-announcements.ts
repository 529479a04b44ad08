import { setTimeout as delay } from "node:timers/promises";
import type { VirshSession } from "./virsh-session.ts";
import { type VirshOptions, virshOfDomain } from "./virsh.ts";

/** QEMU sends five RARP frames from each NIC, of whatever model, and has a virtio guest announce its own addresses too. */
const ANNOUNCE_SELF = JSON.stringify({
  execute: "announce-self",
  arguments: { initial: 50, max: 550, rounds: 5, step: 100 },
});

/**
 * Announces the MAC addresses of one VM at a time. While many VMs start, libvirt answers late, and each announcement
 * would otherwise wait in a virsh of its own. A hung QEMU holds up the others for one timeout at most.
 */
export class MacAnnouncements {
  readonly #options: VirshOptions;
  readonly #session: VirshSession;
  #last: Promise<unknown> = Promise.resolve();

  constructor(options: VirshOptions, session: VirshSession) {
    this.#options = options;
    this.#session = session;
  }

  announce(uuid: string): Promise<void> {
    const turn = Promise.race([this.#last, delay(this.#options.timeoutMs, null, { ref: false })]);
    const announced = turn.then(() => this.#announceNow(uuid));
    this.#last = announced.catch(() => null);
    return announced;
  }

  async #announceNow(uuid: string): Promise<void> {
    await this.#session.run({
      line: `qemu-monitor-command ${uuid} '${ANNOUNCE_SELF}'`,
      parse: (text) => (text.includes('{"return":') ? text : null),
      runSeparately: (context, options) =>
        virshOfDomain(context, options, uuid, (each) => ["qemu-monitor-command", each, ANNOUNCE_SELF]),
    });
  }
}

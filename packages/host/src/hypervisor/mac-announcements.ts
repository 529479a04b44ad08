import { setTimeout as delay } from "node:timers/promises";
import type { HostContext } from "../tools/host-context.ts";
import type { VirshSession } from "./virsh-session.ts";
import { domainHandle, type VirshOptions, virshOfDomain } from "./virsh.ts";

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
  readonly #context: HostContext;
  readonly #options: VirshOptions;
  readonly #session: VirshSession;
  #last: Promise<unknown> = Promise.resolve();

  constructor(context: HostContext, options: VirshOptions, session: VirshSession) {
    this.#context = context;
    this.#options = options;
    this.#session = session;
  }

  announce(name: string): Promise<void> {
    const turn = Promise.race([this.#last, delay(this.#options.timeoutMs, null, { ref: false })]);
    const announced = turn.then(() => this.#announceNow(name));
    this.#last = announced.catch(() => null);
    return announced;
  }

  async #announceNow(name: string): Promise<void> {
    const domain = { name, active: true };
    const handle = await domainHandle(this.#context, this.#options, domain);
    if (handle === null) return;
    await this.#session.run({
      line: `qemu-monitor-command '${handle}' '${ANNOUNCE_SELF}'`,
      parse: (text) => (text.includes('{"return":') ? text : null),
      runSeparately: (context, options) =>
        virshOfDomain(context, options, domain, (each) => ["qemu-monitor-command", each, ANNOUNCE_SELF]),
    });
  }
}

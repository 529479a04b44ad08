import { setTimeout as delay } from "node:timers/promises";
import { BackgroundJob } from "@quorate/contracts/jobs";
import { targetOf } from "../definition/disk-layers.ts";
import { devicesOf, readXml } from "../definition/xml-elements.ts";
import { domainXml } from "./domain-xml.ts";
import { heldPorts } from "./held-ports.ts";
import type { VirshSession } from "./virsh-session.ts";
import { type VirshOptions, virshOfDomain } from "./virsh.ts";

/** QEMU sends five RARP frames from each NIC, of whatever model, and has a virtio guest announce its own addresses too. */
const ANNOUNCE_SELF = JSON.stringify({
  execute: "announce-self",
  arguments: { initial: 50, max: 550, rounds: 5, step: 100 },
});

const HELD_POLL_MS = 500;
/** STP holds a new port for twice the forward delay, which is 30 s at most. */
const HELD_MOST_MS = 70_000;

/**
 * Announces the MAC addresses of one VM at a time. While many VMs start, libvirt answers late, and each announcement
 * would otherwise wait in a virsh of its own. A hung QEMU holds up the others for one timeout at most.
 */
export class MacAnnouncements {
  readonly #options: VirshOptions;
  readonly #session: VirshSession;
  readonly #linkDirectory: string;
  /** The ports of each announced VM that STP still holds back, by its UUID. */
  readonly #held = new Map<string, { ports: readonly string[]; untilMs: number }>();
  readonly #job = new BackgroundJob(() => this.#announceReleased(), { retryMs: HELD_POLL_MS });
  /** The VMs that were announced, and whose ports have not been looked at. */
  readonly #unchecked = new Set<string>();
  #last: Promise<unknown> = Promise.resolve();

  constructor(options: VirshOptions, session: VirshSession, linkDirectory: string) {
    this.#linkDirectory = linkDirectory;
    this.#options = options;
    this.#session = session;
  }

  /** A port that STP holds back drops the frames, so the VM is announced again when that port forwards. */
  async announce(uuid: string): Promise<void> {
    await this.#announceInTurn(uuid);
    this.#unchecked.add(uuid);
    this.#job.run();
  }

  close(): void {
    void this.#job.close();
  }

  /** Returns false while a port is held back. */
  async #announceReleased(): Promise<boolean> {
    const unchecked = [...this.#unchecked];
    this.#unchecked.clear();
    const held = await heldPorts(this.#linkDirectory);
    for (const uuid of held.size === 0 ? [] : unchecked) {
      const [xml = ""] = await domainXml(this.#session, [uuid]).catch(() => []);
      const ports = devicesOf(readXml(xml), "interface")
        .map(targetOf)
        .filter((port) => held.has(port));
      this.#held.set(uuid, { ports, untilMs: performance.now() + HELD_MOST_MS });
    }
    for (const [uuid, { ports, untilMs }] of this.#held) {
      const left = ports.filter((port) => held.has(port));
      if (left.length === 0 || performance.now() > untilMs) this.#held.delete(uuid);
      else this.#held.set(uuid, { ports: left, untilMs });
      // The switches still learn the port from the guest's own frames if this fails.
      if (left.length < ports.length) await this.#announceInTurn(uuid).catch(() => null);
    }
    return this.#held.size === 0;
  }

  #announceInTurn(uuid: string): Promise<void> {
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

/**
 * Probes one host's guests every few ms directly on its switch port, bypassing the bridge, and captures the guests'
 * frames and the host's storage traffic there. This shows when the last of each left a host that is partitioned from
 * all others.
 */
import { guestsOf } from "../guest/guests.ts";
import type { Lab } from "../lab.ts";
import { bridgeOf, readLinks } from "../switch.ts";
import { STORAGE_PAYLOAD, startCapture } from "./capture.ts";
import { PROBE_SOURCE_V6, startProbe } from "./probe.ts";
import { Watch } from "./watch.ts";

const INTERVAL_MS = 5;
const BROADCAST = "ff:ff:ff:ff:ff:ff";
/** A filter for the MAC address prefix that all guests share. */
const GUEST_FRAMES = "ether[6:4] = 0x52540051 and ether[10] = 0x55";

export class PortWatch extends Watch {
  /** The wall-clock time at which the last frame of each kind left the host, or 0 if none was seen. */
  readonly last = { networkMs: 0, storageMs: 0 };

  static start(lab: Lab, host: number): Promise<PortWatch> {
    const watch = new PortWatch();
    return watch.awaitStartup(watch.#begin(lab, host));
  }

  async #begin(lab: Lab, host: number): Promise<void> {
    const record = lab.record();
    const port = lab.host(host).ports[0]?.name ?? "";
    const links = await readLinks(lab.switchPid());
    const index = links.find(({ ifname }) => ifname === port)?.ifindex ?? 0;
    const ownMac = links.find(({ ifname }) => ifname === bridgeOf(0))?.address ?? "";
    await this.#capture(lab, port, GUEST_FRAMES, "networkMs");
    await this.#capture(lab, port, STORAGE_PAYLOAD, "storageMs");
    const addresses = guestsOf(record.guests).map(({ address }) => address);
    const args = [INTERVAL_MS, ownMac, record.observerAddress, PROBE_SOURCE_V6, ...addresses];
    const probe = this.track(await startProbe(lab, lab.switchPid(), "probe-ports", args, {}));
    probe.write(`add ${index} ${BROADCAST}\n`);
  }

  async #capture(lab: Lab, port: string, filter: string, what: keyof PortWatch["last"]): Promise<void> {
    const onLine = (line: string) => {
      const seconds = Number(line.split(" ")[0]);
      if (Number.isFinite(seconds)) this.last[what] = Math.max(this.last[what], seconds * 1000);
    };
    this.track(await startCapture(lab, { port, direction: "in", filter }, { onLine }));
  }
}

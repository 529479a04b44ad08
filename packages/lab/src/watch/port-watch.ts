/**
 * Asks one host's guests on its own switch port, past the bridge, every few ms, and sees what comes out of that port:
 * the guests' frames, and what their host sends to the storage. So it is known when the last of each left a host that
 * nobody else hears any more.
 */
import { guestsOf } from "../guest/guests.ts";
import type { Lab } from "../lab.ts";
import { bridgeOf, readLinks } from "../switch.ts";
import { STORAGE_PAYLOAD, startCapture } from "./capture.ts";
import { ASKER_V6, startProbe } from "./probe.ts";
import { Watch } from "./watch.ts";

const INTERVAL_MS = 5;
const BROADCAST = "ff:ff:ff:ff:ff:ff";
/** What all guests' hardware addresses begin with. */
const GUEST_FRAMES = "ether[6:4] = 0x52540051 and ether[10] = 0x55";

export class PortWatch extends Watch {
  /** When the newest of each left the host, wall clock; 0: none was seen. */
  readonly last = { networkMs: 0, storageMs: 0 };

  static start(lab: Lab, host: number): Promise<PortWatch> {
    const watch = new PortWatch();
    return watch.begun(watch.#begin(lab, host));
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
    const args = [INTERVAL_MS, ownMac, record.observerAddress, ASKER_V6, ...addresses];
    const probe = this.keep(await startProbe(lab, lab.switchPid(), "probe-ports", args, {}));
    probe.write(`add ${index} ${BROADCAST}\n`);
  }

  async #capture(lab: Lab, port: string, filter: string, what: keyof PortWatch["last"]): Promise<void> {
    const onLine = (line: string) => {
      const seconds = Number(line.split(" ")[0]);
      if (Number.isFinite(seconds)) this.last[what] = Math.max(this.last[what], seconds * 1000);
    };
    this.keep(await startCapture(lab, { port, direction: "in", filter }, { onLine }));
  }
}

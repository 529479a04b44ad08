import { OUTSIDE_PROCESS } from "@quorate/contracts";
import type { Element } from "@xmldom/xmldom";
import { isStartedOutside, parseDomain } from "./definition.ts";
import { child, children, layersOf, nameOfLayer } from "./disk-layers.ts";
import { TAP_PREFIX } from "./machine-number.ts";
import { disksOf } from "./running-disks.ts";

export interface GivenDevices {
  /** In words: what a restart loses. */
  readonly names: readonly string[];
  /** Something of it passes by the gates. */
  readonly passesBy: boolean;
}

/** What a running machine has and its definition has not: it was plugged in while it ran. */
export function givenDevices(live: string, definition: string): GivenDevices {
  const running = parseDomain(live, "the running VM");
  const defined = parseDomain(definition, "the definition");
  const known = disksOf(defined);
  const disks = [...disksOf(running)].filter(([target]) => !known.has(target));
  const isOutside = isStartedOutside(running);
  const nics = tagged(running, "interface").filter((nic) => !isOutside && !tapOf(nic).startsWith(TAP_PREFIX));
  // Those that are no taps of ours have no name that is known beforehand.
  const others = tagged(defined, "interface").filter((nic) => !isTap(nic)).length;
  const givenNics = nics.filter(isTap).concat(nics.filter((nic) => !isTap(nic)).slice(others));
  const devices = ["hostdev", "filesystem", "shmem"].filter(
    (tag) => tagged(running, tag).length > tagged(defined, tag).length,
  );
  return {
    names: [
      ...(isOutside ? [OUTSIDE_PROCESS] : []),
      ...disks.map(
        ([target, disk]) => `disk ${target} (${layersOf(disk).slice(0, 1).map(nameOfLayer).join()})`,
      ),
      ...givenNics.map((nic) => `interface ${tapOf(nic)} (${macOf(nic)})`),
      ...devices.map((tag) => `a <${tag}> of this host`),
    ],
    passesBy: isOutside || givenNics.length + devices.length > 0,
  };
}

function tagged(domain: Element, tag: string): Element[] {
  const devices = child(domain, "devices");
  return devices === null ? [] : children(devices, tag);
}

/** One that is started with a name of ours. */
function isTap(nic: Element): boolean {
  return nic.getAttribute("type") === "bridge" && child(nic, "virtualport") === null;
}

function tapOf(nic: Element): string {
  return child(nic, "target")?.getAttribute("dev") ?? "?";
}

function macOf(nic: Element): string {
  return child(nic, "mac")?.getAttribute("address") ?? "?";
}

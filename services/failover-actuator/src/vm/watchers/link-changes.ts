import { isVmLink, type LinkEvent } from "@quorate/host";

/**
 * Picks out the link events that can change which bridges and addresses this host has. The start of a VM causes a dozen
 * others, for its tap and its bridge, and each check of the links starts a process.
 */
export class LinkChanges {
  readonly #known = new Set<string>();

  isRelevant(event: LinkEvent): boolean {
    if (event.kind === "restarted") {
      this.#known.clear();
      return true;
    }
    const { device } = event;
    if (isVmLink(device)) return false;
    if (event.kind === "address") return true;
    if (event.change === "removed") {
      this.#known.delete(device);
      return true;
    }
    if (this.#known.has(device)) return false;
    this.#known.add(device);
    return true;
  }
}

import { isVmLink, type LinkEvent } from "@quorate/host";

/**
 * Picks out the link events that can change which bridges and addresses this host has. The start of a VM causes a dozen
 * others, for its tap and its bridge, and each check of the links starts a process.
 */
export class LinkChanges {
  readonly #indexes = new Map<string, number | undefined>();

  isRelevant(event: LinkEvent): boolean {
    if (event.kind === "restarted") {
      this.#indexes.clear();
      return true;
    }
    const { device } = event;
    if (isVmLink(device)) return false;
    if (event.kind === "address") return true;
    if (event.change === "removed") {
      this.#indexes.delete(device);
      return true;
    }
    // The index reveals a new link even if the removal of the old one was missed.
    if (event.index !== undefined && this.#indexes.get(device) === event.index) return false;
    this.#indexes.set(device, event.index);
    return true;
  }
}

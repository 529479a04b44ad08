import { isPreviousRelease } from "@quorate/contracts";
import type { ClusterReader } from "@quorate/core-vm";

/** `quorate upgrade` waits this long for a host to be healthy. */
const LAST_HOST_MS = 120_000;

/**
 * Flags in this host's report that an upgrade is in progress. The host that is upgraded last never sees an older one,
 * so it learns of the upgrade from the others, which keep the flag until `quorate upgrade` must have ended.
 */
export class UpgradeWatch {
  #olderHeardMs = Number.NEGATIVE_INFINITY;

  reported(
    { reports, members = [] }: Pick<ClusterReader, "reports" | "members">,
    nowMs = performance.now(),
  ): { upgrading?: true } {
    if (members.some((node) => isPreviousRelease(reports[node]))) this.#olderHeardMs = nowMs;
    return nowMs < this.#olderHeardMs + LAST_HOST_MS ? { upgrading: true } : {};
  }
}

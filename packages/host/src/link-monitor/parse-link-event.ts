import { normaliseAddress } from "@quorate/contracts/addresses";
import type { LinkEvent } from "./link-monitor.ts";

/** Parses one line of `ip -o monitor address link`. Returns undefined for a line that is no address or link event. */
export function parseLinkEvent(line: string): LinkEvent | undefined {
  const address = /^(Deleted )?\d+: (\S+)\s+inet6? ([0-9a-fA-F.:]+)(?:\/\d+| peer)/.exec(line);
  if (address !== null) {
    const [, deleted, device = "", text = ""] = address;
    return {
      kind: "address",
      change: deleted === undefined ? "added" : "removed",
      device,
      address: normaliseAddress(text),
    };
  }
  const link = /^(Deleted )?(\d+): ([^:@\s]+)(?:@[^:\s]+)?: <([^>]*)>/.exec(line);
  if (link === null) return undefined;
  const [, deleted, index, device = "", flags = ""] = link;
  // A port that leaves its bridge is also reported as "Deleted", with its master, although the link still exists.
  const master = / master (\S+)/.exec(line)?.[1];
  const removed = deleted !== undefined && master === undefined;
  return {
    kind: "link",
    change: removed ? "removed" : "changed",
    device,
    index: Number(index),
    ...(master === undefined ? {} : { master }),
    carrier: !removed && flags.split(",").includes("LOWER_UP"),
  };
}

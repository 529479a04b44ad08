/** The ids under which the hosts keep a receiver's messages. They do not depend on its place in the file. */
import { createHmac } from "node:crypto";
import type { Receiver } from "./notify-file.ts";

/**
 * Returns the receivers by id, which is the kind and a digest of the settings. The digest is made with `key`, so that
 * nobody who reads an id can check a guess of an address or a token with it.
 */
export function receiversById(receivers: readonly Receiver[], key: Buffer | string): Map<string, Receiver> {
  const byId = new Map<string, Receiver>();
  for (const receiver of receivers) {
    const settings = JSON.stringify({ ...receiver, name: undefined });
    const digest = createHmac("sha256", key).update(`quorate receiver ${settings}`).digest("base64url");
    let id = `${receiver.kind}:${digest.slice(0, 8)}`;
    // Two sections may be alike.
    while (byId.has(id)) id += "+";
    byId.set(id, receiver);
  }
  return byId;
}

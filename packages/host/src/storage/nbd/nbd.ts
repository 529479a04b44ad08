import { serversOf, usesProtocol } from "../network-disks.ts";
import type { StorageKind } from "../storage-kind.ts";

export const nbd: StorageKind = {
  name: "nbd",
  identify(layer) {
    const [server] = usesProtocol(layer, "nbd") ? serversOf(layer) : [];
    return server === undefined ? null : { kind: "nbd", name: server, fencing: "lease" };
  },
};

import { serversOf, usesProtocol } from "../network-disks.ts";
import type { StorageKind } from "../storage-kind.ts";

/** iSCSI through QEMU's own client. */
export const iscsi: StorageKind = {
  name: "iscsi",
  identify(layer) {
    const [portal] = usesProtocol(layer, "iscsi") ? serversOf(layer) : [];
    if (portal === undefined) return null;
    const [target] = (layer.source.getAttribute("name") ?? "").split("/", 1);
    return { kind: "iscsi", name: `${portal}/${target}`, fencing: "lease" };
  },
};

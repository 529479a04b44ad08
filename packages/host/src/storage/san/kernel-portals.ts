/** The iSCSI portals that this host's own initiator uses. The gate must not reserve them for VMs. */
import { isIP } from "node:net";
import { join } from "node:path";
import { normaliseAddress } from "@quorate/contracts/addresses";
import type { StorageEndpoint } from "../endpoints.ts";
import { attributeOf, entriesOf } from "./block-devices.ts";

/** Where open-iscsi records its targets, on Debian 12 and 13. They are there before the first login after a boot. */
const NODE_DATABASES = ["/etc/iscsi/nodes", "/var/lib/iscsi/nodes"];
const CONNECTIONS = "/sys/class/iscsi_connection";
const REREAD_MS = 2000;

/** Returns a test for such a portal, which is cheap enough for each renewal of the gates. */
export function watchKernelPortals(databases = NODE_DATABASES): (endpoint: StorageEndpoint) => boolean {
  let portals = new Set<string>();
  let readAtMs = Number.NEGATIVE_INFINITY;
  return ({ address, port }) => {
    if (performance.now() - readAtMs > REREAD_MS) {
      portals = new Set([...databases.flatMap(recordedPortals), ...connectedPortals()].map(keyOf));
      readAtMs = performance.now();
    }
    return portals.has(keyOf(`${address},${port}`));
  };
}

/** Each target has an entry `ADDRESS,PORT,GROUP` for each of its portals. */
function recordedPortals(database: string): string[] {
  return entriesOf(database).flatMap((target) => entriesOf(join(database, target)));
}

/** An array may have redirected the login to a portal that is not recorded. */
function connectedPortals(): string[] {
  return entriesOf(CONNECTIONS).map((name) =>
    ["address", "port"].map((each) => attributeOf(join(CONNECTIONS, name), each)).join(","),
  );
}

function keyOf(portal: string): string {
  const [address = "", port] = portal.split(",");
  return `${isIP(address) === 0 ? address : normaliseAddress(address)},${port}`;
}

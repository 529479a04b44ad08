/** Parses `drbdsetup events2 --now --statistics`, which is the output that DRBD keeps stable for programs. */
import { DISK_STATES, type DiskState } from "@quorate/contracts";
import { RESOURCE_PREFIX } from "./resource-file.ts";

/** The core's `SeenCopy` documents these. */
export interface ResourceState {
  isPrimary: boolean;
  isSuspended: boolean;
  disk: DiskState;
  connection: "standalone" | "connecting" | "connected";
  peer: { isPrimary: boolean; disk: DiskState } | null;
  isPeerOutdated: boolean;
  resync: "source" | "target" | null;
  hasFailedFlush: boolean;
  hasDifferences: boolean;
  percent?: number;
  /** What a resync to this copy has still to send. */
  missingBytes?: number;
  /** How many volumes receive a resync. */
  targetVolumes?: number;
}

const DISK_STATE_OF: Readonly<Record<string, DiskState>> = {
  Negotiating: "inconsistent",
  Inconsistent: "inconsistent",
  Outdated: "outdated",
  Consistent: "consistent",
  UpToDate: "up-to-date",
};
const TARGET = /^(StartingSyncT|WFBitMapT|WFSyncUUID|SyncTarget|PausedSyncT)$/;
const SOURCE = /^(StartingSyncS|WFBitMapS|SyncSource|PausedSyncS)$/;

type Fields = Readonly<Record<string, string | undefined>>;

/** Returns Quorate's resources by the id of their replication. `volumesOf` tells how many volumes one must have. */
export function parseResourceStates(
  text: string,
  volumesOf: (id: string) => number,
): Map<string, ResourceState> {
  const objects = text.split("\n").flatMap((line): Fields[] => {
    const [action, object = "", ...pairs] = line.trim().split(" ");
    const fields = Object.fromEntries(pairs.map((pair) => pair.split(":", 2) as [string, string]));
    return action === "exists" && fields["name"]?.startsWith(RESOURCE_PREFIX) ? [{ ...fields, object }] : [];
  });
  const byId = Map.groupBy(objects, ({ name = "" }) => name.slice(RESOURCE_PREFIX.length));
  return new Map([...byId].map(([id, own]) => [id, stateOf(own, volumesOf(id))]));
}

function stateOf(objects: readonly Fields[], volumes: number): ResourceState {
  const all = (kind: string) => objects.filter(({ object }) => object === kind);
  const [[resource], [connection], devices, peers] = [
    all("resource"),
    all("connection"),
    all("device"),
    all("peer-device"),
  ];
  const replications = peers.map(({ replication = "Off" }) => replication);
  // The volumes connect one by one.
  const isConnected =
    connection?.["connection"] === "Connected" && peers.length >= volumes && !replications.includes("Off");
  const isStandalone = (connection?.["connection"] ?? "StandAlone") === "StandAlone";
  const has = (pattern: RegExp) => replications.some((each) => pattern.test(each));
  const resync = has(TARGET) ? "target" : has(SOURCE) ? "source" : null;
  const [sizeKib, missingKib] = [sum(devices, "size"), sum(peers, "out-of-sync")];
  const percent = Math.max(0, Math.floor(100 - (100 * missingKib) / sizeKib));
  const targetVolumes = replications.filter((each) => TARGET.test(each)).length;
  const isAttached = devices.some(({ disk = "" }) => disk in DISK_STATE_OF);
  return {
    isPrimary: resource?.["role"] === "Primary",
    isSuspended: resource?.["suspended"] !== "no",
    disk: devices.length < volumes ? "diskless" : weakest(devices, "disk"),
    connection: isConnected ? "connected" : isStandalone ? "standalone" : "connecting",
    peer: isConnected
      ? { isPrimary: connection["role"] === "Primary", disk: weakest(peers, "peer-disk") }
      : null,
    isPeerOutdated: peers.some((each) => each["peer-disk"] === "Outdated"),
    resync,
    hasDifferences: missingKib > 0,
    hasFailedFlush: isAttached && (resource?.["write-ordering"] ?? "flush") !== "flush",
    ...(resync === "target" && sizeKib > 0
      ? { percent, missingBytes: missingKib * 1024, targetVolumes }
      : {}),
  };
}

function weakest(objects: readonly Fields[], field: string): DiskState {
  const states = objects.map((each) => DISK_STATE_OF[each[field] ?? ""] ?? "diskless");
  return DISK_STATES.find((state) => states.includes(state)) ?? "diskless";
}

function sum(objects: readonly Fields[], field: string): number {
  return objects.reduce((total, each) => total + Number(each[field] ?? 0), 0);
}

/** The guests' disks over iSCSI. They are the same files that NBD serves, so the watchers check them in the same way. */
import { join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { command } from "../command.ts";
import { ASSETS } from "../paths.ts";
import type { LabRecord } from "../record.ts";
import { type Guest, guestsOf, STORAGE_ADDRESS } from "./guests.ts";

/** Logins at this address are redirected to STORAGE_ADDRESS, which serves the disks. */
export const ISCSI_GROUP_ADDRESS = "172.31.223.251";
const START_TIMEOUT_MS = 60_000;

/** The disk is LUN 1 of this target. */
function iscsiTarget({ name }: Guest): string {
  return `iqn.2026-01.test.quorate:${name}`;
}

/** Starts the targets of all guests on port 3260 of the storage host, once per lab. They end with that host. */
export async function startIscsi({
  storage,
  dataDir,
  guests,
}: Pick<LabRecord, "storage" | "dataDir" | "guests">): Promise<void> {
  if (storage === null)
    throw new QuorateError("USAGE", "This lab has no storage host.", "Bring it up with guests.");
  const directory = join(dataDir, "storage");
  const disks = guestsOf(guests).map(
    (guest) => `${iscsiTarget(guest)}=${join(directory, `${guest.name}.raw`)}`,
  );
  const inside = ["nsenter", "--target", String(storage.init.pid), "--mount", "--net", "--pid", "--"];
  // The path of a control socket must be short, so it is given relative to the directory.
  const script = [
    "env",
    "-C",
    directory,
    "sh",
    join(ASSETS, "iscsi-targets.sh"),
    STORAGE_ADDRESS,
    ISCSI_GROUP_ADDRESS,
    ".",
  ];
  await command([...inside, ...script, ...disks], { timeoutMs: START_TIMEOUT_MS });
}

/** The guest's definition with its disk on iSCSI instead of NBD, reached through that address. */
export function withIscsiDisk(xml: string, guest: Guest, address: string): string {
  const source = `<source protocol='iscsi' name='${iscsiTarget(guest)}/1'><host name='${address}' port='3260'/></source>`;
  return xml.replace(/<source protocol='nbd'[^]*?<\/source>/, source);
}

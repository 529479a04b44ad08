import { stat, statfs } from "node:fs/promises";
import { printable, quotedForShell } from "@quorate/contracts";
import { parseDomain } from "./parse-domain.ts";
import { children } from "./disk-layers.ts";
import type { VmDefinition } from "../hypervisor/hypervisor.ts";
import { vmNumber, vmUser } from "./vm-number.ts";

const NFS_MAGIC = 0x6969;
const READ_WRITE_FOR_OTHERS = 0o006;
/** The mount may hang, and the warning is not worth waiting for. */
const STAT_TIMEOUT_MS = 1000;

export interface FileFacts {
  readonly isOnNfs: boolean;
  readonly uid: number;
  readonly mode: number;
}

async function readFileFacts(path: string): Promise<FileFacts | null> {
  const facts = Promise.all([statfs(path), stat(path)]).then(
    ([{ type }, { uid, mode }]) => ({ isOnNfs: type === NFS_MAGIC, uid, mode }),
    () => null,
  );
  return await Promise.race([
    facts,
    new Promise<null>((resolve) => setTimeout(resolve, STAT_TIMEOUT_MS, null).unref()),
  ]);
}

/** Warns about what works for this VM under plain libvirt, but fails once its process runs as its own user. */
export async function ownUserWarnings(
  xml: string,
  { uuid, disks }: VmDefinition,
  factsOf: (path: string) => Promise<FileFacts | null> = readFileFacts,
): Promise<string[]> {
  const user = vmUser(vmNumber(uuid));
  const warnings = [];
  for (const { kind, source, target } of disks) {
    const facts = kind === "network" ? null : await factsOf(source);
    if (facts?.isOnNfs !== true || facts.uid === user) continue;
    if ((facts.mode & READ_WRITE_FOR_OTHERS) === READ_WRITE_FOR_OTHERS) continue;
    warnings.push(
      `disk ${target} is on NFS and belongs to user ${facts.uid}, but the VM runs as user ${user}. If the export has root_squash, libvirt cannot change the owner. Then run on the NFS server, with the path that the file has there: chown ${user} ${quotedForShell(source)}`,
    );
  }
  const labels = xml.includes("seclabel") ? children(parseDomain(xml, "the definition"), "seclabel") : [];
  if (labels.some((label) => !label.getAttribute("model") && label.getAttribute("type") !== "dynamic"))
    warnings.push(
      "its <seclabel> has no model and is left out, because libvirt accepts none such beside the label of the VM's own user. To run it without AppArmor, write <seclabel type='none' model='apparmor'/>",
    );
  return warnings.map(printable);
}

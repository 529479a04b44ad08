/** What a host's libvirt keeps of a managed VM. Quorate starts transient domains, and uses none of it. */
import { z } from "zod";
import { quotedForShell } from "../util/printable.ts";

/** A persistent definition with the VM's name and UUID. */
export const LeftoverSchema = z.object({
  vm: z.string(),
  /** What virsh takes for the domain, if that is not its name. */
  handle: z.string().optional(),
  autostart: z.boolean().optional(),
  hasSavedState: z.boolean().optional(),
  /** Such as `128 MiB instead of 96`. Only memory, CPUs, disks and NICs are compared. */
  differences: z.array(z.string()).optional(),
});
export type Leftover = z.infer<typeof LeftoverSchema>;

/** By default libvirt would delete the TPM state, and refuse if there are UEFI variables. The managed VM uses both. */
export const KEEP_FIRMWARE_STATE = ["--keep-nvram", "--keep-tpm"] as const;

/** libvirt refuses to undefine a domain that is off while it has any of these. The images keep their snapshots. */
const WITH_METADATA = ["--managed-save", "--snapshots-metadata", "--checkpoints-metadata"];

export function undefineCommand(handle: string): string {
  return ["virsh undefine", quotedForShell(handle), ...WITH_METADATA, ...KEEP_FIRMWARE_STATE].join(" ");
}

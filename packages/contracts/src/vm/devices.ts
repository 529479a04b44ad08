/** A VM's disks and NICs, for `quorate vm show` and the console. */
import { z } from "zod";
import { StorageFencingSchema } from "./storages.ts";

const VmDiskLineSchema = z.object({
  target: z.string().describe("The device's name in the guest, such as `vda`."),
  source: z.string(),
  storage: z.string().describe("Its name in `quorate storage list`."),
  kind: z.string().describe("The storage's kind in `quorate storage list`."),
  fencing: StorageFencingSchema.describe("That of the least protected image of its backing chain."),
  isReadOnly: z.boolean(),
});
export type VmDiskLine = z.infer<typeof VmDiskLineSchema>;

const VmNicLineSchema = z.object({
  mac: z.string(),
  kind: z.string().describe("libvirt's type of interface, such as `bridge`."),
  source: z.string().describe("The bridge or device; empty: it has none."),
  network: z.string().optional().describe("Its libvirt network; missing: it has none."),
  isGated: z.boolean().describe("Its traffic is blocked when its host's lease ends."),
});
export type VmNicLine = z.infer<typeof VmNicLineSchema>;

export const VmDevicesSchema = z.object({
  uuid: z.string(),
  disks: z.array(VmDiskLineSchema).describe("Read-only media on a host, such as CD images, are left out."),
  nics: z.array(VmNicLineSchema),
  differAtNextStart: z
    .boolean()
    .describe("These are the devices with which it was started, and its definition has others by now."),
});
export type VmDevices = z.infer<typeof VmDevicesSchema>;

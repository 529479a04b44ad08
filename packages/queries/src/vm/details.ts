/** What a VM's page in the console adds to its line in `vm list`. */
import { type NodeId, QuorateError } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import { z } from "zod";
import { DevicesAnswerSchema, fetchDevices } from "./devices.ts";
import { groupLines, GroupLineSchema } from "./groups.ts";
import { linesOf } from "./lines.ts";
import { fetchVmKnowledge } from "./requests.ts";

export const VmDetailsSchema = DevicesAnswerSchema.extend({
  vm: z.string(),
  groups: z.array(GroupLineSchema).describe("The groups that it is in."),
});
export type VmDetails = z.infer<typeof VmDetailsSchema>;

/** Throws QuorateError MACHINE_UNKNOWN. */
export async function fetchVmDetails(bus: Bus, nodeId: NodeId, vm: string): Promise<VmDetails> {
  const known = await fetchVmKnowledge(bus, nodeId, { vms: [vm] });
  if (!linesOf(known).some((line) => line.vm === vm))
    throw new QuorateError("MACHINE_UNKNOWN", `Quorate manages no VM ${vm}.`, "See: quorate vm list");
  const groups = groupLines(known.own.groups).filter(({ members }) => members.includes(vm));
  return { vm, groups, ...(await fetchDevices(bus, nodeId, vm)) };
}

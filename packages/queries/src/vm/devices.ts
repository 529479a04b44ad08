/** A VM's disks and NICs, for `quorate vm show` and its page in the console. */
import { type NodeId, QuorateError, VmDevicesSchema } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import { z } from "zod";
import { ASK_LIMIT_MS } from "../bus-client.ts";

export const DevicesAnswerSchema = z.object({
  devices: VmDevicesSchema.nullable().describe("Null: they are not known."),
  devicesProblem: z.string().optional().describe("Why they are not known."),
});
export type DevicesAnswer = z.infer<typeof DevicesAnswerSchema>;

/** The rest of what is known about a VM is useful without its devices, so a failure is part of the answer. */
export async function fetchDevices(bus: Bus, nodeId: NodeId, vm: string): Promise<DevicesAnswer> {
  try {
    const { devices } = await bus.request(
      "failover-actuator",
      "machine-devices",
      nodeId,
      { vm },
      ASK_LIMIT_MS,
    );
    return { devices };
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    return { devices: null, devicesProblem: error.message };
  }
}

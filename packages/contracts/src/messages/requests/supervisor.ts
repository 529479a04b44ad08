import { z } from "zod";
import { HostMaintenanceSchema } from "../../maintenance.ts";
import { ReasonSchema } from "../reason.ts";
import { answer, verb } from "./verb.ts";

export const SUPERVISOR_REQUESTS = {
  /** This only reports. A host takes its orders from the committed records. */
  maintenance: verb(() => ({ request: z.object({}), answer: answer({ host: HostMaintenanceSchema }) })),
  /** What `quorate status` finds on this host, without the problems of VMs, which every host gets from the master. */
  status: verb(() => ({
    request: z.object({}),
    answer: answer({
      problems: z.array(ReasonSchema),
      /** The guarantees that are not in force. */
      gaps: z.array(z.object({ name: z.string(), detail: z.string() })),
    }),
  })),
} as const;

/**
 * The console's queries and the schemas of their parameters. The response schemas are in api-document.ts, which no node
 * loads.
 */
import { ActionSchema } from "@quorate/queries";
import { z } from "zod";

const NoParameters = z.strictObject({});
const PlanCondition = z.string().max(300);

export const QUERIES = {
  status: NoParameters,
  vms: NoParameters,
  plan: z.strictObject({ if: z.union([PlanCondition, z.array(PlanCondition).max(50)]) }),
  tolerance: NoParameters,
  versions: NoParameters,
  links: NoParameters,
  drills: NoParameters,
  "config/log": NoParameters,
  "config/version": z.strictObject({ digest: z.string().regex(/^[0-9a-f]{64}$/) }),
  why: z.strictObject({ about: z.string().max(300).optional() }),
  actions: ActionSchema,
} as const;
export type QueryName = keyof typeof QUERIES;

export const LoginSchema = z.strictObject({ secret: z.string().max(200) });

import {
  HostVersionSchema,
  LinksSchema,
  ListedGroupSchema,
  StatusSchema,
  StorageListSchema,
  ToleranceSchema,
  UnmanagedVmsSchema,
  verdictOf,
  VERDICTS,
  VersionLineSchema,
  VmDetailsSchema,
  VmHistorySchema,
  VmListSchema,
  VmPlanSchema,
  WhySchema,
} from "@quorate/queries";
import { DrillSchema } from "@quorate/runtime";
import type { FastifyPluginAsyncZod } from "fastify-type-provider-zod";
import { z } from "zod";
import { limitQueryRate, requireReaderUnlessLocal } from "../guards.ts";
import { responses } from "./responses.ts";

const NoParameters = z.strictObject({});
const OneVm = z.strictObject({ name: z.string().min(1).max(255) });
const PlanCondition = z.string().max(300);

/** A route's options. `summary` names the command that prints the same data. */
function described<Query extends z.ZodType, Answer extends z.ZodType>(
  operationId: string,
  summary: string,
  querystring: Query,
  answer: Answer,
) {
  return { schema: { operationId, summary, querystring, response: responses(answer) } };
}

export const verdictRoutes: FastifyPluginAsyncZod = async (app) => {
  app.addHook("onRequest", requireReaderUnlessLocal);

  app.get(
    "/verdict",
    described(
      "get-verdict",
      "the first word of quorate status; on loopback, any user may read it",
      NoParameters,
      z.object({ verdict: z.enum(VERDICTS) }),
    ),
    async () => ({ verdict: verdictOf(await app.backend.queries.status()) }),
  );
};

/** The read-only routes. All callers of the first two share one poll, so those need no rate limit. */
export const queryRoutes: FastifyPluginAsyncZod = async (app) => {
  app.get(
    "/status",
    described("get-status", "quorate status --json", NoParameters, StatusSchema.meta({ id: "Status" })),
    () => app.backend.queries.status(),
  );

  app.get(
    "/vms",
    described("get-vms", "quorate vm list --json", NoParameters, VmListSchema.meta({ id: "MachineList" })),
    () => app.backend.queries.vms(),
  );

  await app.register(limitedRoutes);
};

const limitedRoutes: FastifyPluginAsyncZod = async (app) => {
  app.addHook("onRequest", limitQueryRate);

  app.get(
    "/vms/unmanaged",
    described(
      "get-unmanaged-vms",
      "the domains of quorate vm discover, on all members",
      NoParameters,
      UnmanagedVmsSchema.meta({ id: "UnmanagedVms" }),
    ),
    () => app.backend.queries.unmanagedVms(),
  );

  app.get(
    "/vm",
    described(
      "get-vm",
      "the disks, NICs and groups of quorate vm show",
      OneVm,
      VmDetailsSchema.meta({ id: "VmDetails" }),
    ),
    ({ query }) => app.backend.queries.vm(query.name),
  );

  app.get(
    "/vm/history",
    described(
      "get-vm-history",
      "what quorate log has about one VM, on all hosts",
      OneVm,
      VmHistorySchema.meta({ id: "VmHistory" }),
    ),
    ({ query }) => app.backend.queries.vmHistory(query.name),
  );

  app.get(
    "/groups",
    described(
      "get-groups",
      "the groups of quorate group list",
      NoParameters,
      z.array(ListedGroupSchema.meta({ id: "Group" })),
    ),
    () => app.backend.queries.groups(),
  );

  app.get(
    "/storages",
    described(
      "get-storages",
      "quorate storage list --json",
      NoParameters,
      StorageListSchema.meta({ id: "StorageList" }),
    ),
    () => app.backend.queries.storages(),
  );

  app.get(
    "/plan",
    described(
      "get-plan",
      'quorate plan --if "node 4 down" --json',
      z.strictObject({ if: z.union([PlanCondition, z.array(PlanCondition).max(50)]) }),
      VmPlanSchema.meta({ id: "MachinePlan" }),
    ),
    ({ query }) => app.backend.queries.plan([query.if].flat()),
  );

  app.get(
    "/tolerance",
    described(
      "get-tolerance",
      "quorate plan --json",
      NoParameters,
      ToleranceSchema.meta({ id: "Tolerance" }),
    ),
    () => app.backend.queries.tolerance(),
  );

  app.get(
    "/versions",
    described(
      "get-versions",
      "quorate --version, on each host",
      NoParameters,
      z.array(HostVersionSchema.meta({ id: "HostVersion" })),
    ),
    () => app.backend.queries.hostVersions(),
  );

  app.get(
    "/links",
    described("get-links", "quorate links --json", NoParameters, LinksSchema.meta({ id: "Links" })),
    () => app.backend.queries.links(),
  );

  app.get(
    "/drills",
    described(
      "get-drills",
      "quorate drill --list --json, the newest 20",
      NoParameters,
      z.array(DrillSchema.meta({ id: "Drill" })),
    ),
    () => app.backend.queries.drills(),
  );

  app.get(
    "/config/log",
    described(
      "get-config-log",
      "quorate config log --json",
      NoParameters,
      z.array(VersionLineSchema.meta({ id: "Version" })),
    ),
    () => app.backend.queries.configLog(),
  );

  app.get(
    "/config/version",
    described(
      "get-config-version",
      "quorate config show: one of the versions, as text",
      z.strictObject({ digest: z.string().regex(/^[0-9a-f]{64}$/) }),
      z.object({ digest: z.string(), text: z.string() }),
    ),
    ({ query: { digest } }) => ({ digest, text: app.backend.queries.configText(digest) }),
  );

  app.get(
    "/why",
    described(
      "get-why",
      "quorate why vm:web --json",
      z.strictObject({ about: z.string().max(300).optional() }),
      WhySchema.meta({ id: "Why" }),
    ),
    ({ query }) => app.backend.queries.why(query.about),
  );
};

import {
  DrillSchema,
  HostVersionSchema,
  LinksSchema,
  StatusSchema,
  StorageListSchema,
  ToleranceSchema,
  VersionLineSchema,
  VmDetailsSchema,
  VmHistorySchema,
  VmListSchema,
  VmPlanSchema,
  WhySchema,
} from "@quorate/queries";
import type { FastifyPluginAsyncZod } from "fastify-type-provider-zod";
import { z } from "zod";
import { responses } from "./responses.ts";

const NoParameters = z.strictObject({});
const OneVm = z.strictObject({ name: z.string().min(1).max(255) });
const PlanCondition = z.string().max(300);

/** The read-only routes. Each summary names the command that prints the same data. */
export const queryRoutes: FastifyPluginAsyncZod = async (app) => {
  app.route({
    method: "GET",
    url: "/status",
    schema: {
      operationId: "get-status",
      summary: "quorate status --json",
      querystring: NoParameters,
      response: responses(StatusSchema.meta({ id: "Status" })),
    },
    handler: () => app.backend.queries.status(),
  });

  app.route({
    method: "GET",
    url: "/vms",
    schema: {
      operationId: "get-vms",
      summary: "quorate vm list --json",
      querystring: NoParameters,
      response: responses(VmListSchema.meta({ id: "MachineList" })),
    },
    handler: () => app.backend.queries.vms(),
  });

  app.route({
    method: "GET",
    url: "/vm",
    schema: {
      operationId: "get-vm",
      summary: "the disks, NICs and groups of quorate vm show",
      querystring: OneVm,
      response: responses(VmDetailsSchema.meta({ id: "VmDetails" })),
    },
    handler: ({ query }) => app.backend.queries.vm(query.name),
  });

  app.route({
    method: "GET",
    url: "/vm/history",
    schema: {
      operationId: "get-vm-history",
      summary: "what quorate log has about one VM, on all hosts",
      querystring: OneVm,
      response: responses(VmHistorySchema.meta({ id: "VmHistory" })),
    },
    handler: ({ query }) => app.backend.queries.vmHistory(query.name),
  });

  app.route({
    method: "GET",
    url: "/storages",
    schema: {
      operationId: "get-storages",
      summary: "quorate storage list --json",
      querystring: NoParameters,
      response: responses(StorageListSchema.meta({ id: "StorageList" })),
    },
    handler: () => app.backend.queries.storages(),
  });

  app.route({
    method: "GET",
    url: "/plan",
    schema: {
      operationId: "get-plan",
      summary: 'quorate plan --if "node 4 down" --json',
      querystring: z.strictObject({ if: z.union([PlanCondition, z.array(PlanCondition).max(50)]) }),
      response: responses(VmPlanSchema.meta({ id: "MachinePlan" })),
    },
    handler: ({ query }) => app.backend.queries.plan([query.if].flat()),
  });

  app.route({
    method: "GET",
    url: "/tolerance",
    schema: {
      operationId: "get-tolerance",
      summary: "quorate plan --json",
      querystring: NoParameters,
      response: responses(ToleranceSchema.meta({ id: "Tolerance" })),
    },
    handler: () => app.backend.queries.tolerance(),
  });

  app.route({
    method: "GET",
    url: "/versions",
    schema: {
      operationId: "get-versions",
      summary: "quorate --version, on each host",
      querystring: NoParameters,
      response: responses(z.array(HostVersionSchema.meta({ id: "HostVersion" }))),
    },
    handler: () => app.backend.queries.hostVersions(),
  });

  app.route({
    method: "GET",
    url: "/links",
    schema: {
      operationId: "get-links",
      summary: "quorate links --json",
      querystring: NoParameters,
      response: responses(LinksSchema.meta({ id: "Links" })),
    },
    handler: () => app.backend.queries.links(),
  });

  app.route({
    method: "GET",
    url: "/drills",
    schema: {
      operationId: "get-drills",
      summary: "quorate drill --list --json, the newest 20",
      querystring: NoParameters,
      response: responses(z.array(DrillSchema.meta({ id: "Drill" }))),
    },
    handler: () => app.backend.queries.drills(),
  });

  app.route({
    method: "GET",
    url: "/config/log",
    schema: {
      operationId: "get-config-log",
      summary: "quorate config log --json",
      querystring: NoParameters,
      response: responses(z.array(VersionLineSchema.meta({ id: "Version" }))),
    },
    handler: () => app.backend.queries.configLog(),
  });

  app.route({
    method: "GET",
    url: "/config/version",
    schema: {
      operationId: "get-config-version",
      summary: "quorate config show: one of the versions, as text",
      querystring: z.strictObject({ digest: z.string().regex(/^[0-9a-f]{64}$/) }),
      response: responses(z.object({ digest: z.string(), text: z.string() })),
    },
    handler: ({ query: { digest } }) => ({ digest, text: app.backend.queries.configText(digest) }),
  });

  app.route({
    method: "GET",
    url: "/why",
    schema: {
      operationId: "get-why",
      summary: "quorate why vm:web --json",
      querystring: z.strictObject({ about: z.string().max(300).optional() }),
      response: responses(WhySchema.meta({ id: "Why" })),
    },
    handler: ({ query }) => app.backend.queries.why(query.about),
  });
};

/**
 * The console's API as an OpenAPI 3.1 document. It is generated at build time and served as a file, so no node loads
 * this module.
 */
import {
  ActionPreviewSchema,
  ActionSchema,
  DrillSchema,
  HostVersionSchema,
  LinksSchema,
  VmListSchema,
  VmPlanSchema,
  SessionSchema,
  StatusSchema,
  ToleranceSchema,
  VersionLineSchema,
  WhySchema,
} from "@quorate/queries";
import { z } from "zod";
import { createDocument, type ZodOpenApiOperationObject } from "zod-openapi";
import { LoginSchema, type QueryName, QUERIES } from "./routes.ts";

const RESPONSES = {
  status: { schema: StatusSchema.meta({ id: "Status" }), as: "quorate status --json" },
  vms: { schema: VmListSchema.meta({ id: "MachineList" }), as: "quorate vm list --json" },
  plan: {
    schema: VmPlanSchema.meta({ id: "MachinePlan" }),
    as: 'quorate plan --if "node 4 down" --json',
  },
  tolerance: { schema: ToleranceSchema.meta({ id: "Tolerance" }), as: "quorate plan --json" },
  versions: {
    schema: z.array(HostVersionSchema.meta({ id: "HostVersion" })),
    as: "quorate --version, on each host",
  },
  links: { schema: LinksSchema.meta({ id: "Links" }), as: "quorate links --json" },
  drills: {
    schema: z.array(DrillSchema.meta({ id: "Drill" })),
    as: "quorate drill --list --json, the newest 20",
  },
  "config/log": {
    schema: z.array(VersionLineSchema.meta({ id: "Version" })),
    as: "quorate config log --json",
  },
  "config/version": {
    schema: z.object({ digest: z.string(), text: z.string() }),
    as: "quorate config show: one of the versions, as text",
  },
  why: { schema: WhySchema.meta({ id: "Why" }), as: "quorate why vm:web --json" },
  actions: {
    schema: ActionPreviewSchema.meta({ id: "ActionPreview" }),
    as: "what the action would do, and its command",
  },
} satisfies Record<QueryName, { schema: z.ZodType; as: string }>;
/** The response type of a query. It makes the compiler check the handlers against the OpenAPI document. */
export type QueryResponse<Name extends QueryName> = z.output<(typeof RESPONSES)[Name]["schema"]>;

const json = <Schema>(schema: Schema) => ({ "application/json": { schema } });
const RefusalSchema = z
  .object({ error: z.object({ code: z.string(), message: z.string(), hint: z.string() }) })
  .meta({ id: "Refusal" });
const refusal = (description: string) => ({ description, content: json(RefusalSchema) });
const REFUSALS = {
  400: refusal("The request is invalid."),
  403: refusal("The user is not logged in, or is not an operator."),
  404: refusal("There is no such thing."),
  421: refusal("The request was not sent to this host's loopback address."),
  503: refusal("The service that knows does not answer."),
} as const;
const LIMITED = refusal("Too many requests at once; try again later.");
const TOO_LARGE = refusal("The body is too large.");

const Action = ActionSchema.meta({ id: "Action" });
const ACTION = { $ref: "#/components/schemas/Action" };
const Session = SessionSchema.meta({ id: "Session" });

function operationOf(name: QueryName): ZodOpenApiOperationObject {
  const { schema, as }: { schema: z.ZodType; as: string } = RESPONSES[name];
  const query = QUERIES[name];
  return {
    operationId: `get-${name.replaceAll("/", "-")}`,
    summary: as,
    // Each field becomes a query parameter of its own.
    ...(query instanceof z.ZodObject
      ? { requestParams: { query } }
      : { parameters: [{ name: "action", in: "query", required: true, explode: true, schema: ACTION }] }),
    responses: { 200: { description: "The answer.", content: json(schema) }, ...REFUSALS },
  };
}

const STREAM = [
  "Server-sent events. After a cut, `Last-Event-ID` brings the decisions that were missed.",
  "`hello`: the node's version. `status`: each second and at each change. `machines`: all, and null if Quorate manages none;",
  "`machines-changed`: those that changed, and the names of those `gone`. `decisions`: as the hosts make them.",
].join("\n");

/** Returns the OpenAPI document as an object that can be serialised to JSON. */
export function apiDocument(): object {
  const paths = Object.fromEntries(
    Object.keys(QUERIES).map((name) => [`/${name}`, { get: operationOf(name as QueryName) }]),
  );
  return createDocument({
    openapi: "3.1.0",
    info: {
      title: "Quorate's console",
      version: "1",
      description:
        "The state of the cluster, with the same fields as the commands' `--json`. On the host's loopback address, reading needs no login.",
    },
    servers: [{ url: "/api/v1" }],
    paths: {
      ...paths,
      "/actions": {
        ...paths["/actions"],
        post: {
          operationId: "act",
          summary: "Runs the command that GET shows. Needs a login as operator.",
          requestBody: { required: true, content: json(Action) },
          responses: {
            200: {
              description: "The command's `--json`, or its output and exit code.",
              content: {
                ...json(z.unknown()),
                "application/x-ndjson": {
                  schema: z.union([z.object({ text: z.string() }), z.object({ exitCode: z.int() })]),
                },
              },
            },
            ...REFUSALS,
            409: refusal("The command failed."),
            413: TOO_LARGE,
            429: LIMITED,
          },
        },
      },
      "/session": {
        get: {
          operationId: "get-session",
          summary: "Who is logged in, and whether a login is needed",
          responses: {
            200: {
              description: "The answer.",
              content: json(z.object({ session: Session.nullable(), isNeeded: z.boolean() })),
            },
          },
        },
        post: {
          operationId: "login",
          summary: "Logs in with the last part of the link that `quorate console` prints, or with a token",
          requestBody: { required: true, content: json(LoginSchema) },
          responses: {
            200: { description: "Logged in; the cookie is the session.", content: json(Session) },
            ...REFUSALS,
          },
        },
        delete: {
          operationId: "logout",
          summary: "Logs out",
          responses: { 204: { description: "The cookie is gone." } },
        },
      },
      "/stream": {
        get: {
          operationId: "stream",
          summary: "Live events",
          description: STREAM,
          responses: {
            200: {
              description: "A stream of events that does not end.",
              content: { "text/event-stream": {} },
            },
            ...REFUSALS,
          },
        },
      },
    },
  });
}

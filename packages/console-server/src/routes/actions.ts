import { hostname } from "node:os";
import { PassThrough } from "node:stream";
import {
  commandEnded,
  DEFINITION_LIMIT_BYTES,
  EXIT_CODES,
  issuerOf,
  QuorateError,
  type ActionPreview,
  ActionPreviewSchema,
} from "@quorate/contracts";
import { failureJson } from "@quorate/queries";
import {
  type Action,
  ActionSchema,
  commandLineOf,
  commandsOf,
  definitionOf,
  dryRunArguments,
  isPlanned,
} from "../actions/actions.ts";
import type { FastifyReply, FastifyRequest } from "fastify";
import type { FastifyPluginAsyncZod } from "fastify-type-provider-zod";
import { z } from "zod";
import { commandLimitOf, type CommandResult, errorCodeOf } from "../commands.ts";
import { dryRunPreview } from "../actions/dry-run-preview.ts";
import { assertMayRun, callerOf, operatorOf, requireSameOrigin, requireVmOperator } from "../guards.ts";
import { refusal, REFUSALS, responses } from "./responses.ts";

/** The streaming format, with one JSON object per line: the command's output, and at its end the exit code. */
const NDJSON = "application/x-ndjson";
const OutputLineSchema = z.union([z.object({ text: z.string() }), z.object({ exitCode: z.int() })]);

/** This fits a VM's definition even if JSON escapes each of its characters as two. */
const ACTION_BYTES_LIMIT = 2 * DEFINITION_LIMIT_BYTES + 1024;

const TOO_LARGE = refusal("The body is too large.");
const TOO_MANY = refusal("Too many requests at once; try again later.");
const NamedActionSchema = ActionSchema.meta({ id: "Action", type: "object" });
const NamedPreviewSchema = ActionPreviewSchema.meta({ id: "ActionPreview" });

/** Previews and runs the users' commands. */
export const actionRoutes: FastifyPluginAsyncZod = async (app) => {
  app.route({
    method: "GET",
    url: "/actions",
    schema: {
      operationId: "get-actions",
      summary: "what the action would do, and its command",
      querystring: NamedActionSchema,
      response: { ...responses(NamedPreviewSchema), 429: TOO_MANY },
    },
    handler: (request) => previewAction(request.query, request),
  });

  // This is not a flag of the next route, because 1.1.0 would ignore the flag and run the action.
  app.route({
    method: "POST",
    url: "/actions/preview",
    schema: {
      operationId: "preview",
      summary: "Like GET /actions, which does not read the XML of vm.define. It changes nothing.",
      body: NamedActionSchema,
      response: { ...responses(NamedPreviewSchema), 413: TOO_LARGE, 429: TOO_MANY },
    },
    onRequest: [requireSameOrigin, requireVmOperator],
    bodyLimit: ACTION_BYTES_LIMIT,
    handler: (request) => previewAction(request.body, request),
  });

  app.route({
    method: "POST",
    url: "/actions",
    schema: {
      operationId: "act",
      summary: "Runs the command that GET shows. Needs a login or a token whose role allows the action.",
      description:
        "The answers to `vm.define` and `vm.policy` have `changed`, which is false if all was so already.",
      body: NamedActionSchema,
      response: {
        200: {
          description: "The command's `--json`, or its output and exit code.",
          content: { "application/json": { schema: z.unknown() }, [NDJSON]: { schema: OutputLineSchema } },
        },
        ...REFUSALS,
        409: refusal("The command failed."),
        413: TOO_LARGE,
        429: TOO_MANY,
      },
    },
    onRequest: [requireSameOrigin, requireVmOperator],
    bodyLimit: ACTION_BYTES_LIMIT,
    handler: (request, reply) => runAction(request.body, request, reply),
  });
};

async function previewAction(action: Action, request: FastifyRequest): Promise<ActionPreview> {
  const { commands, queries } = request.server.backend;
  const preview = await queries.preview(action);
  if (!isPlanned(action)) return preview;
  // Others than operators must not use up the few commands that may run.
  const user = operatorOf(request);
  if (user === null) return preview;
  const definition = definitionOf(action);
  // A page on another port of this host can send a GET with the operator's cookie, so its XML must not reach libvirt.
  if (definition !== null && request.method !== "POST") return { ...preview, effects: [] };
  commands.assertBelowLimit("operator");
  const issuer = issuerOf({ user, host: hostname(), via: "console", command: preview.command });
  const { stdout } = await commands.run(
    dryRunArguments(action),
    { by: issuer, role: "operator" },
    "json",
    undefined,
    definition,
  );
  const planned = { ...preview, ...dryRunPreview(action.action, stdout) };
  return { ...planned, command: commandLineOf({ ...action, ...planned.limits }) };
}

async function runAction(
  action: Action,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<FastifyReply> {
  const { audit, commands } = request.server.backend;
  assertMayRun(request, action.action);
  const { by, role } = callerOf(request);
  const definition = definitionOf(action);
  commands.assertBelowLimit(role, commandLimitOf(action));
  const command = commandLineOf(action);
  const message = `${by} gave a command in the console, from ${request.ip}: ${command}`;
  const given = { by, from: request.ip, command };
  audit.record({ code: "CONSOLE_ORDER", message, facts: given });
  const issuer = issuerOf({ user: by, host: hostname(), via: "console", command });
  const run = async (format: "json" | "text", onText?: (text: string) => void) => {
    let result: CommandResult = { exitCode: EXIT_CODES.ok, stdout: "" };
    try {
      for (const args of commandsOf(action))
        if (result.exitCode === EXIT_CODES.ok)
          result = await commands.run(args, { by: issuer, role }, format, onText, definition);
    } catch (error) {
      const failure = new QuorateError(
        "TOOL_FAILED",
        `The command could not be started: ${String(error)}.`,
        "See: quorate log journal",
      );
      onText?.(`${failure.message}\n`);
      result = { exitCode: failure.exitCode, stdout: JSON.stringify(failureJson(failure)) };
    }
    audit.record(commandEnded(given, result.exitCode, errorCodeOf(result)));
    return result;
  };
  if (!(request.headers.accept ?? "").includes(NDJSON)) {
    const { exitCode, stdout } = await run("json");
    return reply
      .code(exitCode === EXIT_CODES.ok ? 200 : 409)
      .type("application/json")
      .send(stdout);
  }
  const lines = new PassThrough();
  // If the client disconnects, the command keeps running.
  lines.on("error", () => undefined);
  const sendLine = (line: z.output<typeof OutputLineSchema>) =>
    void (lines.destroyed || lines.write(`${JSON.stringify(line)}\n`));
  void reply.type(NDJSON).send(lines);
  const { exitCode } = await run("text", (text) => sendLine({ text }));
  sendLine({ exitCode });
  lines.end();
  return reply;
}

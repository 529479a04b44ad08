import { QuorateError } from "@quorate/contracts";
import { ActionSchema, commandLineOf } from "./actions/actions.ts";
import type { FastifyError, FastifyReply, FastifyRequest } from "fastify";
import { LoginFailed } from "./errors.ts";
import { knownCaller } from "./guards.ts";

/** Records failed logins, requests that lacked a right, and actions that were not run. */
export async function recordRefusal(
  request: FastifyRequest,
  _reply: FastifyReply,
  error: FastifyError | QuorateError,
): Promise<void> {
  const { audit } = request.server.backend;
  const from = request.ip;
  if (error instanceof LoginFailed) {
    const message = `A login to the console failed, from ${from}. ${error.message}`;
    return audit.recordOrCount({ code: "LOGIN_FAILED", message, facts: { by: error.by, from } });
  }
  // The client's own URL is not recorded, because it may contain a secret by mistake.
  const route = `${request.method} ${request.routeOptions.url ?? "(unknown path)"}`;
  const lacksRight = error instanceof QuorateError && error.code === "LOGIN_REFUSED";
  const isAction = request.routeOptions.schema?.operationId === "act";
  if (!lacksRight && !isAction) return;
  const by = knownCaller(request)?.by ?? null;
  const action = isAction ? ActionSchema.safeParse(request.body).data : undefined;
  const command = action === undefined ? null : commandLineOf(action);
  const code = error instanceof QuorateError ? error.code : "USAGE";
  const why = lacksRight ? ` ${error.message}` : "";
  audit.recordOrCount({
    code: "REQUEST_REFUSED",
    message: `The console refused a request of ${by ?? "a stranger"}, from ${from} (${code}).${why} It was: ${command ?? route}`,
    facts: { by, from, route, command, error: code },
  });
}

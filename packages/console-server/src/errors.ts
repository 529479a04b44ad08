/** Turns errors into HTTP responses, in the format of the commands' `--json`. */
import { type ConsoleToken, EXIT_CODES, QuorateError, quotedForShell } from "@quorate/contracts";
import { failureJson } from "@quorate/queries";
import type { FastifyError, FastifyReply, FastifyRequest, FastifySchemaValidationError } from "fastify";

/** A link or token that is not accepted. */
export class LoginFailed extends QuorateError {
  /** The name of the token, if it is a known one. */
  readonly by: string | null;

  constructor(message: string, hint: string, by: string | null = null) {
    super("LOGIN_REFUSED", message, hint);
    this.by = by;
  }
}

/** A bearer token that is not accepted. Unlike a missing login, it is answered with 401, as RFC 6750 asks. */
export class TokenRefused extends LoginFailed {}

export function expiryText({ name, expires }: ConsoleToken): [message: string, hint: string] {
  const hint = `Run \`quorate token revoke ${quotedForShell(name)}\`, and create it again. See: quorate token create --help`;
  return [`The token ${name} expired at ${expires}.`, hint];
}

export function sendError(
  error: FastifyError | QuorateError,
  request: FastifyRequest,
  reply: FastifyReply,
): void {
  if (error instanceof TokenRefused) {
    void reply.header("www-authenticate", 'Bearer error="invalid_token"');
    return void reply.code(401).send(failureJson(error));
  }
  if (error instanceof QuorateError) return void reply.code(httpStatusOf(error)).send(failureJson(error));
  const { statusCode = 500 } = error;
  if (statusCode >= 500) return void reply.send(error);
  // Fastify itself rejects a body that is too large or is not JSON.
  const hint =
    statusCode === 413
      ? `This request may have ${request.routeOptions.bodyLimit} bytes at most.`
      : "Send a smaller request, as JSON.";
  void reply.code(statusCode).send(failureJson(new QuorateError("USAGE", error.message, hint)));
}

/** Describes the first way in which a request differs from its route's schema. */
export function invalidRequestError([issue]: FastifySchemaValidationError[]): QuorateError {
  const field = issue?.instancePath.slice(1).replaceAll("/", ".") ?? "";
  const message = `The request is invalid: ${field === "" ? "" : `${field}: `}${issue?.message}.`;
  return new QuorateError("USAGE", message, "See console-api.md in the manual.");
}

export function rejectUnknownRoute({ method, url }: FastifyRequest): never {
  throw new QuorateError("NOTHING_KNOWN", `There is no ${method} ${url.split("?")[0]} here.`, "See: /");
}

function httpStatusOf({ exitCode, code }: QuorateError): number {
  if (code === "LOGIN_REFUSED") return 403;
  if (code === "ALREADY_RUNNING") return 429;
  if (exitCode === EXIT_CODES.usage) return 400;
  if (exitCode === EXIT_CODES.noSuchThing || code === "MACHINES_OFF") return 404;
  return 503;
}

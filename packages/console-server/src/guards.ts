/** The hooks that decide who may use a route. They run before validation, so a stranger learns nothing from it. */
import { QuorateError } from "@quorate/contracts";
import { failureJson, type Session } from "@quorate/queries";
import type { FastifyReply, FastifyRequest } from "fastify";

/** These headers forbid content from other origins, and inline scripts that a crafted name could inject. */
export const SECURITY_HEADERS = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "cross-origin-resource-policy": "same-origin",
  "cross-origin-opener-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
  "cache-control": "no-store",
};

const LOOPBACK_HOST = /^(?:localhost|127(?:\.\d{1,3}){3}|\[::1\])(?::\d{1,5})?$/i;

export async function addSecurityHeaders(_request: FastifyRequest, reply: FastifyReply): Promise<void> {
  void reply.headers(SECURITY_HEADERS);
}

/** On loopback, the `Host` header must name a loopback address. This prevents DNS rebinding. */
export async function requireLoopbackHost(
  { server, headers }: FastifyRequest,
  reply: FastifyReply,
): Promise<FastifyReply | undefined> {
  if (server.listenerKind === "address" || LOOPBACK_HOST.test(headers.host ?? "")) return undefined;
  const hint = "Open the address that `quorate console` prints.";
  const error = new QuorateError("USAGE", "The console answers on this host's loopback address only.", hint);
  return reply.code(421).send(failureJson(error));
}

/**
 * Protects against CSRF. A page of another origin, even another port of this host, can send a request but cannot forge
 * `Origin`.
 */
export async function requireSameOrigin({ headers }: FastifyRequest): Promise<void> {
  const { origin, host = "" } = headers;
  if (origin === undefined || origin.replace(/^https?:\/\//, "") === host) return;
  throw new QuorateError(
    "LOGIN_REFUSED",
    `A web page from ${origin} may not change anything here.`,
    "Use the console itself.",
  );
}

/** Any local account may read on loopback. On a cluster address, reading needs a login. */
export async function requireReader(request: FastifyRequest): Promise<void> {
  if (request.server.listenerKind === "address") sessionOf(request);
}

export async function requireOperator(request: FastifyRequest): Promise<void> {
  const { by, role } = sessionOf(request);
  if (role === "operator") return;
  const hint = "A token with the role operator may: quorate token create NAME --role operator";
  throw new QuorateError("LOGIN_REFUSED", `${by} may only look, not change anything.`, hint);
}

/** Throws QuorateError LOGIN_REFUSED if the request has no valid session. */
export function sessionOf({ server, headers }: FastifyRequest): Session {
  const session = server.backend.sessions.read(headers.cookie);
  if (session !== null) return session;
  const hint = "Run `quorate console` on the host, and open the link that it prints.";
  throw new QuorateError("LOGIN_REFUSED", "You are not logged in.", hint);
}

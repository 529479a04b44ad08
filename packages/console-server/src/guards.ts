/** The hooks that decide who may use a route. They run before validation, so a stranger learns nothing from it. */
import { setTimeout as sleep } from "node:timers/promises";
import {
  type ConsoleRole,
  hasExpired,
  mayOperateVms,
  mayRun,
  QuorateError,
  ROLE_RIGHTS,
} from "@quorate/contracts";
import { failureJson, type Session } from "@quorate/queries";
import { AUTHENTICATED_EVENT } from "@quorate/runtime";
import type { FastifyReply, FastifyRequest } from "fastify";
import { expiryText, TokenRefused } from "./errors.ts";

/**
 * These headers forbid content from other origins, and inline scripts that a crafted name could inject. noVNC draws
 * JPEG tiles and the guest's pointer from `data:` images.
 */
export const SECURITY_HEADERS = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "cross-origin-resource-policy": "same-origin",
  "cross-origin-opener-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
  "cache-control": "no-store",
};

const LOOPBACK_HOST = /^(?:localhost|127(?:\.\d{1,3}){3}|\[::1\])(?::\d{1,5})?$/i;
const LOOPBACK_ADDRESS = /^(?:(?:::ffff:)?127\.[\d.]+|::1)$/;
const PROXY_HEADERS = ["forwarded", "via", "x-forwarded-for", "x-forwarded-host", "x-real-ip"];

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

/** Reading needs a login or a token, except for root on loopback. */
export async function requireReader(request: FastifyRequest): Promise<void> {
  const hasLogin = request.server.backend.sessions.read(request.headers.cookie) !== null;
  // A wrong token is refused for root too, so that a script learns of it before it needs to change something.
  if (hasLogin || bearerOf(request) !== null || !(await isLocalRoot(request))) callerOf(request);
}

/** Any local user may read the verdict. */
export async function requireReaderUnlessLocal(request: FastifyRequest): Promise<void> {
  if (request.server.listenerKind === "address" || bearerOf(request) !== null) callerOf(request);
}

/** A proxy may run as root, but its clients are not root. So its headers can only take the right away. */
export async function isLocalRoot({ server, headers, socket }: FastifyRequest): Promise<boolean> {
  if (server.listenerKind === "address" || PROXY_HEADERS.some((name) => name in headers)) return false;
  return await server.backend.peers.isPrivileged(socket);
}

export async function limitQueryRate(request: FastifyRequest): Promise<void> {
  const delayMs = request.server.backend.queryRate.delayMs(
    knownCaller(request)?.by ?? null,
    performance.now(),
  );
  if (delayMs > 0) await sleep(delayMs, null, { ref: false });
}

/** Learns whether the request's login was ended on another host. It comes before every check of a login. */
export async function refreshLogin({ server, headers }: FastifyRequest): Promise<void> {
  await server.backend.sessions.refresh(headers.cookie);
}

/** For screens, and for actions before their body is read. An operator passes too. */
export async function requireVmOperator(request: FastifyRequest): Promise<void> {
  const caller = callerOf(request);
  if (!mayOperateVms(caller.role)) throw roleRefusal(caller, "vm-operator");
}

/** Throws QuorateError LOGIN_REFUSED unless the caller's role allows the action. */
export function assertMayRun(request: FastifyRequest, action: string): void {
  const caller = callerOf(request);
  if (!mayRun(caller.role, action)) throw roleRefusal(caller, "operator");
}

/** Returns the caller's name if it is an operator, for a route that others may use too. */
export function operatorOf(request: FastifyRequest): string | null {
  const { sessions } = request.server.backend;
  const caller = bearerOf(request) === null ? sessions.read(request.headers.cookie) : callerOf(request);
  return caller?.role === "operator" ? caller.by : null;
}

function roleRefusal({ by, role }: Pick<Session, "by" | "role">, least: Session["role"]): QuorateError {
  const hint = `This needs a token with at least the role ${least}. See: quorate token create --help`;
  return new QuorateError("LOGIN_REFUSED", `${by} ${ROLE_RIGHTS[role]}.`, hint);
}

/** Returns null for a stranger. */
export function knownCaller(request: FastifyRequest): Pick<Session, "by" | "role"> | null {
  try {
    return authenticate(request);
  } catch {
    return null;
  }
}

/** Identifies the caller by its bearer token if it sends one, or else by its session. Throws QuorateError LOGIN_REFUSED. */
export function callerOf(request: FastifyRequest): Pick<Session, "by" | "role"> {
  const caller = authenticate(request);
  markAuthenticated(request, caller.role);
  return caller;
}

function authenticate(request: FastifyRequest): Pick<Session, "by" | "role"> {
  const { sessions, tokens } = request.server.backend;
  const secret = bearerOf(request);
  if (secret === null) {
    const session = sessions.read(request.headers.cookie);
    if (session !== null) return session;
    const hint =
      "Run `quorate console` on the host, and open the link that it prints. A program sends the header Authorization: Bearer TOKEN.";
    throw new QuorateError("LOGIN_REFUSED", "You are not logged in.", hint);
  }
  if (!isConfidential(request)) {
    const hint =
      "Use HTTPS on the cluster address. Others may have read this token: quorate token revoke NAME";
    throw new TokenRefused("A token is accepted only over TLS or loopback.", hint);
  }
  const token = tokens.withSecret(secret);
  if (token !== null && hasExpired(token, Date.now()))
    throw new TokenRefused(...expiryText(token), token.name);
  if (token !== null) return { by: token.name, role: token.role };
  throw new TokenRefused(
    "This token is unknown, or was revoked.",
    "See: quorate token list, quorate token create NAME",
  );
}

/** Moves the connection from the listener's limit for strangers to that for its role. */
function markAuthenticated({ socket }: FastifyRequest, role: ConsoleRole): void {
  socket.emit(AUTHENTICATED_EVENT, role);
}

/** Returns null if the request has no bearer token. Other schemes belong to a proxy in front of the console. */
function bearerOf({ headers }: FastifyRequest): string | null {
  const [, token = null] = /^Bearer(?: +|$)(.*)$/i.exec(headers.authorization ?? "") ?? [];
  return token;
}

/** It looks at the connection itself, because headers such as X-Forwarded-Proto are the client's to choose. */
function isConfidential({ socket }: FastifyRequest): boolean {
  return "encrypted" in socket || LOOPBACK_ADDRESS.test(socket.remoteAddress ?? "");
}

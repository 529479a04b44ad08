/** The login session. Root on the host itself may view without a login, but changing anything needs one. */
import { mayRun } from "@quorate/contracts/console-roles";
import type { Session } from "@quorate/queries";
import { signal } from "@preact/signals";
import { ask, type Failure } from "./api.ts";
import { at, go } from "./route.ts";

export const session = signal<Session | null>(null);
/** True for everybody but root on loopback. Nothing is shown before a login then. */
export const isLoginNeeded = signal(false);

/** Before a login every action is offered, because its dialog asks for the login. */
export function isOffered(action: string): boolean {
  return session.value === null || mayRun(session.value.role, action);
}

/**
 * Logs in with the secret in the URL, if there is one. The secret is removed so that it is neither shared nor stored in
 * the history.
 */
export async function begin(): Promise<void> {
  const secret = at("login");
  if (secret !== "") {
    go({ login: "" }, "replace");
    await login(secret);
  }
  await renew();
}

/** Fetches the session again, because it ends after a time or when its token is revoked. */
export async function renew(): Promise<void> {
  const known = await ask<{ session: Session | null; isNeeded: boolean }>("session").catch(() => null);
  // The session is kept if the node does not answer.
  if (known === null) return;
  session.value = known.session;
  isLoginNeeded.value = known.isNeeded;
}

/** Returns the failure, or null on success. */
export async function login(secret: string): Promise<Failure | null> {
  try {
    session.value = await ask<Session>("session", { secret });
    return null;
  } catch (error) {
    return error as Failure;
  }
}

export async function logout(): Promise<void> {
  const response = await fetch("/api/v1/session", { method: "DELETE" }).catch(() => null);
  // Without an answer the login goes on, and the page must not say otherwise.
  if (response?.ok === true) session.value = null;
}

/**
 * One-time logins for the console. A user with write access to the node's run directory creates one, and the console
 * consumes it.
 */
import { hash, randomBytes } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { type ClusterConfig, CONSOLE_ROLES } from "@quorate/contracts";
import { writeRunFileSync } from "@quorate/runtime";
import { z } from "zod";

const DIRECTORY = "console-logins";
const VALID_MS = 15 * 60_000;

export const SessionSchema = z.object({
  /** Who logged in, for the journal. */
  by: z.string(),
  role: z.enum(CONSOLE_ROLES),
  /** The fingerprint of the access token that opened the session. The session ends when that token is revoked or expires. */
  token: z.string().nullable(),
  untilMs: z.number(),
});
export type Session = z.infer<typeof SessionSchema>;

const Login = z.object({ by: z.string(), untilMs: z.number() });

/** Returns the console's URLs on the cluster addresses, which always lead to the current master. */
export function consoleAddresses({ console, clusterIps }: ClusterConfig): string[] {
  const port = console?.port ?? 0;
  if (port === 0) return [];
  return clusterIps.map(
    ({ address, family }) => `https://${family === 6 ? `[${address}]` : address}:${port}/`,
  );
}

/** Creates a login and returns its secret. Only the secret's fingerprint is stored. */
export function createLogin(runDir: string, by: string): { secret: string; untilMs: number } {
  const directory = join(runDir, DIRECTORY);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const now = Date.now();
  for (const name of readdirSync(directory)) {
    const path = join(directory, name);
    const madeMs = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? now;
    if (madeMs < now - VALID_MS) rmSync(path, { force: true });
  }
  const secret = randomBytes(18).toString("base64url");
  const untilMs = now + VALID_MS;
  writeRunFileSync(join(directory, fingerprint(secret)), { by, untilMs }, 0o600);
  return { secret, untilMs };
}

/** Consumes a login and returns the user who created it. Returns null if it is unknown, used or expired. */
export function consumeLogin(runDir: string, secret: string): string | null {
  const path = join(runDir, DIRECTORY, fingerprint(secret));
  try {
    const text = readFileSync(path, "utf8");
    // Removing the file claims the login, so only one of two concurrent requests succeeds.
    rmSync(path);
    const { by, untilMs } = Login.parse(JSON.parse(text));
    return untilMs > Date.now() ? by : null;
  } catch {
    return null;
  }
}

function fingerprint(secret: string): string {
  return hash("sha256", secret);
}

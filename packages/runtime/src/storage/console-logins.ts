/**
 * One-time logins for the console. A user with write access to the node's run directory creates one, and the console
 * consumes it.
 */
import { hash, randomBytes } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { writeRunFileSync } from "./run-file.ts";

const DIRECTORY = "console-logins";
const VALID_MS = 15 * 60_000;

const Login = z.object({ by: z.string(), untilMs: z.number() });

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

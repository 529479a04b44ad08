/** Tokens that expire or have the role `vm-operator`. */
import type { ConsoleToken } from "./cluster-config.ts";

export function isLimitedToken({ role, expires }: ConsoleToken): boolean {
  return role === "vm-operator" || expires !== undefined;
}

export function hasExpired({ expires }: ConsoleToken, nowMs: number): boolean {
  return expires !== undefined && Date.parse(expires) <= nowMs;
}

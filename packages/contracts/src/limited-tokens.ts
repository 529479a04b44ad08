/** Tokens that expire or have the role `vm-operator`. Earlier versions know neither, and do not accept such a token. */
import type { ConsoleToken } from "./cluster-config.ts";
import { quotedForShell } from "./util/printable.ts";
import type { FeatureInUse } from "./vm/features.ts";

export const LIMITED_TOKENS_FEATURE = "limited-tokens";

export function isLimitedToken({ role, expires }: ConsoleToken): boolean {
  return role === "vm-operator" || expires !== undefined;
}

export function hasExpired({ expires }: ConsoleToken, nowMs: number): boolean {
  return expires !== undefined && Date.parse(expires) <= nowMs;
}

export function limitedTokenInUse(name: string): FeatureInUse {
  return {
    feature: LIMITED_TOKENS_FEATURE,
    message: `The token ${name} has an expiry or the role vm-operator.`,
    remedy: `Revoke it: quorate token revoke ${quotedForShell(name)}`,
  };
}

import { createHash, timingSafeEqual } from "node:crypto";
import type { ConsoleToken } from "@quorate/contracts";
import type { RunningConfig } from "./running-config.ts";

/** The tokens of the running configuration. */
export class AccessTokens {
  readonly #config: RunningConfig;

  constructor(config: RunningConfig) {
    this.#config = config;
  }

  /** Returns the token with this secret, in a time that does not depend on how much of it is right. */
  withSecret(secret: string): ConsoleToken | null {
    return this.withFingerprint(createHash("sha256").update(secret).digest("hex"));
  }

  withFingerprint(fingerprint: string): ConsoleToken | null {
    const given = Buffer.from(fingerprint);
    const matches = (this.#config.read()?.console?.tokens ?? []).filter((token) => {
      const known = Buffer.from(token.fingerprint);
      return known.length === given.length && timingSafeEqual(known, given);
    });
    return matches[0] ?? null;
  }
}

import { createHash, timingSafeEqual } from "node:crypto";
import type { ConsoleToken } from "@quorate/contracts";
import { configurationOf, runningText } from "@quorate/queries";

/** The tokens of the running configuration. The file is read for each request, so a revocation holds at once. */
export class AccessTokens {
  readonly #stateDir: string;
  /** Parsing takes long with thousands of VMs, and a stranger's request causes it too. */
  #parsed: { text: string | null; tokens: readonly ConsoleToken[] } = { text: null, tokens: [] };

  constructor(stateDir: string) {
    this.#stateDir = stateDir;
  }

  /** Returns the token with this secret, in a time that does not depend on how much of it is right. */
  withSecret(secret: string): ConsoleToken | null {
    return this.withFingerprint(createHash("sha256").update(secret).digest("hex"));
  }

  withFingerprint(fingerprint: string): ConsoleToken | null {
    const given = Buffer.from(fingerprint);
    const matches = this.#all().filter((token) => {
      const known = Buffer.from(token.fingerprint);
      return known.length === given.length && timingSafeEqual(known, given);
    });
    return matches[0] ?? null;
  }

  #all(): readonly ConsoleToken[] {
    const text = runningText(this.#stateDir);
    if (text !== this.#parsed.text)
      this.#parsed = { text, tokens: configurationOf(text)?.console?.tokens ?? [] };
    return this.#parsed.tokens;
  }
}

import { createHmac, timingSafeEqual } from "node:crypto";
import { readFileSync } from "node:fs";
import { dirname } from "node:path";
import { COMMON_KEY, type NodeId } from "@quorate/contracts";
import { isSignedByHost, signAsHost, usableHostKeys } from "@quorate/runtime";
import type { RunningConfig } from "./running-config.ts";

const PURPOSE = "console session";

/**
 * Signs cookies with this host's key. A signature holds only while its key is in the node list, so neither a removed host nor a
 * copy of old keys can make a login. The common key has the format of released versions.
 */
export class CookieSigner {
  readonly #config: Pick<RunningConfig, "read">;
  readonly #authkeyFile: string;
  readonly #self: NodeId;

  constructor(config: Pick<RunningConfig, "read">, authkeyFile: string, self: NodeId) {
    this.#config = config;
    this.#authkeyFile = authkeyFile;
    this.#self = self;
  }

  /** `body` contains no dot. */
  sign(body: string): string {
    const listed = this.#listedKeys();
    const own = this.#ownKeys().findLast(({ name }) => listed.includes(name));
    if (own === undefined) return `${body}.${this.#commonSignature(body)}`;
    return `${body}.${signAsHost(own, `${PURPOSE} ${body}`).toString("base64url")}.${own.name}`;
  }

  /** Returns the body, or null unless a valid key has signed it. */
  open(value: string): string | null {
    const [body = "", signature = "", key = COMMON_KEY] = value.split(".");
    if (!this.#listedKeys().includes(key)) return null;
    if (key !== COMMON_KEY)
      return isSignedByHost(key, `${PURPOSE} ${body}`, Buffer.from(signature, "base64url")) ? body : null;
    const [given, expected] = [Buffer.from(signature), Buffer.from(this.#commonSignature(body))];
    return given.length === expected.length && timingSafeEqual(given, expected) ? body : null;
  }

  /** Without a readable configuration, only this host's newest key counts. */
  #listedKeys(): readonly string[] {
    const nodes = this.#config.read()?.nodes;
    return nodes?.flatMap(({ keys = [COMMON_KEY] }) => keys) ?? [this.#ownKeys().at(-1)?.name ?? COMMON_KEY];
  }

  #ownKeys() {
    return usableHostKeys(dirname(this.#authkeyFile), this.#self);
  }

  #commonSignature(body: string): string {
    const key = createHmac("sha256", readFileSync(this.#authkeyFile)).update(PURPOSE).digest();
    return createHmac("sha256", key).update(body).digest("base64url");
  }
}

import { createHmac, timingSafeEqual } from "node:crypto";
import { readFileSync } from "node:fs";
import { dirname } from "node:path";
import { COMMON_KEY, type NodeId } from "@quorate/contracts";
import { isSignedByHost, signAsHost, readRoutePassword, usableHostKeys } from "@quorate/runtime";
import type { RunningConfig } from "./running-config.ts";

const PURPOSE = "console session";

/**
 * Signs cookies with this host's key. A signature holds only while its key is in the node list, so neither a removed host nor a
 * copy of old keys can make a login. Membership and the nats-server hold the host's key too, so what is signed depends on two
 * shared secrets, of which each of them lacks one.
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
    const digest = this.#digest(body);
    if (own === undefined) return `${body}.${digest}`;
    return `${body}.${signAsHost(own, `${PURPOSE} ${digest}`).toString("base64url")}.${own.name}`;
  }

  /** Returns the body, or null unless a valid key has signed it. */
  open(value: string): string | null {
    const [body = "", signature = "", key = COMMON_KEY] = value.split(".");
    if (!this.#listedKeys().includes(key)) return null;
    const digest = this.#digest(body);
    if (key !== COMMON_KEY)
      return isSignedByHost(key, `${PURPOSE} ${digest}`, Buffer.from(signature, "base64url")) ? body : null;
    const [given, expected] = [Buffer.from(signature), Buffer.from(digest)];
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

  #digest(body: string): string {
    const purpose = `${PURPOSE} ${readRoutePassword(dirname(this.#authkeyFile))}`;
    const key = createHmac("sha256", readFileSync(this.#authkeyFile)).update(purpose).digest();
    return createHmac("sha256", key).update(body).digest("base64url");
  }
}

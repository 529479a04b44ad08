import { createHmac } from "node:crypto";
import { type Session, SessionSchema, consumeLogin } from "@quorate/queries";
import { QuorateError } from "@quorate/contracts";
import type { AccessTokens } from "./access-tokens.ts";
import type { CookieSigner } from "./cookie-signer.ts";

interface Deps {
  runDir: string;
  tokens: AccessTokens;
  signer: CookieSigner;
  cluster: string;
}

const VALID_MS = 12 * 3_600_000;

/** Login sessions. A session is a signed cookie, so it is valid on every node and across restarts. */
export class Sessions {
  readonly #runDir: string;
  readonly #tokens: AccessTokens;
  readonly #signer: CookieSigner;
  readonly #cookie: string;

  constructor({ runDir, tokens, signer, cluster }: Deps) {
    this.#runDir = runDir;
    this.#tokens = tokens;
    this.#signer = signer;
    // Browsers share cookies between all ports of a host. A name per cluster keeps tunnels to two clusters from logging
    // each other out.
    this.#cookie = `quorate-${createHmac("sha256", "cookie").update(cluster).digest("hex").slice(0, 12)}`;
  }

  /** Throws QuorateError LOGIN_REFUSED. Failures are not limited: no secret can be guessed, and a limit would lock users out. */
  login(secret: string): { session: Session; cookie: string } {
    const user = this.#authenticate(secret);
    if (user === null) {
      const hint = "Run `quorate console` on the host, and open the link that it prints.";
      throw new QuorateError("LOGIN_REFUSED", "This link was used already, or has expired.", hint);
    }
    const session: Session = { ...user, untilMs: Date.now() + VALID_MS };
    const body = Buffer.from(JSON.stringify(session)).toString("base64url");
    return { session, cookie: this.#setCookie(this.#signer.sign(body), VALID_MS / 1000) };
  }

  /** Returns the Set-Cookie value that deletes the session. */
  logout(): string {
    return this.#setCookie("", 0);
  }

  /** Returns the session, or null if the cookies contain no valid one. */
  read(cookies: string | undefined): Session | null {
    const start = `${this.#cookie}=`;
    const value = cookies
      ?.split("; ")
      .find((each) => each.startsWith(start))
      ?.slice(start.length);
    const body = value === undefined ? null : this.#signer.open(value);
    if (body === null) return null;
    const session = SessionSchema.parse(JSON.parse(Buffer.from(body, "base64url").toString()));
    const { token, untilMs } = session;
    const isRevoked = token !== null && this.#tokens.withFingerprint(token) === null;
    return isRevoked || untilMs <= Date.now() ? null : session;
  }

  /** Accepts a one-time login that was created on this host, or an access token that is in the configuration. */
  #authenticate(secret: string): Omit<Session, "untilMs"> | null {
    const by = consumeLogin(this.#runDir, secret);
    if (by !== null) return { by, role: "operator", token: null };
    const known = this.#tokens.withSecret(secret);
    return known === null ? null : { by: known.name, role: known.role, token: known.fingerprint };
  }

  #setCookie(value: string, seconds: number): string {
    return `${this.#cookie}=${value}; Path=/; Max-Age=${seconds}; HttpOnly; SameSite=Strict`;
  }
}

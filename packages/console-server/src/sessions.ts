import { createHmac } from "node:crypto";
import { type Session, SessionSchema } from "@quorate/queries";
import { hasExpired, LOGIN_LIFETIME_MS, type NodeId } from "@quorate/contracts";
import { consumeLogin } from "@quorate/runtime";
import type { AccessTokens } from "./access-tokens.ts";
import type { CookieSigner } from "./cookie-signer.ts";
import { expiryText, LoginFailed } from "./errors.ts";
import type { ClusterLogouts } from "./logouts.ts";

interface Deps {
  runDir: string;
  tokens: AccessTokens;
  signer: CookieSigner;
  logouts: ClusterLogouts;
  cluster: string;
}

/** Login sessions. A session is a signed cookie, so it is valid on every node and across restarts, until a logout. */
export class Sessions {
  readonly #runDir: string;
  readonly #tokens: AccessTokens;
  readonly #signer: CookieSigner;
  readonly #logouts: ClusterLogouts;
  readonly #cookie: string;

  constructor({ runDir, tokens, signer, logouts, cluster }: Deps) {
    this.#runDir = runDir;
    this.#tokens = tokens;
    this.#signer = signer;
    this.#logouts = logouts;
    // Browsers share cookies between all ports of a host. A name per cluster keeps tunnels to two clusters from logging
    // each other out.
    this.#cookie = `quorate-${createHmac("sha256", "cookie").update(cluster).digest("hex").slice(0, 12)}`;
  }

  /** Throws LoginFailed. Failures are not limited: no secret can be guessed, and a limit would lock users out. */
  login(secret: string): { session: Session; cookie: string } {
    const session: Session = { ...this.#authenticate(secret), untilMs: Date.now() + LOGIN_LIFETIME_MS };
    const body = Buffer.from(JSON.stringify(session)).toString("base64url");
    return { session, cookie: this.#setCookie(this.#signer.sign(body), LOGIN_LIFETIME_MS / 1000) };
  }

  /** The Set-Cookie value that deletes the browser's cookie. */
  get deletion(): string {
    return this.#setCookie("", 0);
  }

  /** Ends the session on all hosts. `unconfirmed` are those that have yet to learn of it. */
  async logout(cookies: string | undefined): Promise<{ session: Session; unconfirmed: NodeId[] } | null> {
    const session = this.#open(cookies);
    return session === null ? null : { session, unconfirmed: await this.#logouts.end(session) };
  }

  /** Learns of logouts on other hosts. A stranger's request causes no such work. */
  async refresh(cookies: string | undefined): Promise<void> {
    if (this.#open(cookies) !== null) await this.#logouts.refresh();
  }

  /** Returns the session, or null if the cookies contain no valid one. `refresh` comes first. */
  read(cookies: string | undefined): Session | null {
    const session = this.#open(cookies);
    return session === null || this.#logouts.hasEnded(session) ? null : session;
  }

  /** Checks everything but logouts. */
  #open(cookies: string | undefined): Session | null {
    const start = `${this.#cookie}=`;
    const value = cookies
      ?.split("; ")
      .find((each) => each.startsWith(start))
      ?.slice(start.length);
    const body = value === undefined ? null : this.#signer.open(value);
    if (body === null) return null;
    // A later version may have signed a role that this one does not know.
    const session = SessionSchema.safeParse(JSON.parse(Buffer.from(body, "base64url").toString())).data;
    if (session === undefined || session.untilMs <= Date.now()) return null;
    if (session.token === null) return session;
    const token = this.#tokens.withFingerprint(session.token);
    // An applied file may have changed the token's role.
    return token === null || hasExpired(token, Date.now()) || token.role !== session.role ? null : session;
  }

  /** Accepts a one-time login that was created on this host, or an access token that is in the configuration. */
  #authenticate(secret: string): Omit<Session, "untilMs"> {
    const by = consumeLogin(this.#runDir, secret);
    if (by !== null) return { by, role: "operator", token: null };
    const known = this.#tokens.withSecret(secret);
    if (known === null) {
      const hint = "Run `quorate console` on the host, and open the link that it prints.";
      throw new LoginFailed("This link or token is unknown, used, expired or revoked.", hint);
    }
    if (hasExpired(known, Date.now())) throw new LoginFailed(...expiryText(known), known.name);
    return { by: known.name, role: known.role, token: known.fingerprint };
  }

  #setCookie(value: string, seconds: number): string {
    return `${this.#cookie}=${value}; Path=/; Max-Age=${seconds}; HttpOnly; SameSite=Strict`;
  }
}

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { createSecureContext } from "node:tls";
import { KEY_FILES } from "@quorate/runtime";

/** The files of a certificate that the operator supplies, signed by a CA that browsers trust. */
const OPERATOR_FILES = { certificate: "console.crt", key: "console.key" };

export interface KeyPair {
  readonly cert: Buffer;
  readonly key: Buffer;
}

/** The console's TLS certificate on the cluster addresses: the operator's if there is one, or else the cluster's. */
export class AddressCertificate {
  readonly #keysDir: string;
  readonly #onProblem: (problem: string) => void;
  #current: KeyPair | null = null;
  /** The operator's last usable pair. */
  #own: KeyPair | null = null;
  #problem = "";

  /** `onProblem` is called once for each new reason why the certificate files cannot be used. */
  constructor(keysDir: string, onProblem: (problem: string) => void) {
    this.#keysDir = keysDir;
    this.#onProblem = onProblem;
  }

  /**
   * Returns the key pair, which stays the same object while the files are unchanged. Returns null if none has ever been
   * usable.
   */
  load(): KeyPair | null {
    const problems: string[] = [];
    const hasOwn = Object.values(OPERATOR_FILES).some((name) => existsSync(join(this.#keysDir, name)));
    // While the operator is replacing the two files they do not match, so the previous pair stays in use.
    this.#own = hasOwn ? (this.#read(OPERATOR_FILES, problems) ?? this.#own) : null;
    this.#current = this.#own ?? this.#read(KEY_FILES, problems) ?? this.#current;
    const problem = problems.join("; ");
    if (problem !== "" && problem !== this.#problem) this.#onProblem(problem);
    this.#problem = problem;
    return this.#current;
  }

  #read(names: { certificate: string; key: string }, problems: string[]): KeyPair | null {
    try {
      const cert = readFileSync(join(this.#keysDir, names.certificate));
      const key = readFileSync(join(this.#keysDir, names.key));
      if (this.#current?.cert.equals(cert) === true && this.#current.key.equals(key)) return this.#current;
      createSecureContext({ cert, key });
      return { cert, key };
    } catch (error) {
      problems.push(`${names.certificate}, ${names.key}: ${(error as Error).message}`);
      return null;
    }
  }
}

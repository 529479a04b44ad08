import type { ClusterConfig } from "@quorate/contracts";
import { configurationOf, runningText } from "@quorate/queries";

/** The running configuration. Its file is read for each request, so a revocation holds at once. */
export class RunningConfig {
  readonly #stateDir: string;
  /** Parsing takes long with thousands of VMs, and a stranger's request causes it too. */
  #parsed: { text: string | null; config: ClusterConfig | null } = { text: null, config: null };

  constructor(stateDir: string) {
    this.#stateDir = stateDir;
  }

  read(): ClusterConfig | null {
    const text = runningText(this.#stateDir);
    if (text !== this.#parsed.text) this.#parsed = { text, config: configurationOf(text) };
    return this.#parsed.config;
  }
}

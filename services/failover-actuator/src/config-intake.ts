import type { ClusterConfig, ConfigMessage } from "@quorate/contracts";
import { revisionDigest, HOSTS_FILE, readSentRevision } from "@quorate/corosync-conf";
import type { Logger } from "@quorate/runtime";

export interface ConfigIntakeOptions {
  /** The text of the revision that the service started with. */
  text: string;
  /** The file name to show in messages. */
  fileName: string;
  /** The file through which host names are resolved. */
  hostsFile?: string;
  logger: Logger;
  configure(config: ClusterConfig): Promise<void>;
}

/** Applies each new config revision once. The config-distributor repeats the current one every second. */
export class ConfigIntake {
  readonly #options: ConfigIntakeOptions;
  #digest: string;
  /** Serialises the changes, because replacing the managed service can be slow. It never rejects. */
  #last: Promise<void> = Promise.resolve();

  constructor(options: ConfigIntakeOptions) {
    this.#options = options;
    this.#digest = revisionDigest(options.text);
  }

  /** Resolves when all revisions received so far have been applied. A revision that fails does not block later ones. */
  receive(message: ConfigMessage): Promise<void> {
    if (message.ref.digest === this.#digest) return this.#last;
    const { fileName, hostsFile, logger, configure } = this.#options;
    const { version } = message.ref;
    const read = readSentRevision(message, fileName, hostsFile ?? HOSTS_FILE);
    if (read === null) {
      logger.error(
        { version },
        "a new configuration is damaged (wrong digest) or cannot be read; the running one stays",
      );
      return this.#last;
    }
    this.#digest = message.ref.digest;
    this.#last = this.#last
      .then(() => configure(read.config))
      .catch((error: unknown) => {
        const stack = error instanceof Error ? error.stack : String(error);
        logger.error(
          { version, stack },
          "a new configuration could not be applied completely; the next one is tried again",
        );
      });
    return this.#last;
  }
}

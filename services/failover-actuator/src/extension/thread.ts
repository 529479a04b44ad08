import { existsSync } from "node:fs";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import type { ReportMessage } from "@quorate/contracts";
import type { GateOpening } from "@quorate/core-vm";
import type { BusAccess, Logger } from "@quorate/runtime";
import { ExtensionLink } from "./link.ts";
import { MESSAGES_VERSION, type ThreadData } from "./messages.ts";

/**
 * The supervisor counts threads once a second, to give a new one its priority, so it must see the old one gone. The delay
 * doubles with each thread that fails before it has reached the bus.
 */
const RESTART_FIRST_MS = 2000;
const RESTART_MOST_MS = 60_000;
const START_LIMIT_MS = 10_000;

/** Keeps the extension thread running (ADR 75). Gates are renewed without it too, but not while the main thread is held up. */
export class ExtensionThread {
  readonly address = new ExtensionLink<string>();
  readonly vms = new ExtensionLink<GateOpening>();
  #worker: Worker | null = null;
  #restart: NodeJS.Timeout | undefined;
  #restartMs = RESTART_FIRST_MS;
  #isClosed = false;
  #startedAtMs = Infinity;
  /** Why the thread is not in force, null if it is, and undefined until the first start has shown which. */
  #gap: string | null | undefined;

  get guarantees(): ReportMessage["guarantees"] {
    const isLate = performance.now() > this.#startedAtMs + START_LIMIT_MS;
    const gap = this.#gap === undefined && isLate ? "has not reached the local bus yet." : this.#gap;
    if (gap === undefined) return [];
    return [
      {
        name: "extension thread",
        inForce: gap === null,
        detail:
          gap === null
            ? "Open gates follow the lease even while the failover-actuator is busy with other work."
            : `Other work of the failover-actuator can delay the renewal of gates, because its extension thread ${gap}`,
      },
    ];
  }

  start(access: BusAccess, logger: Logger): void {
    if (this.#isClosed) return;
    this.#startedAtMs = performance.now();
    const ports = { address: this.address.connect(), vms: this.vms.connect() };
    const workerData: ThreadData = { ...access, version: MESSAGES_VERSION, ports };
    const source = join(import.meta.dirname, "thread-main.ts");
    const file = existsSync(source) ? source : join(import.meta.dirname, "extension.js");
    let cause = "it has exited";
    const onExit = () => {
      if (this.#isClosed) return;
      this.#gap = `has failed (${cause}). It is restarted automatically. If that does not help: systemctl restart quorate`;
      logger.warn({ cause }, "the extension thread has failed and is restarted");
      this.#restart = setTimeout(() => this.start(access, logger), this.#restartMs);
      this.#restartMs = Math.min(2 * this.#restartMs, RESTART_MOST_MS);
    };
    const onError = (error: unknown) => {
      cause = error instanceof Error ? error.message : String(error);
    };
    try {
      this.#worker = new Worker(file, { workerData, transferList: Object.values(ports) });
    } catch (error) {
      // The host may be out of threads or memory, which must not end the process that renews the gates.
      onError(error);
      return onExit();
    }
    this.#worker.on("error", onError).once("exit", onExit);
    this.#worker.on("message", (isConnected: boolean) => {
      this.#gap = isConnected ? null : "has lost the local bus. It reconnects automatically.";
      this.#restartMs = RESTART_FIRST_MS;
    });
  }

  /** The thread's nft exits when its input is closed. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#restart);
    await this.#worker?.terminate();
  }
}

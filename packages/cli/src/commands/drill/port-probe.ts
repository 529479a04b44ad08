import { connect } from "node:net";
import { ResponseLog } from "./response-log.ts";

/** The interval between probes. It is long enough not to load the service. */
export const PROBE_EVERY_MS = 20;
/** A probe without a response counts as lost after this time. Later probes do not wait for it. */
const LOST_AFTER_MS = 500;

/**
 * Connects to a port of the cluster address repeatedly, like a client. A refused connection shows that the address is
 * up and the service is not, so one probe measures both.
 */
export class PortProbe {
  readonly host: string;
  readonly port: number;
  readonly address = new ResponseLog();
  readonly service = new ResponseLog();
  readonly #timer: NodeJS.Timeout;
  /** The longest delay of this process's own timer, which limits the resolution of the measurements. */
  #maxTimerDelayMs = 0;

  constructor(host: string, port: number) {
    this.host = host;
    this.port = port;
    let expectedMs = performance.now();
    const tick = () => {
      const nowMs = performance.now();
      this.#maxTimerDelayMs = Math.max(this.#maxTimerDelayMs, nowMs - expectedMs);
      expectedMs = nowMs + PROBE_EVERY_MS;
      this.#probe();
    };
    tick();
    this.#timer = setInterval(tick, PROBE_EVERY_MS);
  }

  get maxTimerDelayMs(): number {
    return Math.round(this.#maxTimerDelayMs);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #probe(): void {
    const socket = connect({ host: this.host, port: this.port, timeout: LOST_AFTER_MS });
    socket.once("connect", () => {
      const nowMs = performance.now();
      this.address.answered(nowMs);
      this.service.answered(nowMs);
      socket.destroy();
    });
    socket.once("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "ECONNREFUSED") this.address.answered(performance.now());
    });
    socket.once("timeout", () => socket.destroy());
  }
}

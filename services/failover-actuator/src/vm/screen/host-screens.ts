import { randomUUID } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { type NodeId, QuorateError, quotedForShell } from "@quorate/contracts";
import { type Hypervisor, vncEndpoint } from "@quorate/host";
import { Pace } from "./pace.ts";
import { VncConnection } from "./vnc-connection.ts";

export const SCREENS_LIMIT = 16;
/** A console reads all the time, so one that has not for this long is gone. */
const ABANDONED_MS = 30_000;

/** The connections that consoles have to the VNC servers of this host's VMs. */
export class HostScreens {
  readonly #node: NodeId;
  readonly #hypervisor: Pick<Hypervisor, "live">;
  readonly #abandonedMs: number;
  readonly #screens = new Map<string, { connection: VncConnection; expiry: NodeJS.Timeout }>();
  readonly #pace = new Pace();

  constructor(node: NodeId, hypervisor: Pick<Hypervisor, "live">, abandonedMs = ABANDONED_MS) {
    this.#node = node;
    this.#hypervisor = hypervisor;
    this.#abandonedMs = abandonedMs;
  }

  /** Returns the screen's id. Throws QuorateError. */
  async open(vm: string): Promise<string> {
    const hint = `See: quorate vm show ${quotedForShell(vm)}`;
    const [live] = await this.#hypervisor.live([vm]);
    if (live === undefined)
      throw new QuorateError("MACHINE_NOT_RUNNING", `${vm} does not run on node ${this.#node}.`, hint);
    if (this.#screens.size >= SCREENS_LIMIT) {
      const message = `${SCREENS_LIMIT} screens of VMs on node ${this.#node} are open already.`;
      throw new QuorateError("ALREADY_RUNNING", message, "Close one.");
    }
    const id = randomUUID();
    const connection = new VncConnection(vncEndpoint(live.xml, vm));
    const expiry = setTimeout(() => this.close(id), this.#abandonedMs).unref();
    this.#screens.set(id, { connection, expiry });
    const problem = await connection.problem();
    if (problem === null) return id;
    this.close(id);
    const message = `The VNC display of ${vm} on node ${this.#node} cannot be reached: ${problem}.`;
    throw new QuorateError("TOOL_FAILED", message, hint);
  }

  /** Returns null if the screen has ended, or was opened before this process started. */
  async read(id: string): Promise<Buffer | null> {
    const screen = this.#screens.get(id);
    screen?.expiry.refresh();
    const data = (await screen?.connection.read()) ?? null;
    if (data === null) this.close(id);
    else await this.#turnFor(data);
    return data;
  }

  async write(id: string, data: Buffer): Promise<void> {
    await this.#turnFor(data);
    await this.#screens.get(id)?.connection.write(data);
  }

  close(id: string): void {
    const screen = this.#screens.get(id);
    this.#screens.delete(id);
    clearTimeout(screen?.expiry);
    screen?.connection.close();
  }

  closeAll(): void {
    for (const id of this.#screens.keys()) this.close(id);
  }

  async #turnFor(data: Buffer): Promise<void> {
    const waitMs = this.#pace.book(data.length, performance.now());
    if (waitMs > 0) await delay(waitMs);
  }
}

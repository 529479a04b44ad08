/**
 * Tells whether the server keeps a VM's own mount waiting. An NFS 4 server does that during its grace period and while it
 * waits for another client's lease to end. It accepts connections meanwhile, so the probe of the server does not notice.
 */
import { setTimeout as delay } from "node:timers/promises";
import { vmUser } from "../../definition/vm-number.ts";
import type { StorageVm } from "../storage-kind.ts";
import { exportOf, privatePath } from "./exports.ts";
import type { HostShell } from "./host-shell.ts";

const STALLED_AFTER_MS = 3_000;
/** This is longer than either stall. */
const REQUEST_TIMEOUT_MS = 120_000;

export class Stalls {
  readonly #shell: HostShell;
  /** Each VM has one request at most, because a program that waits for the server cannot always be killed. */
  readonly #requests = new Map<number, Promise<unknown>>();

  constructor(shell: HostShell) {
    this.#shell = shell;
  }

  async isStalled({ number, images, marks }: StorageVm): Promise<boolean> {
    const files = images.flatMap(({ path, isWritten }) =>
      isWritten && exportOf(marks, path) !== undefined ? privatePath(number, path) : [],
    );
    const request =
      this.#requests.get(number) ??
      this.#shell
        .run("serves", [vmUser(number), ...files], REQUEST_TIMEOUT_MS)
        .finally(() => this.#requests.delete(number));
    this.#requests.set(number, request);
    return Promise.race([request.then(() => false), delay(STALLED_AFTER_MS, true, { ref: false })]);
  }
}

/** Reads the kernel's statistics on the browser's renderer processes. */
import { readdirSync, readFileSync } from "node:fs";
import type { Browser } from "playwright-core";

/**
 * The threads that a frame passes through on its way to the screen. The page's main thread is named after the program.
 */
const DRAWING = /^(?:chromium|Compositor|Chrome_ChildIOT)$/;

export class Renderers {
  readonly #pids: readonly number[];

  private constructor(pids: readonly number[]) {
    this.#pids = pids;
  }

  static async of(browser: Browser): Promise<Renderers> {
    const session = await browser.newBrowserCDPSession();
    const { processInfo } = await session.send("SystemInfo.getProcessInfo");
    return new Renderers(processInfo.filter(({ type }) => type === "renderer").map(({ id }) => id));
  }

  /** The memory of the largest renderer, including the part of Chromium that every page needs. */
  get mib(): number {
    const rollups = this.#pids.map((pid) => readFileSync(`/proc/${pid}/smaps_rollup`, "utf8"));
    return Math.max(
      ...rollups.map((rollup) => Number(/^Private_Dirty: +(\d+)/m.exec(rollup)?.[1] ?? 0) / 1024),
    );
  }

  /**
   * Starts a measurement. The returned function gives a lower bound on how long a drawing thread has waited for a CPU
   * since then.
   */
  waits(): () => number {
    const before = this.#waitedMs();
    return () => Math.max(...[...this.#waitedMs()].map(([thread, ms]) => ms - (before.get(thread) ?? 0)));
  }

  #waitedMs(): Map<string, number> {
    const threads = this.#pids.flatMap((pid) => {
      return readdirSync(`/proc/${pid}/task`).map((thread) => `/proc/${pid}/task/${thread}`);
    });
    return new Map(
      threads
        .filter((thread) => DRAWING.test(readFileSync(`${thread}/comm`, "utf8").trim()))
        .map((thread) => [thread, Number(readFileSync(`${thread}/schedstat`, "utf8").split(" ")[1]) / 1e6]),
    );
  }
}

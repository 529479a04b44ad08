/** A client outside the hosts. It commits numbered rows to one guest with psql, one at a time, over one connection. */
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { commandAt, DIE_WITH_PARENT, inNamespaces } from "../../command.ts";

const COMMIT_EVERY_MS = 100;
const RECONNECT_MS = 500;
/** The client gives up a connection only if the guest resets it. The probes find that out soon after a restart. */
const CONNECTION =
  "user=postgres sslmode=disable gssencmode=disable connect_timeout=10 tcp_user_timeout=600000 keepalives_idle=1 keepalives_interval=1";
const CREATE = "SET client_min_messages = error; CREATE TABLE IF NOT EXISTS commits (id int PRIMARY KEY);\n";

/** What happened to a guest since the window was opened. */
export type Seen = { waitMs: number; reconnects: number; restarts: number; lostRows: number };

export class Client {
  readonly #psql: readonly string[];
  readonly #networkPid: number;
  readonly #ended: Promise<void>;
  #child: ChildProcess | null = null;
  #isStopped = false;
  #acknowledged = 0;
  /** When the row that is not yet acknowledged was first tried. */
  #waitingSinceMs: number | null = null;
  #committedAtMs = Number.NEGATIVE_INFINITY;
  #longestMs = 0;
  #connections = 0;

  constructor(networkPid: number, address: string) {
    this.#networkPid = networkPid;
    this.#psql = ["psql", "-XqAt", "--set=ON_ERROR_STOP=1", `host=${address} ${CONNECTION}`];
    this.#ended = this.#run();
  }

  /** Whether a row was acknowledged after this time of `performance.now()`. */
  hasCommittedSince(timeMs: number): boolean {
    return this.#committedAtMs > timeMs;
  }

  /** Opens a window. The returned function closes it, and needs a guest that answers. */
  async observe(): Promise<() => Promise<Seen>> {
    const [before, connections] = [await this.#audit(), this.#connections];
    this.#longestMs = 0;
    return async () => {
      const [waitMs, reconnects] = [this.#longestMs, this.#connections - connections];
      const after = await this.#audit();
      const restarts = Number(after.bootId !== before.bootId);
      return { waitMs, reconnects, restarts, lostRows: after.lostRows - before.lostRows };
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    this.#child?.kill("SIGKILL");
    await this.#ended;
  }

  async #audit(): Promise<{ bootId: string; lostRows: number }> {
    const last = this.#acknowledged;
    const query = `SELECT count(*), pg_read_file('/proc/sys/kernel/random/boot_id') FROM commits WHERE id <= ${last}`;
    const [rows, bootId = ""] = (await commandAt(this.#networkPid, this.#psql, query)).split("|");
    return { bootId, lostRows: last - Number(rows) };
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      await this.#commitUntilDisconnected();
      await sleep(RECONNECT_MS);
    }
  }

  async #commitUntilDisconnected(): Promise<void> {
    const [file = "", ...args] = [
      ...DIE_WITH_PARENT,
      ...inNamespaces(this.#networkPid, "network", this.#psql),
    ];
    const child = spawn(file, args, { stdio: ["pipe", "pipe", "ignore"] });
    this.#child = child;
    const send = () => {
      this.#waitingSinceMs ??= performance.now();
      // The row may be there already, if the last connection broke before its acknowledgement. psql ends at an error.
      child.stdin.write(
        `INSERT INTO commits VALUES (${this.#acknowledged + 1}) ON CONFLICT DO NOTHING;\n\\echo done\n`,
      );
    };
    child.stdin.on("error", () => {}).write(CREATE);
    send();
    let isFirst = true;
    for await (const _ of createInterface({ input: child.stdout })) {
      this.#committedAtMs = performance.now();
      this.#longestMs = Math.max(this.#longestMs, this.#committedAtMs - (this.#waitingSinceMs ?? 0));
      this.#waitingSinceMs = null;
      this.#acknowledged += 1;
      if (isFirst) this.#connections += 1;
      isFirst = false;
      // Both clients send at the same moments, so that an event meets them alike.
      await sleep(COMMIT_EVERY_MS - (performance.now() % COMMIT_EVERY_MS));
      send();
    }
  }
}

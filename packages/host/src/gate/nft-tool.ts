import type { HostContext } from "../tools/host-context.ts";
import { runToolOrThrow, toolFailed } from "../tools/run-tool.ts";
import { ToolSession } from "../tools/tool-session.ts";
import type { FilterAnswer } from "./kernel-filter.ts";
import { type ListedElement, splitListing } from "./nft-listing.ts";

type TableContent = ReturnType<typeof splitListing>;

/** A load may wait for other users of nftables. It runs in its own process, so it does not block the nft session. */
const LOAD_TIMEOUT_MS = 2_000;

/**
 * Finds nft's error about the marker, which has three lines: `Error: syntax error, …`, the marker, and carets below it.
 */
function findMarkerError(text: string, mark: string): number | undefined {
  const markAt = text.lastIndexOf(`\n${mark}\n`);
  if (markAt < 0 || !/^[ \t]*\^+\n(nft> )?$/.test(text.slice(markAt + mark.length + 2))) return undefined;
  const start = text.lastIndexOf("\n", markAt - 1) + 1;
  return text.slice(start, markAt).includes("Error: syntax error") ? start : undefined;
}

/** Enterprise Linux builds nft with GNU readline, which prints a prompt and echoes the line and the marker, even on a pipe. */
function withoutEcho(text: string): string {
  const markerAt = text.lastIndexOf("\nnft> ");
  return markerAt < 0 ? text : text.slice(text.indexOf("\n") + 1, markerAt + 1);
}

/** Accesses nftables through a long-lived `nft -i` process. */
export class NftTool {
  readonly #context: HostContext;
  readonly #session: ToolSession;
  /** `--terse` cannot be switched within a session. This one starts only when `listWithout` is used. */
  readonly #terse: ToolSession;
  readonly #answerTimeoutMs: number;

  constructor(context: HostContext, answerTimeoutMs: number) {
    this.#context = context;
    this.#answerTimeoutMs = answerTimeoutMs;
    this.#session = new ToolSession(context, {
      tool: "nft",
      arguments: ["-i"],
      isUrgent: true,
      findMarkerError,
    });
    this.#terse = new ToolSession(context, {
      tool: "nft",
      arguments: ["-t", "-i"],
      isUrgent: true,
      findMarkerError,
    });
  }

  get starts(): number {
    return this.#session.starts + this.#terse.starts;
  }

  /** Sends the commands as one line, which nft applies as one transaction. */
  async transact(commands: readonly string[]): Promise<FilterAnswer> {
    const answer = await this.#session.execute(commands.join("; "), this.#answerTimeoutMs);
    if (answer.kind === "lost") return answer;
    const text = withoutEcho(answer.text).trim();
    if (text === "") return { kind: "done" };
    if (text.includes("No such file or directory")) return { kind: "no-entry", message: text };
    return { kind: "failed", message: text };
  }

  /** Runs a multi-line script in a separate nft process, which applies it as one transaction. */
  async run(script: string): Promise<void> {
    // A load does more than any command of the session, so it never gets less time.
    const timeoutMs = Math.max(LOAD_TIMEOUT_MS, this.#answerTimeoutMs);
    await runToolOrThrow(this.#context, ["nft", "-f", "-"], { input: script, timeoutMs });
  }

  /** Returns nft's listing of a table such as `ip quorate`, or undefined if the table does not exist. */
  list(table: string): Promise<string | undefined> {
    return this.#list(`table ${table}`);
  }

  /**
   * Lists a table without reading the elements of the `skipped` sets, which may be tens of thousands. Its other sets are
   * listed one by one.
   *
   * nft 1.0.6 fetches all elements even for a terse `list table`, and the rules of all tables for any `list ruleset`. In
   * one line the two share what is fetched: the first leaves out the elements, and the second the other tables.
   */
  async listWithout(table: string, skipped: readonly string[]): Promise<TableContent | undefined> {
    const listing = await this.#query(this.#terse, `list ruleset arp; list table ${table}`);
    const terse = new RegExp(`^table ${table} \\{.*?^\\}`, "ms").exec(listing)?.[0];
    if (terse === undefined) {
      // A plain listing tells whether the table is missing or cannot be read.
      const text = await this.list(table);
      return text === undefined ? undefined : splitListing(text);
    }
    const sets = new Map<string, readonly ListedElement[]>();
    for (const [, name = ""] of terse.matchAll(/^\tset (\w+) \{$/gm)) {
      if (skipped.includes(name)) continue;
      const text = await this.#list(`set ${table} ${name}`);
      if (text === undefined) return undefined;
      sets.set(name, splitListing(text).sets.get(name) ?? []);
    }
    return { lines: splitListing(terse).lines, sets };
  }

  async #list(what: string): Promise<string | undefined> {
    const text = await this.#query(this.#session, `list ${what}`);
    if (text.includes("No such file or directory")) return undefined;
    if (text.includes("Error:")) throw toolFailed("nft", text);
    return text;
  }

  /** A listing changes nothing, so it is repeated after a timeout. One slow moment then fails no command. */
  async #query(session: ToolSession, line: string): Promise<string> {
    let answer = await session.execute(line, this.#answerTimeoutMs);
    if (answer.kind === "lost" && answer.timedOut)
      answer = await session.execute(line, this.#answerTimeoutMs);
    if (answer.kind === "lost") throw toolFailed("nft", answer.message);
    return withoutEcho(answer.text);
  }

  async close(): Promise<void> {
    await Promise.all([this.#session.close(), this.#terse.close()]);
  }
}

import { setTimeout as delay } from "node:timers/promises";
import type { HostContext } from "../tools/host-context.ts";
import { ToolSession } from "../tools/tool-session.ts";
import { connectArguments, SYSTEM_URI, unanswered, type VirshOptions } from "./virsh.ts";

/** Libvirt may never answer a command, so the next one waits for it only this long. */
const QUEUE_MS = 250;
/** The session's line editor would take other characters for keys. */
const PRINTABLE = /^[ -~]+$/;

/** A command that may be run twice. */
export interface RepeatableCommand<Answer> {
  readonly line: string;
  /** Returns null unless the session's output, with its prompts and echoes, is a complete answer. */
  parse(text: string): Answer | null;
  /** Runs the command in a virsh of its own. */
  runSeparately(context: HostContext, options: VirshOptions): Promise<Answer>;
}

/**
 * Keeps one virsh running while libvirt answers, because starting one costs 40 ms of CPU. That session gives no exit
 * codes, so on any unexpected output the command is repeated in a separate virsh.
 */
export class VirshSession {
  readonly #context: HostContext;
  readonly #options: VirshOptions;
  readonly #session: ToolSession;
  #isAnswering = false;
  #inFlight: Promise<unknown> | null = null;
  #closed = false;

  constructor(context: HostContext, options: VirshOptions) {
    this.#context = context;
    this.#options = options;
    this.#session = new ToolSession(context, {
      tool: "virsh",
      get arguments() {
        return ["--quiet", ...connectArguments(options)];
      },
      findMarkerError(text, mark) {
        const at = text.lastIndexOf(`error: unknown command: '${mark}'\n`);
        return at < 0 ? undefined : at;
      },
    });
  }

  /** Throws as documented on `Hypervisor`. */
  async run<Answer>(command: RepeatableCommand<Answer>): Promise<Answer> {
    if (this.#inFlight !== null) await this.#waitForTurn();
    if (this.#isAnswering && this.#inFlight === null && !this.#closed && PRINTABLE.test(command.line)) {
      const asked = this.#ask(command).finally(() => (this.#inFlight = null));
      this.#inFlight = asked.catch(() => null);
      const answer = await asked;
      if (answer !== null) return answer;
    }
    const answer = await command.runSeparately(this.#context, this.#options);
    // A session has no home directory, which connections other than the system one may need.
    this.#isAnswering = this.#options.uri === SYSTEM_URI;
    return answer;
  }

  /** Starts the session ahead of a command that must be quick. It never throws. */
  async connect(): Promise<void> {
    this.#isAnswering = this.#options.uri === SYSTEM_URI;
    const parse = (text: string) => (text.includes(`${SYSTEM_URI}\n`) ? text : null);
    await this.run({ line: "uri", parse, runSeparately: () => Promise.resolve("") }).catch(() => null);
  }

  close(): Promise<void> {
    this.#closed = true;
    return this.#session.close();
  }

  async #waitForTurn(): Promise<void> {
    const late = delay(QUEUE_MS, "late");
    while (this.#inFlight !== null) if ((await Promise.race([this.#inFlight, late])) === "late") return;
  }

  async #ask<Answer>(command: RepeatableCommand<Answer>): Promise<Answer | null> {
    const { timeoutMs } = this.#options;
    const result = await this.#session.execute(command.line, timeoutMs);
    const answer = result.kind === "answered" ? command.parse(result.text) : null;
    // If `close` was called in the meantime, a virsh that had just been started must be stopped too.
    if (answer !== null && !this.#closed) return answer;
    this.#isAnswering = false;
    await this.#session.close();
    if (result.kind === "lost" && result.timedOut)
      throw unanswered(command.line.split(" ")[0] ?? "", timeoutMs);
    return null;
  }
}

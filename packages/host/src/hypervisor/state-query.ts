import { setTimeout as delay } from "node:timers/promises";
import type { HostContext } from "../tools/host-context.ts";
import { ToolSession } from "../tools/tool-session.ts";
import { type DomainProcess, parseDomainStates } from "./domain-states.ts";
import { SYSTEM_URI, unanswered, virsh, type VirshOptions } from "./virsh.ts";

/**
 * After a guest panic, libvirt records QEMU's pause at once, but the panic only milliseconds later, on another thread.
 */
const PANIC_NOTED_WITHIN_MS = 250;
const COMMAND = ["domstats", "--state", "--list-active"];
const LINE = COMMAND.join(" ");
const PROMPT = /^virsh [#>] /gm;
const NEXT_PROMPT = /(\n|virsh [#>] )virsh [#>] (quorate_end_\d+\n)?$/;
const STATE_LINE = /^(Domain: '.*'| +state\.\w+=\d+|quorate_end_\d+|)$/;

/**
 * Parses the domain states from a long-lived virsh. Returns null unless the output is a complete answer and nothing
 * else.
 */
export function parseSessionStates(text: string): DomainProcess[] | null {
  const lines = text.replace(PROMPT, "").split("\n");
  const isAnswer = lines.every((line) => line === LINE || STATE_LINE.test(line));
  // The marker's error arrives on another stream. Only the prompt after the list proves that the list is complete.
  return isAnswer && NEXT_PROMPT.test(text) ? parseDomainStates(lines.join("\n")) : null;
}

/**
 * Queries which domains have a process, which every host does every few seconds. Starting virsh costs 40 ms of CPU, so
 * one virsh stays running while libvirt answers. That session gives no exit codes, so on any unexpected output the
 * query is repeated in a separate virsh.
 */
export class StateQuery {
  readonly #context: HostContext;
  readonly #options: VirshOptions;
  readonly #session: ToolSession;
  #isAnswering = false;
  #isQueryInFlight = false;
  #closed = false;

  constructor(context: HostContext, options: VirshOptions) {
    this.#context = context;
    this.#options = options;
    this.#session = new ToolSession(context, {
      tool: "virsh",
      arguments: ["--quiet", "-c", options.uri],
      findMarkerError(text, mark) {
        const at = text.lastIndexOf(`error: unknown command: '${mark}'\n`);
        return at < 0 ? undefined : at;
      },
    });
  }

  /** Throws as documented on `Hypervisor`. */
  async query(): Promise<DomainProcess[]> {
    const states = await this.#queryOnce();
    if (!states.some(({ isUnexplained }) => isUnexplained)) return states;
    // The caller resumes a VM that is paused without a reason, and must not do that to a guest that has panicked.
    await delay(PANIC_NOTED_WITHIN_MS);
    return (await this.#queryOnce()).map(({ isUnexplained: _flag, ...state }) => state);
  }

  async #queryOnce(): Promise<DomainProcess[]> {
    // A query never queues behind another, which libvirt may never answer.
    if (this.#isAnswering && !this.#isQueryInFlight && !this.#closed) {
      const { timeoutMs } = this.#options;
      this.#isQueryInFlight = true;
      const answer = await this.#session
        .execute(LINE, timeoutMs)
        .finally(() => (this.#isQueryInFlight = false));
      const states = answer.kind === "answered" ? parseSessionStates(answer.text) : null;
      // If `close` was called in the meantime, a virsh that had just been started must be stopped too.
      if (states !== null && !this.#closed) return states;
      this.#isAnswering = false;
      await this.#session.close();
      if (answer.kind === "lost" && answer.timedOut) throw unanswered("domstats", timeoutMs);
    }
    const states = parseDomainStates(await virsh(this.#context, this.#options, COMMAND));
    // A session has no home directory, which connections other than the system one may need.
    this.#isAnswering = this.#options.uri === SYSTEM_URI;
    return states;
  }

  close(): Promise<void> {
    this.#closed = true;
    return this.#session.close();
  }
}

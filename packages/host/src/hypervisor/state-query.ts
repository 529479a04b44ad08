import { setTimeout as delay } from "node:timers/promises";
import type { HostContext } from "../tools/host-context.ts";
import { ToolSession } from "../tools/tool-session.ts";
import { type DomainProcess, parseDomainStates } from "./domain-states.ts";
import { SYSTEM_URI, unanswered, virsh, type VirshOptions } from "./virsh.ts";

/** libvirt notes QEMU's stop at once, but a guest's panic, which caused it, on another thread and milliseconds later. */
const PANIC_NOTED_WITHIN_MS = 250;
const COMMAND = ["domstats", "--state", "--list-active"];
const LINE = COMMAND.join(" ");
const PROMPT = /^virsh [#>] /gm;
const NEXT_PROMPT = /(\n|virsh [#>] )virsh [#>] (quorate_end_\d+\n)?$/;
const STATE_LINE = /^(Domain: '.*'| +state\.\w+=\d+|quorate_end_\d+|)$/;

/** What a virsh that stays open has said of the domains; null unless it is an answer and nothing else. */
export function statesInSession(text: string): DomainProcess[] | null {
  const lines = text.replace(PROMPT, "").split("\n");
  const isAnswer = lines.every((line) => line === LINE || STATE_LINE.test(line));
  // The complaint comes by another stream. Only the prompt after the list shows that none of it is still on its way.
  return isAnswer && NEXT_PROMPT.test(text) ? parseDomainStates(lines.join("\n")) : null;
}

/**
 * Asks which domains have a process, which every host does every few seconds. To start a virsh costs 40 ms of a core, so one
 * stays open while libvirt answers. It has no exit code: whatever else it says, the question goes to a virsh of its own.
 */
export class StateQuery {
  readonly #context: HostContext;
  readonly #options: VirshOptions;
  readonly #session: ToolSession;
  #isAnswering = false;
  #isAsking = false;
  #closed = false;

  constructor(context: HostContext, options: VirshOptions) {
    this.#context = context;
    this.#options = options;
    this.#session = new ToolSession(context, {
      tool: "virsh",
      arguments: ["--quiet", "-c", options.uri],
      complaintAt(text, mark) {
        const at = text.lastIndexOf(`error: unknown command: '${mark}'\n`);
        return at < 0 ? undefined : at;
      },
    });
  }

  /** Throws as `Hypervisor` says. */
  async ask(): Promise<DomainProcess[]> {
    const states = await this.#askOnce();
    if (!states.some(({ isUnexplained }) => isUnexplained)) return states;
    // A pause without a reason is resumed, and a guest that has panicked must not be.
    await delay(PANIC_NOTED_WITHIN_MS);
    return (await this.#askOnce()).map(({ isUnexplained: _flag, ...state }) => state);
  }

  async #askOnce(): Promise<DomainProcess[]> {
    // Nobody waits behind a question that libvirt may never answer.
    if (this.#isAnswering && !this.#isAsking && !this.#closed) {
      const { timeoutMs } = this.#options;
      this.#isAsking = true;
      const answer = await this.#session.execute(LINE, timeoutMs).finally(() => (this.#isAsking = false));
      const states = answer.kind === "answered" ? statesInSession(answer.text) : null;
      // A virsh that was started just as this was closed has to be ended too.
      if (states !== null && !this.#closed) return states;
      this.#isAnswering = false;
      await this.#session.close();
      if (answer.kind === "lost" && answer.timedOut) throw unanswered("domstats", timeoutMs);
    }
    const states = parseDomainStates(await virsh(this.#context, this.#options, COMMAND));
    // A session has no home folder, and other connections may need theirs.
    this.#isAnswering = this.#options.uri === SYSTEM_URI;
    return states;
  }

  close(): Promise<void> {
    this.#closed = true;
    return this.#session.close();
  }
}

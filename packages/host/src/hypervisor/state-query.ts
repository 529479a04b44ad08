import { setTimeout as delay } from "node:timers/promises";
import { type DomainProcess, parseDomainStates } from "./domain-states.ts";
import type { DomainIdentity } from "./hypervisor.ts";
import type { VirshSession } from "./virsh-session.ts";
import { virsh } from "./virsh.ts";

/**
 * After a guest panic, libvirt records QEMU's pause at once, but the panic only milliseconds later, on another thread.
 */
const PANIC_NOTED_WITHIN_MS = 250;
const COMMAND = ["domstats", "--state", "--list-active"];
const LINE = COMMAND.join(" ");
const PROMPT = /^virsh [#>] /gm;
const NEXT_PROMPT = /(\n|virsh [#>] )virsh [#>] (quorate_end_\d+\n)?$/;
const STATE_LINE = /^(Domain: '.*'| +state\.\w+=\d+)$/;
const MARKER_OR_EMPTY = /^(quorate_end_\d+)?$/;
const LIST = "list --uuid --name";
const LIST_LINE = /^([\da-f-]{36}) +(.*?) *$/;

/** Takes the output of a long-lived virsh. Returns null unless it is a complete answer and nothing else. */
function answerIn(text: string, asked: string, expected: RegExp): string | null {
  const lines = text.replace(PROMPT, "").split("\n");
  const isAnswer = lines.every((line) => line === asked || expected.test(line) || MARKER_OR_EMPTY.test(line));
  // The marker's error arrives on another stream. Only the prompt after the list proves that the list is complete.
  return isAnswer && NEXT_PROMPT.test(text) ? lines.join("\n") : null;
}

export function parseSessionStates(text: string): DomainProcess[] | null {
  const answer = answerIn(text, LINE, STATE_LINE);
  return answer === null ? null : parseDomainStates(answer);
}

/** Queries the UUIDs of the domains that have a process, which their states do not include. */
export async function queryActive(session: VirshSession): Promise<DomainIdentity[]> {
  const answer = await session.run({
    line: LIST,
    parse: (text) => answerIn(text, LIST, LIST_LINE),
    runSeparately: (context, options) => virsh(context, options, LIST.split(" ")),
  });
  return answer.split("\n").flatMap((line) => {
    const [, uuid, name] = LIST_LINE.exec(line) ?? [];
    return uuid === undefined || name === undefined ? [] : { name, uuid };
  });
}

/** Queries which domains have a process, which every host does every few seconds. Throws as documented on `Hypervisor`. */
export async function queryStates(session: VirshSession): Promise<DomainProcess[]> {
  const query = () =>
    session.run({
      line: LINE,
      parse: parseSessionStates,
      runSeparately: async (context, options) => parseDomainStates(await virsh(context, options, COMMAND)),
    });
  const states = await query();
  if (!states.some(({ isUnexplained }) => isUnexplained)) return states;
  // The caller resumes a VM that is paused without a reason, and must not do that to a guest that has panicked.
  await delay(PANIC_NOTED_WITHIN_MS);
  return (await query()).map(({ isUnexplained: _flag, ...state }) => state);
}

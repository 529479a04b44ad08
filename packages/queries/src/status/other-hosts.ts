/** Asks the other hosts for their own problems, so that `quorate status` gives the same verdict on each. */
import { type NodeId, type Problem, QuorateError } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import { ASK_LIMIT_MS } from "../bus-client.ts";
import type { OtherHost } from "./schema.ts";

/** The other host may itself wait for a service that hangs. */
const HOST_LIMIT_MS = ASK_LIMIT_MS + 500;

const ASK_AGAIN_MS = 3000;
/** This outlasts the wait for a host that does not answer. */
const USABLE_MS = ASK_AGAIN_MS + HOST_LIMIT_MS + ASK_LIMIT_MS + 2000;

const SILENT_HOST: Problem = {
  code: "service_silent",
  message: "It does not answer over the bus.",
  facts: {
    remedy: "If it lasts, run `quorate status` there, and check the bus port (TCP 5407 by default).",
  },
};

export async function askOtherHost(bus: Pick<Bus, "request">, node: NodeId): Promise<OtherHost> {
  try {
    const { problems, gaps } = await bus.request("supervisor", "status", node, {}, HOST_LIMIT_MS);
    return { node, answers: true, problems, gaps };
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    // If membership answers, only the supervisor is restarting, and is back in a moment.
    const alive =
      error.code === "BUS_UNREACHABLE"
        ? await bus.request("membership", "status", node, {}, ASK_LIMIT_MS).catch(() => null)
        : null;
    const problems = alive === null ? [SILENT_HOST] : [];
    return { node, answers: false, problems, gaps: [] };
  }
}

/**
 * `askOtherHost` for a screen that is redrawn every second. A host's last answer serves while the next one is on its
 * way, so that a slow host does not delay the screen, and each host is asked only every few seconds.
 */
export function recentAnswers(nowMs = () => performance.now()): typeof askOtherHost {
  const known = new Map<NodeId, { answer: OtherHost; atMs: number }>();
  const pending = new Map<NodeId, Promise<OtherHost>>();
  const ask: typeof askOtherHost = async (bus, node) => {
    try {
      const answer = await askOtherHost(bus, node);
      known.set(node, { answer, atMs: nowMs() });
      return answer;
    } finally {
      pending.delete(node);
    }
  };
  return async (bus, node) => {
    const last = known.get(node);
    if (last !== undefined && nowMs() - last.atMs < ASK_AGAIN_MS) return last.answer;
    const next = pending.get(node) ?? ask(bus, node);
    pending.set(node, next);
    if (last === undefined || nowMs() - last.atMs >= USABLE_MS) return await next;
    // An error that lasts reaches the caller once the last answer is too old.
    next.catch(() => undefined);
    return last.answer;
  };
}

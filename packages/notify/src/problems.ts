/** What `quorate status` says about this host's notifications. */
import { type NodeId, nodesText, type Problem, type QuorateError } from "@quorate/contracts";
import { kindOf, type NotifyState, phasesFor } from "@quorate/core-notify";

/** `silent` lists the members that could send notifications, and have not been heard to for a while. */
export function problemsOf(
  state: NotifyState,
  refusal: QuorateError | null,
  silent: readonly NodeId[],
): Problem[] {
  if (refusal !== null) {
    const message = `This host sends no notifications: ${refusal.message}`;
    return [{ code: "notify_refused", message, facts: { remedy: refusal.hint } }];
  }
  const { incidents, channels, peers } = state;
  const problems: Problem[] = [];
  const own = [...channels.keys()];
  for (const [id, { name: receiver, problem }] of channels) {
    if (problem === null) continue;
    const count = [...incidents.cluster, ...incidents.host].flatMap((each) =>
      phasesFor(each, id, own),
    ).length;
    const message = `${count === 1 ? "1 notification waits" : `${count} notifications wait`} for ${receiver}: ${problem}.`;
    problems.push({ code: "notify_failing", message, facts: { receiver } });
  }
  if (silent.length > 0)
    problems.push({ code: "notify_incomplete", message: `There is no notify.conf on ${nodesText(silent)}.` });
  // The settings may differ on purpose, for example if each host has a token of its own.
  const kinds = (ids: readonly string[]) => ids.map(kindOf).sort().join();
  const differing = [...peers.values()].filter(({ receivers }) => kinds(receivers) !== kinds(own));
  if (differing.length > 0) {
    const where = nodesText(differing.map(({ node }) => node).sort((left, right) => left - right));
    const message = `The notify.conf on ${where} has other receivers than this host's, or is refused.`;
    problems.push({ code: "notify_incomplete", message });
  }
  return problems;
}

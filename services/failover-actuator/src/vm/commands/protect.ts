/** Carries out `vm protect` and `vm unprotect`. */
import {
  isLeftUnprotected,
  isOutcomeUnknown,
  type Issuer,
  type NodeId,
  QuorateError,
  type VmCommandOf,
} from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import {
  planProtect,
  type ProtectionFailure,
  protectionOutcome,
  refusalsToUnprotect,
  type VmsLoop,
} from "@quorate/core-vm";
import { ASK_LIMIT_MS, fetchVmKnowledge, linesOf, requestVms, unprotectedOf } from "@quorate/queries";
import { type Bus, monotonicUs } from "@quorate/runtime";
import { awayHosts } from "./away-hosts.ts";
import { answerOf, type CommandAnswer, type CommandContext } from "./context.ts";

/** A host abandons the request after 10 s. */
const LIMIT_MS = 15_000;
const POLL_MS = 250;

/** Resolves once the change is in effect in the kernel of each VM's host. Throws QuorateError. */
export async function protect(
  context: CommandContext,
  command: VmCommandOf<"protect">,
): Promise<CommandAnswer> {
  const { bus, isDryRun } = context;
  const { names, isWanted } = command;
  const known = await fetchVmKnowledge(bus, bus.nodeId, names === "all" ? undefined : { vms: names });
  // Protecting a VM needs only its host, so it must not fail for want of the master's answer.
  const away = isWanted ? null : await awayHosts(bus);
  const chosen = planProtect(
    { listed: linesOf(known), marked: unprotectedOf(known.master ?? known.own), away },
    command,
  );
  const hosts = isDryRun ? [] : [...Map.groupBy(chosen, ({ node }) => node)];
  const failed = await Promise.all(
    hosts.map(([node, here]) =>
      applyOnHost(
        context,
        node,
        here.map(({ vm }) => vm),
        isWanted,
      ),
    ),
  );
  const outcome = protectionOutcome(chosen, isWanted, new Map(failed.flatMap((each) => [...each])));
  return {
    ...answerOf({ effects: outcome, obstacles: [], outcome, notes: [] }),
    machines: chosen.map(({ vm, node }) => ({ vm, node, isDone: true })),
  };
}

/** Sends the request to one host and waits for the result. Returns the VMs for which it failed, with the reasons. */
async function applyOnHost(
  { bus, by }: CommandContext,
  node: NodeId,
  vms: string[],
  isWanted: boolean,
): Promise<Map<string, ProtectionFailure>> {
  let isAccepted = false;
  try {
    const order = { vms, protected: isWanted, by: by ?? undefined };
    const { refused } = await bus.request(
      "failover-actuator",
      "machine-protection",
      node,
      order,
      ASK_LIMIT_MS,
    );
    isAccepted = true;
    const failures = new Map<string, ProtectionFailure>(refused.map(({ vm, why }) => [vm, { why }]));
    const late = await awaitHost(
      bus,
      node,
      vms.filter((vm) => !failures.has(vm)),
      isWanted,
    );
    const why = isWanted
      ? `node ${node} could not write it down, or not renew its gates, within ${LIMIT_MS / 1000} s`
      : "a quorum has not stored the change; its hosts need disks that take writes, and the master this version";
    for (const vm of late) failures.set(vm, { why });
    return failures;
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    const failure =
      isAccepted || isOutcomeUnknown(error)
        ? { why: `node ${node} got the request or may have, and does not answer`, isUnknown: true }
        : { why: `node ${node} does not answer` };
    return new Map(vms.map((vm) => [vm, failure]));
  }
}

/** Polls the host's report, and returns the VMs that have not reached the wanted state in time. */
async function awaitHost(
  bus: Bus,
  node: NodeId,
  vms: readonly string[],
  isWanted: boolean,
): Promise<string[]> {
  let left = vms;
  const isDone = async () => {
    const { report } = await requestVms(bus, node, { vms });
    const endless = new Set(
      report?.copies.flatMap(({ vm, unprotected }) => (unprotected === true ? vm : [])),
    );
    const reached = report?.records.filter((record) =>
      isWanted ? !isLeftUnprotected(record) : isLeftUnprotected(record) && endless.has(record.vm),
    );
    const done = new Set(reached?.map(({ vm }) => vm));
    left = vms.filter((vm) => !done.has(vm));
    return left.length === 0;
  };
  // The answer grows with the number of VMs, so each of them adds a millisecond to the pause.
  await poll(isDone, { everyMs: POLL_MS + vms.length, limitMs: LIMIT_MS });
  return [...left];
}

interface ProtectDeps {
  readonly vmLoop: Pick<VmsLoop, "host" | "toHost">;
}

/** Answers the request `machine-protection` on the VMs' host. */
export function acceptProtection(
  { vmLoop }: ProtectDeps,
  request: { vms: string[]; protected: boolean; by?: Issuer | undefined },
) {
  const refused = request.protected ? [] : [...refusalsToUnprotect(vmLoop.host, request.vms, monotonicUs())];
  vmLoop.toHost({ kind: "protection", ...request, by: request.by ?? null });
  return { refused: refused.map(([vm, why]) => ({ vm, why })) };
}

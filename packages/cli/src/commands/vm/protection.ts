import {
  ASK_LIMIT_MS,
  fetchNamedVms,
  fetchVmKnowledge,
  requestVms,
  vmLines,
  type NodeDirs,
  unprotectedOf,
} from "@quorate/queries";
import { isOutcomeUnknown, type NodeId, nodesText, QuorateError } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { type Bus, issuer } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { awayHosts } from "./away-hosts.ts";
import { lineOf, withVms } from "./vms.ts";

/** A host abandons the request after 10 s. */
const LIMIT_MS = 15_000;
const POLL_MS = 250;

const PROTECTED = "is protected.";
const UNPROTECTED =
  "is unprotected: it runs on without Quorate, and is not started elsewhere if its host fails.";

interface Failure {
  why: string;
  /** The host may have carried out the request. */
  isUnknown?: boolean;
}

interface Chosen {
  vm: string;
  node: NodeId;
}

/** `quorate vm protect` and `unprotect`. Returns once the change is in effect in the kernel of each VM's host. */
export async function protectVms(
  paths: NodeDirs,
  names: readonly string[],
  { all = false, isWanted }: { all?: boolean; isWanted: boolean },
): Promise<CommandResult> {
  const hint = `For example: quorate vm ${isWanted ? "protect" : "unprotect"} web1`;
  if (all === names.length > 0) throw new QuorateError("USAGE", "Name VMs, or say --all.", hint);
  return withVms(paths, async (bus, { nodeId }) => {
    const { own, master } = await (all ? fetchVmKnowledge(bus, nodeId) : fetchNamedVms(bus, nodeId, names));
    const lines = vmLines(own, master);
    const named = all
      ? lines.filter(({ state }) => state !== "stopped")
      : [...new Set(names.map((name) => lineOf(lines, name)))];
    const chosen =
      all && isWanted
        ? unprotectedOf(master ?? own)
        : named.map(({ vm, keeper: recordHolder }) => ({ vm, node: recordHolder }));
    if (!isWanted && named.some(({ unprotected }) => !unprotected)) await requireAllHosts(bus, nodeId);
    const hosts = [...Map.groupBy(chosen, ({ node }) => node)];
    const failed = await Promise.all(hosts.map(([node, here]) => applyOnHost(bus, node, here, isWanted)));
    const failures = new Map(failed.flatMap((each) => [...each]));
    const done = chosen.filter(({ vm }) => !failures.has(vm));
    const messages = done.map(
      ({ vm, node }) => `${vm} on node ${node} ${isWanted ? PROTECTED : UNPROTECTED}`,
    );
    if (failures.size > 0) {
      const stays = [...failures].map(([vm, { why, isUnknown }]) =>
        isUnknown === true
          ? `It is not known whether ${vm} is protected now: ${why}.`
          : `${vm} stays ${isWanted ? "unprotected" : "protected"}: ${why}.`,
      );
      throw new QuorateError(
        "MACHINE_BUSY",
        [...stays, ...messages].join("\n"),
        "See: quorate status; quorate vm list",
      );
    }
    const text = messages.join("\n") || `No VM ${isWanted ? "is unprotected" : "runs"}.`;
    return { json: { machines: done.map((each) => ({ ...each, protected: isWanted })) }, text: `${text}\n` };
  });
}

/**
 * Throws QuorateError MACHINE_BUSY if a host is down. Every host must store the change, so the command would only time
 * out.
 */
async function requireAllHosts(bus: Bus, nodeId: NodeId): Promise<void> {
  const away = await awayHosts(bus, nodeId);
  if (away?.length === 0) return;
  const what =
    away === null ? "there is no master" : `${nodesText(away)} ${away.length === 1 ? "is" : "are"} away`;
  throw new QuorateError(
    "MACHINE_BUSY",
    `Every host has to store that a VM is unprotected, and ${what}.`,
    "Bring all hosts back, or remove those that are gone: quorate node remove NODE",
  );
}

/** Sends the request to one host and waits for the result. Returns the VMs for which it failed, with the reasons. */
async function applyOnHost(
  bus: Bus,
  node: NodeId,
  chosen: readonly Chosen[],
  isWanted: boolean,
): Promise<Map<string, Failure>> {
  const vms = chosen.map(({ vm }) => vm);
  let isAccepted = false;
  try {
    const order = { vms, protected: isWanted, by: issuer() };
    const { refused } = await bus.request(
      "failover-actuator",
      "machine-protection",
      node,
      order,
      ASK_LIMIT_MS,
    );
    isAccepted = true;
    const failures = new Map<string, Failure>(refused.map(({ vm, why }) => [vm, { why }]));
    const late = await awaitHost(
      bus,
      node,
      vms.filter((vm) => !failures.has(vm)),
      isWanted,
    );
    const why = isWanted
      ? `node ${node} could not write it down, or not renew its gates, within ${LIMIT_MS / 1000} s`
      : "not every host has stored the change; each must be up and have a disk that takes writes";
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
    const reached = isWanted
      ? report?.records.filter(({ unprotected }) => unprotected === undefined)
      : report?.copies.filter(({ unprotected }) => unprotected === true);
    const done = new Set(reached?.map(({ vm }) => vm));
    left = vms.filter((vm) => !done.has(vm));
    return left.length === 0;
  };
  await poll(isDone, { everyMs: POLL_MS, limitMs: LIMIT_MS });
  return [...left];
}

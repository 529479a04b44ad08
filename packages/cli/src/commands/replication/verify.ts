/** `quorate vm verify` and `quorate vm repair`. A host does the work, so Ctrl-C ends only the wait. */
import {
  EXIT_CODES,
  type NodeId,
  nullIfExpected,
  QuorateError,
  quotedForShell,
  REPLICATION_LIMIT_MS,
  replicationOfStorage,
  type VerificationResult,
} from "@quorate/contracts";
import { differenceRemedy, exactSizeText, progressText, sizeText, type VmLine } from "@quorate/queries";
import { issuer } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { lineOf, nodeNamed } from "../vm/vms.ts";
import { type Dialogue, fetchLines, linesText } from "./dialogue.ts";

const SERVICE = "failover-actuator";
const POLL_MS = 1000;
const PROGRESS_EVERY_MS = 5000;
const SILENCE_LIMIT_MS = 120_000;
const LISTED_SPANS = 10;

/** The host that works on a replication. */
interface Worker {
  readonly replication: string;
  readonly node: NodeId;
}

export async function verifyCopies(
  dialogue: Dialogue,
  name: string,
  { wait }: { wait: boolean },
): Promise<CommandResult> {
  const line = lineOf(await fetchLines(dialogue, [name]), name);
  const { vm } = line;
  const worker = await dialogue.bus.request(
    SERVICE,
    "machine-verify",
    dialogue.nodeId,
    { vm },
    REPLICATION_LIMIT_MS,
  );
  const quoted = quotedForShell(vm);
  if (!wait)
    return {
      json: { vm, state: "running" },
      text: linesText([`The copies of ${vm} are being compared. For the result: quorate vm show ${quoted}`]),
    };
  dialogue.print([
    `The copies of ${vm} are being compared. That goes on after Ctrl-C. To end it: quorate vm verify ${quoted} --cancel`,
  ]);
  const result = await follow(dialogue, vm, worker, `quorate vm verify ${quoted}`);
  const equal = `The copies of ${vm} are equal: ${sizeText(result.comparedBytes)} were compared.`;
  return resultOf(line, result, equal);
}

export async function cancelVerification(dialogue: Dialogue, name: string): Promise<CommandResult> {
  const { vm, replication } = lineOf(await fetchLines(dialogue, [name]), name);
  const id = replicationOfStorage(replication?.storage ?? "");
  const hosts = (replication?.copies ?? []).filter(({ state }) => state !== null);
  let cancelled = false;
  for (const { node } of hosts) {
    const worker = { replication: id ?? "", node };
    if ((await ask(dialogue, worker, false)).progress === undefined) continue;
    await ask(dialogue, worker, true);
    cancelled = true;
  }
  const text = cancelled
    ? `The copies of ${vm} are no longer being compared or repaired. A comparison that is due begins again in 6 hours.`
    : `No host reports that it compares or repairs the copies of ${vm}. Nothing was changed.`;
  return { json: { vm, cancelled }, text: linesText([text]) };
}

export async function repairCopies(dialogue: Dialogue, name: string, host: string): Promise<CommandResult> {
  const { bus, nodeId } = dialogue;
  const line = lineOf(await fetchLines(dialogue, [name]), name);
  const { vm } = line;
  const keep = await nodeNamed(bus, nodeId, host);
  const request = (isDryRun: boolean) =>
    bus.request(
      SERVICE,
      "machine-repair",
      nodeId,
      { vm, keep, isDryRun, by: issuer() },
      REPLICATION_LIMIT_MS,
    );
  const { node, found } = await request(true);
  await dialogue.confirm(vm, [
    `The copy of ${vm} on node ${keep} will be kept, and ${exactSizeText(found.differingBytes)} of the one on node ${node} overwritten.`,
    ...zeroLines(found),
    `  The old content is saved on node ${node} first.`,
    ...(line.node === null
      ? []
      : [`  ${vm} runs on. Its writes wait for a moment, and it cannot fail over during the repair.`]),
  ]);
  const worker = await request(false);
  const { savedIn } = worker;
  dialogue.print([`The overwritten blocks are saved on node ${node}, in ${savedIn}`]);
  const result = await follow(dialogue, vm, worker, `quorate vm repair ${quotedForShell(vm)} --keep ${keep}`);
  const repaired = `The copies of ${vm} no longer differ in those blocks.`;
  const outcome = resultOf(line, result, repaired);
  return { ...outcome, json: { ...outcome.json, keep, overwritten: node, savedIn } };
}

function ask({ bus }: Dialogue, { replication, node }: Worker, cancels: boolean) {
  return bus.request(
    SERVICE,
    "replication-verification",
    node,
    { replication, cancels },
    REPLICATION_LIMIT_MS,
  );
}

/** Throws QuorateError unless the work ends with a result. */
async function follow(
  dialogue: Dialogue,
  vm: string,
  worker: Worker,
  command: string,
): Promise<VerificationResult> {
  let answeredAtMs = dialogue.nowMs();
  let printed = { text: "", atMs: answeredAtMs };
  for (; ; await dialogue.sleep(POLL_MS)) {
    const answer = await ask(dialogue, worker, false).catch(nullIfExpected);
    const nowMs = dialogue.nowMs();
    if (answer === null) {
      if (nowMs - answeredAtMs < SILENCE_LIMIT_MS) continue;
      const message = `Node ${worker.node}, which works on the copies of ${vm}, does not answer. The outcome is not known.`;
      throw new QuorateError("REQUEST_TIMEOUT", message, `See: quorate vm show ${quotedForShell(vm)}`);
    }
    answeredAtMs = nowMs;
    const { progress, result, failure } = answer;
    if (result !== undefined) return result;
    if (progress === undefined) {
      const why = failure ?? `It was cancelled, or Quorate was restarted on node ${worker.node}.`;
      throw new QuorateError(
        "TOOL_FAILED",
        `The work on the copies of ${vm} was not completed. ${why}`,
        `To begin again: ${command}`,
      );
    }
    const text = `${vm}: the copies are ${progressText(progress)}`;
    if (text === printed.text || nowMs - printed.atMs < PROGRESS_EVERY_MS) continue;
    dialogue.print([text]);
    printed = { text, atMs: nowMs };
  }
}

function resultOf(line: VmLine, result: VerificationResult, ifEqual: string) {
  const { vm, replication } = line;
  const { copies: _ids, spans, ...figures } = result;
  const { differingBytes, inFlightBytes, busyBytes } = result;
  const areas = spans.map(({ volume, ...span }) => ({
    disk: replication?.disks[volume]?.target ?? "?",
    ...span,
  }));
  const unlisted = areas.length - LISTED_SPANS;
  const differences = [
    `The copies of ${vm} differ in ${exactSizeText(differingBytes)}, within these areas:`,
    ...areas
      .slice(0, LISTED_SPANS)
      .map(({ disk, offset, bytes }) => `  ${disk}: ${exactSizeText(bytes)} from byte ${offset}`),
    ...(unlisted > 0 ? [`  and ${unlisted} more, which --json lists`] : []),
    ...zeroLines(result),
  ];
  const lines = [
    ...(differingBytes === 0 ? [ifEqual] : differences),
    ...(inFlightBytes === 0
      ? []
      : [`${exactSizeText(inFlightBytes)} differed only while the guest wrote them.`]),
    ...(busyBytes === 0
      ? []
      : [`${exactSizeText(busyBytes)} could not be compared, because the guest kept rewriting them.`]),
    ...(differingBytes === 0 ? [] : [differenceRemedy(line)]),
  ];
  return {
    json: { vm, state: differingBytes === 0 ? "equal" : "different", ...figures, areas },
    text: linesText(lines),
    exit: differingBytes === 0 ? EXIT_CODES.ok : EXIT_CODES.error,
  };
}

function zeroLines({ zeros }: VerificationResult): string[] {
  return zeros.flatMap(({ node, bytes }) =>
    bytes === 0
      ? []
      : `  On node ${node}, ${exactSizeText(bytes)} of the differing blocks are all zeros, as they may be after a lost write.`,
  );
}

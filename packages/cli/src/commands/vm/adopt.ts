import { fetchVmKnowledge, vmLines, type NodeDirs } from "@quorate/queries";
import { EXIT_CODES, type NodeId, isAdoptedProcess, printable, QuorateError } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { type Bus, issuer, retryTransient } from "@quorate/runtime";
import { adoptionSentences, type AdoptionStep } from "@quorate/core-vm";
import type { NamingOutput } from "../../naming-output.ts";
import type { CommandResult } from "../../output.ts";
import { confirm } from "../../prompt.ts";
import { dialogueOver } from "../replication/dialogue.ts";
import { replicateAdopted } from "./adopt-replicate.ts";
import { DEFINE_LIMIT_MS } from "./define.ts";
import { failedEntry, type LeftVm, summaryOf } from "./adopt-outcome.ts";
import { notesText } from "./definition-notes.ts";
import { POLL_MS, SETTLE_LIMIT_MS, settledPlan } from "./adopt-facts.ts";
import { nodeNamed, withVms } from "./vms.ts";
import { moveVm } from "./move.ts";
import { pendingText } from "./pending.ts";

export interface AdoptOptions {
  readonly all?: boolean;
  readonly node?: string;
  readonly replicate?: boolean;
  readonly to?: string;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

/** How long to wait for a migration that an earlier, interrupted command started. */
const MOVE_LIMIT_MS = 600_000;

/**
 * Adopts unmanaged VMs of one host's libvirt, one at a time. A running VM that could fail over is live-migrated to another
 * host, because its new QEMU process then runs as a dedicated user, which the gates match on. Any other stays where it is.
 * After an interruption the command can be repeated: it continues from the state that it finds.
 */
export async function adoptVms(
  paths: NodeDirs & { json?: boolean },
  names: readonly string[],
  options: AdoptOptions,
  output: NamingOutput,
): Promise<CommandResult> {
  if ((names.length === 0) === (options.all !== true)) {
    const hint = "Write: quorate vm adopt NAME..., or: quorate vm adopt --all";
    throw new QuorateError("USAGE", "Name the VMs, or add --all.", hint);
  }
  if (options.to !== undefined && options.replicate !== true)
    throw new QuorateError(
      "USAGE",
      "--to names the host for a second copy of the disks.",
      "Add --replicate.",
    );
  const print = (text: string) => {
    if (paths.json !== true) output.write(printable(text));
  };
  return withVms(paths, async (bus, here) => {
    const nodeId = options.node === undefined ? here.nodeId : await nodeNamed(bus, here.nodeId, options.node);
    const to = options.to === undefined ? undefined : await nodeNamed(bus, here.nodeId, options.to);
    const steps = await settledPlan(bus, nodeId, names, options.replicate === true ? { to } : undefined);
    output.keep(steps.map(({ vm }) => vm));
    if (steps.length === 0) {
      const text = `There is no unmanaged VM on node ${nodeId}. To adopt another host's VMs, run this there.\n`;
      return { json: { node: nodeId, adopted: [], left: [] }, text };
    }
    print(steps.map((step) => `${adoptionSentences(step, nodeId).line}\n`).join(""));
    const left = steps.flatMap((step) => (step.kind === "stay" ? [skippedEntry(step)] : []));
    const open = steps.filter(({ kind }) => kind !== "done" && kind !== "stay");
    const done = steps.flatMap(({ kind, vm }) => (kind === "done" ? vm : []));
    const unchanged = done.length === 0 ? {} : { unchanged: done };
    if (options.dryRun === true) {
      const planned = open.map((step) => ({ vm: step.vm, to: step.kind === "move" ? step.to : nodeId }));
      const sentences = (isLeft: boolean) =>
        steps.flatMap((step) =>
          (step.kind === "stay") === isLeft ? adoptionSentences(step, nodeId).preview : [],
        );
      const preview = { effects: sentences(false), obstacles: sentences(true) };
      return {
        json: { node: nodeId, planned, left, ...unchanged, preview },
        text: "Nothing was done (--dry-run).\n",
      };
    }
    const replicates = steps.some(({ replication }) => replication?.kind === "replicate");
    if (open.length > 0 || replicates) await confirm(output, options, "", "Nothing was done.");
    const adopted: { vm: string; node: NodeId; tookMs: number }[] = [];
    for (const step of open) {
      const began = performance.now();
      let isDefined = false;
      try {
        const notes = await defineDomain(bus, nodeId, step);
        isDefined = true;
        // The notes are printed now, because the migration may fail and a second attempt does not define the VM again.
        if (notes !== "") print(`${step.vm}:\n${notes}`);
        const node = await completeAdoption(bus, nodeId, step, { paths, print });
        adopted.push({ vm: step.vm, node, tookMs: Math.round(performance.now() - began) });
        print(
          `${step.vm} is managed by Quorate, on node ${node}${step.kind === "take" ? "" : "; it was not interrupted"}.\n`,
        );
      } catch (error) {
        // One VM's failure does not stop the adoption of the others.
        if (!(error instanceof QuorateError)) throw error;
        const entry = failedEntry(step.vm, error, isDefined, step.kind === "move");
        left.push(entry);
        print(`${entry.why}\n  what to do: ${entry.hint}\n`);
      }
    }
    const managed = steps.filter(({ vm }) => !left.some((each) => each.vm === vm));
    // The question above has covered this.
    const second = await replicateAdopted(dialogueOver(bus, { ...paths, yes: true }, output), managed, to);
    left.push(...second.left);
    if (left.length > 0 && nodeId !== here.nodeId) print(`The commands above are for node ${nodeId}.\n`);
    const text = summaryOf(steps.length - left.length, left);
    const replicated = options.replicate === true && { replicated: second.replicated };
    return {
      json: { node: nodeId, adopted, left, ...unchanged, ...replicated },
      text,
      exit: left.length === 0 ? EXIT_CODES.ok : EXIT_CODES.error,
    };
  });
}

function skippedEntry({ vm, why, hint, domain }: AdoptionStep & { kind: "stay" }): LeftVm {
  return { vm, why, hint, managed: domain === null };
}

/**
 * Defines the VM and returns the notes on its definition. Does nothing if an interrupted adoption has defined it
 * already.
 */
async function defineDomain(
  bus: Bus,
  nodeId: NodeId,
  { domain, kind, replication }: AdoptionStep,
): Promise<string> {
  if (domain === null) return "";
  const isRunning = kind !== "take";
  const wanted = isRunning ? null : ("stopped" as const);
  // The migration removes the definition of a running VM, which keeps it if that fails.
  const how = { ...(isRunning && { running: true }), ...(kind !== "move" && { undefine: true }) };
  const body = { xml: domain.xml, prio: null, wanted, ...how, by: issuer() };
  const answer = await bus.request("failover-actuator", "machine-define", nodeId, body, DEFINE_LIMIT_MS);
  // A running VM needs no "pending" note, because the command waits for the confirmation.
  const pending = isRunning ? "" : pendingText(answer.recorded);
  // The command goes on to remove what keeps a local disk from failing over.
  const solved = replication?.kind === "replicate" && { obstacles: [], replicable: false };
  return pending + notesText({ ...answer, ...solved });
}

/** Waits until the master has confirmed a running VM, and live-migrates it if that is planned. Returns the VM's host. */
async function completeAdoption(
  bus: Bus,
  nodeId: NodeId,
  step: AdoptionStep,
  { paths, print }: { paths: NodeDirs; print: (text: string) => void },
): Promise<NodeId> {
  const { vm, domain } = step;
  if (step.kind === "take") return nodeId;
  let owner = nodeId;
  await until(
    `the master does not manage ${vm} yet`,
    async () => {
      const { master } = await fetchVmKnowledge(bus, nodeId, { vms: [vm] });
      const entry = master?.table.find((each) => each.vm === vm);
      owner = entry?.owner ?? nodeId;
      const report = master?.reports.find(({ node }) => node === owner);
      const instance = report?.copies.find((each) => each.vm === vm);
      return entry !== undefined && entry.movingTo === null && instance?.confirmed === true;
    },
    domain === null ? MOVE_LIMIT_MS : SETTLE_LIMIT_MS,
  );
  if (owner !== nodeId || step.kind !== "move") return owner;
  await retryTransient(() => moveVm(paths, vm, String(step.to), print), ["MACHINE_UNKNOWN", "NOT_MASTER"]);
  await until(`${vm} runs on node ${step.to}, but Quorate cannot cut it off there yet`, async () => {
    const { own, master } = await fetchVmKnowledge(bus, nodeId, { vms: [vm] });
    const line = vmLines(own, master).find((each) => each.vm === vm);
    const records = (master ?? own).reports.flatMap((report) =>
      report.node === step.to ? report.records : [],
    );
    return line?.node === step.to && !records.some((record) => record.vm === vm && isAdoptedProcess(record));
  });
  return step.to;
}

async function until(what: string, isDone: () => Promise<boolean>, limitMs = SETTLE_LIMIT_MS): Promise<void> {
  if (await poll(isDone, { everyMs: POLL_MS, limitMs })) return;
  throw new QuorateError(
    "REQUEST_TIMEOUT",
    `${what}.`,
    "Look at `quorate vm list`, then run this command again.",
  );
}

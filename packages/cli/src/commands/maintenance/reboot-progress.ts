/** Follows or cancels a rolling reboot that has begun. */
import { setTimeout as delay } from "node:timers/promises";
import { issuedBy, nullIfExpected, QuorateError, type RebootRun } from "@quorate/contracts";
import { endRun } from "@quorate/core-maintenance";
import { askHost, commitRuns, readCluster } from "@quorate/maintenance";
import { rebootText } from "@quorate/queries";
import { type Bus, issuer } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { linesText } from "../replication/dialogue.ts";

const POLL_MS = 1000;
/** A wait is printed once it has lasted for so many polls. */
const WAIT_POLLS = 5;

const NONE: CommandResult = { json: { run: null }, text: "No rolling reboot is in progress.\n" };

export async function cancel(bus: Bus): Promise<CommandResult> {
  const cluster = await readCluster(bus);
  const last = cluster.runs.reboot;
  if (last?.end !== null) return NONE;
  const { message } = issuedBy(
    { code: "ROLLING_REBOOT", message: "An administrator asked for that." },
    issuer(),
  );
  const run = endRun(last, "cancelled", message, Date.now());
  await commitRuns(bus, cluster, { reboot: run });
  const goesOn = "A migration, an update or a reboot that has begun goes on.";
  return { json: { run }, text: linesText([rebootText(run), goesOn, nextSteps(run)]) };
}

function nextSteps({ step: { node, vms }, drain }: RebootRun): string {
  const isEmptied = vms.length > 0 || drain !== null;
  const back = isEmptied
    ? ` To put node ${node} back into service with its VMs: quorate node undrain ${node} --bring-back`
    : "";
  return `To continue, repeat the command that began it.${back}`;
}

export async function follow(
  bus: Bus,
  first: RebootRun | null,
  print: (line: string) => void,
): Promise<CommandResult> {
  if (first === null) return NONE;
  const polls = new Map<string, number>();
  const printAt = (count: number, line: string) => {
    polls.set(line, (polls.get(line) ?? 0) + 1);
    if (polls.get(line) === count) print(line);
  };
  let run = first;
  while (run.end === null) {
    printAt(1, rebootText(run));
    await delay(POLL_MS);
    const cluster = await readCluster(bus).catch(nullIfExpected);
    run = cluster?.runs.reboot ?? run;
    const waits =
      cluster === null
        ? "No master answers. See: quorate status"
        : (await askHost(bus, cluster.master))?.waits;
    if (waits != null) printAt(WAIT_POLLS, `  ${waits}`);
  }
  if (run.end.state === "done") return { json: { run }, text: linesText([rebootText(run)]) };
  throw new QuorateError("PARTLY_DONE", rebootText(run), nextSteps(run));
}

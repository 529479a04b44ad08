/**
 * Takes one chaos sample: waits for convergence, injects the fault, waits for convergence again, and collects the
 * observations.
 */
import { cpSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { BenchLab } from "../bench/bench-lab.ts";
import { VmBench } from "../bench/vm-bench.ts";
import type { Converged } from "../cluster/converged.ts";
import { hostDir } from "../host.ts";
import type { Lab } from "../lab.ts";
import { orNull } from "../or-null.ts";
import type { ChaosSample, Fault } from "./fault.ts";
import { ensureGuestOn, watchGuests } from "./guests.ts";
import { Injection } from "./injection.ts";
import { valuesOf } from "./evaluate.ts";
import { replayAll, replayValues } from "./recordings.ts";
import { askWhy } from "./why.ts";

const CONVERGED_LIMIT_MS = 120_000;

/**
 * Takes one sample. If the cluster does not converge afterwards, the sample's `after` is null. `recordings` is the
 * directory for the nodes' recordings, or null to skip them.
 */
export async function takeSample(
  bench: BenchLab,
  fault: Fault,
  round: number,
  recordings: string | null,
): Promise<ChaosSample> {
  const vmBench = bench instanceof VmBench ? bench : null;
  if (vmBench !== null) await ensureGuestOn(vmBench, chosenNode(fault, await waitUntilStable(bench), round));
  const guests = vmBench === null ? null : await watchGuests(vmBench, (await waitUntilStable(bench)).master);
  const before = await waitUntilStable(bench);
  const injection = new Injection(bench, chosenNode(fault, before, round), before, round);
  const window = bench.observer.observe();
  injection.began();
  await fault.inject(injection);
  if (injection.toMs === 0) injection.ended();
  const settled = await settle(bench, injection.toMs + fault.watchMs);
  const report = bench.finish(window);
  const values = valuesOf(fault.allows, {
    report,
    victim: injection.node,
    before,
    after: settled?.state ?? null,
    endedMs: injection.toMs,
    convergedMs: settled?.sinceMs ?? null,
  });
  const ofGuests = (await guests?.finish(settled?.state.master ?? null, injection.toMs)) ?? {};
  const cause = await askWhy(fault, injection);
  const replay = recordings === null ? null : await replayAll(bench, recordings);
  const all = { ...values, ...injection.values, ...replayValues(replay), ...ofGuests };
  return {
    ...bench.sample(`node-${injection.node}`, all),
    injected: {
      fault: fault.name,
      node: fault.victim === "all" ? null : injection.node,
      fromMs: injection.fromMs,
      toMs: injection.toMs,
      details: injection.details,
    },
    hasGuests: guests !== null,
    before,
    after: settled?.state ?? null,
    holders: report.holders,
    cause,
    replay,
  };
}

/** Ten probe intervals. */
const ANSWER_LIMIT_MS = 50;

/**
 * Waits until the cluster has converged and its master answers right now. If the computer stalls for a second, the
 * nodes' status may be stale when it is read, and a lease that expired before the fault would be blamed on the fault.
 */
async function waitUntilStable(bench: BenchLab): Promise<Converged> {
  const endMs = Date.now() + CONVERGED_LIMIT_MS;
  while (Date.now() < endMs) {
    const state = await bench.converged(endMs - Date.now());
    if (state === null) break;
    const answer = await bench.observer.waitFor(({ host }) => host === state.master, ANSWER_LIMIT_MS);
    if (answer !== null) return state;
  }
  throw bench.error("the cluster does not converge before the fault");
}

/**
 * The journal starts a new incident after five quiet seconds. A fault injected sooner after the lab's boot would be
 * treated as part of the boot.
 */
const INCIDENT_MS = 5500;

/** Waits until a new lab's cluster has been converged long enough for the next event to start a new incident. */
export async function waitUntilQuiet(bench: BenchLab): Promise<void> {
  const first = await bench.converged(CONVERGED_LIMIT_MS);
  const settled = first === null ? null : await settle(bench, Date.now() + INCIDENT_MS);
  if (settled === null) throw bench.error("the cluster of a new lab does not converge");
}

function chosenNode(fault: Fault, before: Converged, round: number): number {
  if (fault.victim !== "slave") return before.master;
  return before.slaves[round % before.slaves.length] ?? before.master;
}

type Settled = { state: Converged; sinceMs: number };

/**
 * Waits until the cluster is converged at or after `notBeforeMs`. `sinceMs` is the start of the last converged period,
 * accurate to the polling interval of a few tenths of a second.
 */
async function settle(bench: BenchLab, notBeforeMs: number): Promise<Settled | null> {
  const endMs = Date.now() + CONVERGED_LIMIT_MS;
  let since: Settled | null = null;
  while (Date.now() < endMs) {
    const state = await bench.converged(since === null ? endMs - Date.now() : 0);
    if (state === null) since = null;
    else if (since === null || since.state.term !== state.term || since.state.view !== state.view) {
      since = { state, sinceMs: Date.now() };
    }
    if (since !== null && Date.now() >= notBeforeMs) return since;
  }
  return null;
}

/** Saves the logs and recordings of a sample that missed a target, for later diagnosis. */
export function saveEvidence(
  lab: Lab,
  sample: ChaosSample,
  directory: string,
  missed: readonly string[],
  recordings: string | null,
): void {
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, "sample.json"), `${JSON.stringify({ missed, ...sample }, null, 1)}\n`);
  const { replay } = sample;
  if (recordings !== null && replay !== null && replay.differences.length + replay.crashes.length > 0) {
    cpSync(recordings, join(directory, "recordings"), { recursive: true });
  }
  const record = lab.record();
  for (const host of record.hosts) {
    const from = hostDir(record, host.id);
    const state = host.init === null ? join(from, "state") : `/proc/${host.init.pid}/root/var/lib/quorate`;
    const sources = {
      "host.log": join(from, "log/host.log"),
      guests: join(from, "log/guests"),
      log: join(state, "log"),
    };
    for (const [name, source] of Object.entries(sources)) {
      // The host may have no such log, or may be powering off.
      orNull(() => cpSync(source, join(directory, host.name, name), { recursive: true }));
    }
  }
}

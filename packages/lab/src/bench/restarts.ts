import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";
import { isSameView } from "../cluster/node-status.ts";
import { hostDir } from "../host.ts";
import type { BenchLab } from "./bench-lab.ts";
import type { Sample } from "./results.ts";
import { latenessOf } from "./stalled-samples.ts";

/** The services on which leases depend, each with the name of its figure. */
export const RESTARTED = [
  ["membership", "membership_ms"],
  ["quorum-evaluator", "evaluator_ms"],
  ["failover-actuator", "actuator_ms"],
] as const;

/** A round through the services takes longer than the supervisor's back-off remembers a crash. */
const WATCH_MS = 4000;

const LogLineSchema = z.object({ time: z.string(), message: z.string(), code: z.string().optional() });

/** Kills one service of the master, and measures the time until the new process makes its first decision. */
export async function takeRestart(bench: BenchLab, round: number): Promise<Sample> {
  const before = await bench.waitForFullView();
  const master = before.node.id;
  const [service, figure] = RESTARTED[round % RESTARTED.length] ?? RESTARTED[0];
  const log = join(hostDir(bench.lab.record(), master), "state", "log", `${service}.log`);
  const logFrom = statSync(log).size;
  const window = bench.observer.observe();
  await bench.lab.signalNamed(master, service, "SIGKILL");
  const killedAtMs = Date.now();
  await sleep(WATCH_MS);
  const report = bench.finish(window);
  const backAtMs = firstDecisionAtMs(readFileSync(log).subarray(logFrom).toString());
  if (backAtMs === null) throw bench.error(`${service} of node-${master} has not come back`);
  return bench.sample(service, {
    [figure]: backAtMs - killedAtMs,
    silence_ms: report.silence.icmp.longestMs,
    new_views: isSameView(before, await bench.waitForFullView()) ? 0 : 1,
    dual_ms: report.dualMs,
    ...latenessOf(report),
  });
}

function firstDecisionAtMs(log: string): number | null {
  const lines = (log.match(/^\{.*\}$/gm) ?? []).map((line) => LogLineSchema.parse(JSON.parse(line)));
  const start = lines.findIndex(({ message }) => message === "started");
  const decision = start < 0 ? undefined : lines.slice(start).find(({ code }) => code !== undefined);
  return decision === undefined ? null : Date.parse(decision.time);
}

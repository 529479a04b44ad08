/**
 * After a fault, fetches the recorded inputs and decisions of each running node's cores and replays them, using
 * `quorate record` and `quorate replay`.
 */
import { cpSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import type { BenchLab } from "../bench/bench-lab.ts";
import { tryCommand } from "../command.ts";
import { orNull, parseOrNull } from "../or-null.ts";

const RecordedSchema = z.object({ missing: z.array(z.object({ service: z.string(), why: z.string() })) });
const ReplayedSchema = z.object({
  services: z.array(
    z.object({
      service: z.string(),
      node: z.int(),
      steps: z.int(),
      difference: z.object({ step: z.int(), what: z.string(), place: z.string() }).nullable(),
    }),
  ),
});

export const ReplaySchema = z.object({
  /** The number of nodes that were running when the recordings were fetched. */
  nodes: z.int(),
  /** The number of nodes whose recording covers all services and replays to the same decisions and states. */
  equal: z.int(),
  /** The number of steps replayed, over all services and nodes. */
  steps: z.int(),
  /** Descriptions of where a core decided differently. */
  differences: z.array(z.string()),
  /** Descriptions of what could not be recorded or read. */
  failures: z.array(z.string()),
  /** The recordings left by services that crashed. */
  crashes: z.array(z.string()),
});
export type Replay = z.infer<typeof ReplaySchema>;

type NodeReplay = { steps: number; differences: string[]; failures: string[] };

/** Evaluates the output of `quorate record` and `quorate replay` for one node. */
export function evaluateReplay(node: number, recorded: string, replayed: string): NodeReplay {
  const record = parseOrNull(RecordedSchema, recorded);
  if (record === null) return failed(node, `no recording: ${recorded}`);
  const failures = record.missing.map(({ service, why }) => `node-${node}: ${service}: ${why}`);
  const replay = parseOrNull(ReplayedSchema, replayed);
  if (replay === null) return failed(node, `not replayed: ${replayed}`);
  const differences = replay.services.flatMap(({ service, difference }) =>
    difference === null
      ? []
      : [`node-${node}: ${service} at step ${difference.step}: ${difference.what} ${difference.place}`],
  );
  const steps = replay.services.reduce((sum, service) => sum + service.steps, 0);
  return { steps, differences, failures };
}

const SHOWN_CHARACTERS = 500;

function failed(node: number, why: string): NodeReplay {
  const failure = `node-${node}: ${why.trim().slice(0, SHOWN_CHARACTERS)}`;
  return { steps: 0, differences: [], failures: [failure] };
}

/** The recording's path on the host. It is in /tmp because the host's disk may be small. */
const IN_HOST = "/tmp/chaos.recording.gz";
/** The measurement is over, so these commands run at low priority and do not disturb a concurrent lab. */
const LOW_PRIORITY = ["nice", "-n", "10"];

/**
 * Fetches and replays the recordings of all running nodes, one at a time. The files stay in `directory` until the next
 * sample.
 */
export async function replayAll(bench: BenchLab, directory: string): Promise<Replay> {
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  const { hosts, quorate } = bench.lab.record();
  const runningHosts = hosts.filter(({ init }) => init !== null);
  const replays: NodeReplay[] = [];
  const crashes: string[] = [];
  for (const { id, init } of runningHosts) {
    crashes.push(...takeCrashes(init?.pid ?? 0, directory).map((name) => `node-${id}: ${name}`));
    const recorded = await bench.lab.exec(id, [
      ...LOW_PRIORITY,
      ...quorate,
      "record",
      "--out",
      IN_HOST,
      "--json",
    ]);
    const path = join(directory, `node-${id}.recording.gz`);
    try {
      cpSync(`/proc/${init?.pid}/root${IN_HOST}`, path);
    } catch {
      replays.push(failed(id, `no recording: ${recorded.stdout}${recorded.stderr}`));
      continue;
    }
    const replayed = await tryCommand([...LOW_PRIORITY, ...quorate, "replay", path, "--json"]);
    replays.push(evaluateReplay(id, recorded.stdout, replayed.stdout || replayed.stderr));
  }
  return {
    nodes: runningHosts.length,
    equal: replays.filter((one) => one.differences.length + one.failures.length === 0).length,
    steps: replays.reduce((sum, { steps }) => sum + steps, 0),
    differences: replays.flatMap(({ differences }) => differences),
    failures: replays.flatMap(({ failures }) => failures),
    crashes,
  };
}

/** Moves a host's crash recordings into `directory`, so that the next sample on this lab does not count them again. */
function takeCrashes(initPid: number, directory: string): string[] {
  const from = `/proc/${initPid}/root/var/lib/quorate/crash`;
  // The directory exists only after a crash.
  const names = (orNull(() => readdirSync(from)) ?? []).filter((name) => name.endsWith(".recording.gz"));
  for (const name of names) {
    cpSync(join(from, name), join(directory, name));
    rmSync(join(from, name));
  }
  return names;
}

/** Converts a replay result into sample values. */
export function replayValues(replay: Replay | null): Record<string, number> {
  if (replay === null) return {};
  return {
    replay_differences: replay.differences.length,
    replay_failures: replay.failures.length,
    crashes: replay.crashes.length,
  };
}

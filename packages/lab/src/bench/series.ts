/** The benchmark series for the cluster address and for the cost of a node. */
import { setTimeout as sleep } from "node:timers/promises";
import { DEFAULT_TOPOLOGY, type LabTopology } from "../configuration.ts";
import { isManagedService, signalPid } from "../processes.ts";
import type { BenchLab } from "./bench-lab.ts";
import { gapsOf } from "./gaps.ts";
import { withConsoleOpen } from "./console-open.ts";
import { idleCost } from "./idle-cost.ts";
import { RESTARTED, takeRestart } from "./restarts.ts";
import type { Sample } from "./results.ts";
import { max, p99, type Series } from "./series-types.ts";

const AT_1000: LabTopology = { ...DEFAULT_TOPOLOGY, tokenMs: 1000 };
const AT_300: LabTopology = { ...DEFAULT_TOPOLOGY, tokenMs: 300 };
const NO_TWO_HOLDERS = max("dual_ms", 0);

/** Cuts the power of the master's host, and restores it after the sample. */
async function takeDeath(bench: BenchLab): Promise<Sample> {
  const master = await bench.master();
  const window = bench.observer.observe();
  const [next] = await Promise.all([bench.waitForTakeover(master), bench.lab.kill(master)]);
  // Two holders could appear while the dead master's lease runs out, so observe for one more token.
  await sleep(bench.tokenMs);
  const report = bench.finish(window);
  await bench.lab.start(master);
  return bench.sample(`node-${master} to node-${next}`, gapsOf(report));
}

const MOVE_REST_MS = 3000;

async function takeMove(bench: BenchLab, round: number): Promise<Sample> {
  const master = await bench.master();
  const others = bench.othersOf(master);
  const target = others[round % others.length] ?? master;
  // A planned handover is measured on an idle cluster, not on one that is still cleaning up after the previous sample.
  await sleep(MOVE_REST_MS);
  const window = bench.observer.observe();
  await Promise.all([
    bench.waitForTakeover(master),
    bench.runQuorate(master, ["master", "move", String(target)]),
  ]);
  await sleep(500);
  return bench.sample(`node-${master} to node-${target}`, gapsOf(bench.finish(window)));
}

/** Injects a fault into the master, reverts it and returns the sample's label. */
type InjectFault = (bench: BenchLab, master: number, round: number) => Promise<string>;

/**
 * A series that checks whether two hosts ever answer at once, from before the fault until one token after the cluster
 * is complete again.
 */
function twoHolders(name: string, title: string, n: number, injectFault: InjectFault): Series {
  const take = async (bench: BenchLab, round: number) => {
    const master = await bench.master();
    const window = bench.observer.observe();
    const label = await injectFault(bench, master, round);
    await bench.waitForFullView();
    await sleep(bench.tokenMs);
    return bench.sample(label, gapsOf(bench.finish(window)));
  };
  return { name, title: `two holders: ${title}`, topology: AT_1000, n, shown: [NO_TWO_HOLDERS], take };
}

const linkCut: InjectFault = async (bench, master) => {
  await Promise.all([bench.waitForTakeover(master), bench.lab.cut(master)]);
  await bench.lab.heal();
  return `link cut node-${master}`;
};

const partition: InjectFault = async (bench, master) => {
  await Promise.all([bench.waitForTakeover(master), bench.lab.partition([master])]);
  await sleep(3000);
  await bench.lab.heal();
  return `partition node-${master}`;
};

const FREEZE_MS = 10_000;

const freeze: InjectFault = async (bench, master) => {
  await Promise.all([bench.waitForTakeover(master), bench.lab.freeze(master)]);
  await sleep(FREEZE_MS);
  await bench.lab.thaw(master);
  return `freeze node-${master}`;
};

/**
 * Freezes the master until another node has taken over, then resumes just one of its processes, which acts on stale
 * state.
 */
const thawAlone: InjectFault = async (bench, master, round) => {
  await Promise.all([bench.waitForTakeover(master), bench.lab.freeze(master)]);
  const processes = bench.lab
    .processes(master)
    .filter((one) => one.pidInNamespace !== 1 && !isManagedService(one));
  const alone = processes[round % processes.length];
  if (alone === undefined) throw bench.error(`node-${master} runs nothing`);
  process.kill(alone.pid, "SIGCONT");
  await sleep(2 * bench.tokenMs);
  await bench.lab.thaw(master);
  return shortCommand(alone.command);
};

const LATE_LIMIT_MS = 5000;

/**
 * Delays a gate renewal between its computation and its commit. `nft` is stopped at a random instant, so that the
 * actuator's next command waits in its pipe, and then the actuator is stopped too. After another node has taken over,
 * `nft` resumes alone and commits whatever is in the pipe. The actuator resumes last.
 */
const lateCommit: InjectFault = async (bench, master) => {
  const { lab, observer, tokenMs } = bench;
  const tools = lab.processes(master).filter(({ command }) => /^\S*nft\b/.test(command));
  if (tools.length === 0) throw bench.error(`node-${master} runs no nft`);
  await sleep(Math.random() * tokenMs);
  const taken = observer.waitFor((seen) => seen.kind === "http" && seen.host !== master, LATE_LIMIT_MS);
  for (const tool of tools) signalPid(tool.pid, "SIGSTOP");
  // A renewal is due every tenth of a token, so the pipe holds sometimes the renewal and sometimes only its permit.
  const pipeMs = Math.random() * (tokenMs / 5);
  await sleep(pipeMs);
  await lab.signalNamed(master, "failover-actuator", "SIGSTOP");
  // A master that cannot act may stay master once all other nodes have been tried. The sample only needs the lease to
  // expire.
  const isTaken = (await taken) !== null;
  // The actuator may have replaced an `nft` process that did not answer.
  for (const tool of tools) signalPid(tool.pid, "SIGCONT");
  await sleep(2 * tokenMs);
  await lab.signalNamed(master, "failover-actuator", "SIGCONT");
  return `actuator stopped ${Math.round(pipeMs)} ms after nft${isTaken ? "" : ", nobody took over"}`;
};

function shortCommand(command: string): string {
  const args = command.split(" ").map((arg) => arg.split("/").slice(-3).join("/"));
  return args.slice(0, 3).join(" ");
}

function death(topology: LabTopology, targetMs: number): Series {
  const { tokenMs } = topology;
  const shown = [p99("vip_gap_ms", targetMs), p99("service_gap_ms"), NO_TWO_HOLDERS];
  return {
    name: `death-${tokenMs}`,
    title: `host death, token ${tokenMs}`,
    topology,
    n: 100,
    shown,
    take: takeDeath,
  };
}

const MOVE: Series = {
  name: "move",
  title: "planned hand-over, token 1000",
  topology: AT_1000,
  n: 20,
  shown: [max("vip_gap_ms", 100), p99("service_gap_ms"), NO_TWO_HOLDERS],
  take: takeMove,
};

export const SERIES: readonly Series[] = [
  death(AT_1000, 1300),
  death(AT_300, 450),
  MOVE,
  {
    ...MOVE,
    name: "move-watched",
    title: "the same, the console open on every host",
    take: withConsoleOpen(takeMove),
  },
  twoHolders("dual-link-cut", "link cut", 10, linkCut),
  twoHolders("dual-partition", "silent partition", 10, partition),
  twoHolders("dual-freeze", "all frozen for 10 s", 10, freeze),
  twoHolders("dual-thaw-alone", "each process thawed alone", 14, thawAlone),
  twoHolders("dual-late-commit", "renewal computed, committed late", 20, lateCommit),
  {
    name: "restart",
    title: "from kill -9 on the master to the first decision, token 1000",
    topology: AT_1000,
    n: 5 * RESTARTED.length,
    shown: [
      ...RESTARTED.map(([, figure]) => max(figure)),
      max("silence_ms"),
      max("new_views", 0),
      NO_TWO_HOLDERS,
    ],
    take: takeRestart,
  },
  {
    name: "idle",
    title: "idle cost per node, token 1000",
    topology: AT_1000,
    n: 6,
    shown: [
      max("cpu_percent"),
      max("leases_cpu_percent"),
      max("runs_per_s"),
      max("bare_wake_us"),
      max("pss_mb", 200),
      max("packets_per_s"),
      max("bytes_per_s"),
    ],
    take: idleCost,
  },
  {
    name: "idle-watched",
    title: "the same, the console open on every host",
    topology: AT_1000,
    n: 6,
    shown: [max("cpu_percent"), max("leases_cpu_percent"), max("pss_mb")],
    take: withConsoleOpen(idleCost),
  },
];

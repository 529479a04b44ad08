/** What is measured of the cluster address and of a node. */
import { setTimeout as sleep } from "node:timers/promises";
import { SERVICES } from "@quorate/contracts";
import { DEFAULT_TOPOLOGY, type LabTopology } from "../configuration.ts";
import { isSameView } from "../node-status.ts";
import { isManagedService, signalPid } from "../processes.ts";
import type { BenchLab } from "./bench-lab.ts";
import { gapsOf } from "./gaps.ts";
import { withConsoleOpen } from "./console-open.ts";
import { takeForming } from "./forming.ts";
import { idleCost } from "./idle-cost.ts";
import { loadedQuiet } from "./quiet.ts";
import type { Sample } from "./results.ts";
import { max, p99, type Series } from "./series-shape.ts";
import { latenessOf } from "./stood-still.ts";

const AT_1000: LabTopology = { ...DEFAULT_TOPOLOGY, tokenMs: 1000 };
const AT_300: LabTopology = { ...DEFAULT_TOPOLOGY, tokenMs: 300 };
/** Three hosts share two cores here, and 32 of them have no more: they need time. */
const OF_32: LabTopology = { ...DEFAULT_TOPOLOGY, nodes: 32, tokenMs: 30_000 };
const NO_TWO_HOLDERS = max("dual_ms", 0);

/** Host death: the master's host loses its power, and gets it back after the sample. */
async function takeDeath(bench: BenchLab): Promise<Sample> {
  const master = await bench.master();
  const window = bench.observer.observe();
  const [next] = await Promise.all([bench.takenFrom(master), bench.lab.kill(master)]);
  // Two holders would show while the dead one's lease ended: watch for a token more.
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
  // A planned act meets a cluster at rest, not one that still tidies up after the one before.
  await sleep(MOVE_REST_MS);
  const window = bench.observer.observe();
  await Promise.all([bench.takenFrom(master), bench.order(master, ["master", "move", String(target)])]);
  await sleep(500);
  return bench.sample(`node-${master} to node-${target}`, gapsOf(bench.finish(window)));
}

/** Does a fault to the master, undoes it and names the sample. */
type Strike = (bench: BenchLab, master: number, round: number) => Promise<string>;

/** Whether two hosts answer at once: watched from before the fault until the cluster is whole and a while more. */
function twoHolders(name: string, title: string, n: number, strike: Strike): Series {
  const take = async (bench: BenchLab, round: number) => {
    const master = await bench.master();
    const window = bench.observer.observe();
    const label = await strike(bench, master, round);
    await bench.whole();
    await sleep(bench.tokenMs);
    return bench.sample(label, gapsOf(bench.finish(window)));
  };
  return { name, title: `two holders: ${title}`, topology: AT_1000, n, shown: [NO_TWO_HOLDERS], take };
}

const linkCut: Strike = async (bench, master) => {
  await Promise.all([bench.takenFrom(master), bench.lab.cut(master)]);
  await bench.lab.heal();
  return `link cut node-${master}`;
};

const partition: Strike = async (bench, master) => {
  await Promise.all([bench.takenFrom(master), bench.lab.partition([master])]);
  await sleep(3000);
  await bench.lab.heal();
  return `partition node-${master}`;
};

const FREEZE_MS = 10_000;

const freeze: Strike = async (bench, master) => {
  await Promise.all([bench.takenFrom(master), bench.lab.freeze(master)]);
  await sleep(FREEZE_MS);
  await bench.lab.thaw(master);
  return `freeze node-${master}`;
};

/** All frozen, another node master; then one process alone goes on with what it had in hand. */
const thawAlone: Strike = async (bench, master, round) => {
  await Promise.all([bench.takenFrom(master), bench.lab.freeze(master)]);
  const processes = bench.lab
    .processes(master)
    .filter((one) => one.pidInHost !== 1 && !isManagedService(one));
  const alone = processes[round % processes.length];
  if (alone === undefined) throw bench.stuck(`node-${master} runs nothing`);
  process.kill(alone.pid, "SIGCONT");
  await sleep(2 * bench.tokenMs);
  await bench.lab.thaw(master);
  return shortCommand(alone.command);
};

const LATE_LIMIT_MS = 5000;

/**
 * A renewal computed and not committed: the kernel's tool (nft) is stopped at a random instant, so that the
 * actuator's next command lies in its pipe, then the actuator too. When another node has long been master, the
 * tool goes on alone and commits what it finds; then the actuator.
 */
const lateCommit: Strike = async (bench, master) => {
  const { lab, observer, tokenMs } = bench;
  const tools = lab.processes(master).filter(({ command }) => /^\S*nft\b/.test(command));
  if (tools.length === 0) throw bench.stuck(`node-${master} runs no nft`);
  await sleep(Math.random() * tokenMs);
  const taken = observer.waitFor((seen) => seen.kind === "http" && seen.host !== master, LATE_LIMIT_MS);
  for (const tool of tools) signalPid(tool.pid, "SIGSTOP");
  // A renewal is due every tenth of a token: sometimes it lies in the pipe by then, sometimes only its permit.
  const pipeMs = Math.random() * (tokenMs / 5);
  await sleep(pipeMs);
  await lab.signalNamed(master, "failover-actuator", "SIGSTOP");
  // A master that cannot act may stay one when each of the others has had its turn: the lapsed lease is what counts.
  const isTaken = (await taken) !== null;
  // The actuator may have replaced a tool that did not answer.
  for (const tool of tools) signalPid(tool.pid, "SIGCONT");
  await sleep(2 * tokenMs);
  await lab.signalNamed(master, "failover-actuator", "SIGCONT");
  return `actuator stopped ${Math.round(pipeMs)} ms after nft${isTaken ? "" : ", nobody took over"}`;
};

const CRASH_WATCH_MS = 4000;
const CRASHED = ["supervisor", "nats-server", ...SERVICES] as const;

/** Undisturbed, or kill -9 of one process of the master or of a slave: longest silence, and whether the view stayed. */
async function takeCrash(bench: BenchLab, round: number): Promise<Sample> {
  const before = await bench.whole();
  const master = before.node.id;
  const kind = round % (CRASHED.length * 2 + 1);
  const name = CRASHED[Math.floor((kind - 1) / 2)];
  const onMaster = kind % 2 === 1;
  const id = onMaster ? master : (bench.othersOf(master)[round % 2] ?? master);
  const window = bench.observer.observe();
  if (name !== undefined) await bench.lab.signalNamed(id, name, "SIGKILL");
  await sleep(CRASH_WATCH_MS);
  const report = bench.finish(window);
  const sameView = isSameView(before, await bench.whole());
  const label = name === undefined ? "undisturbed" : `${onMaster ? "master" : "slave"} ${name}`;
  const { icmp, arp, tcp } = report.silence;
  const silence = name === undefined ? "undisturbed_silence_ms" : "silence_ms";
  return bench.sample(label, {
    [silence]: Math.max(icmp.longestMs, arp.longestMs, tcp.longestMs),
    ...(name === undefined ? {} : { new_views: sameView ? 0 : 1 }),
    dual_ms: report.dualMs,
    ...latenessOf(report),
  });
}

function shortCommand(command: string): string {
  const words = command.split(" ").map((word) => word.split("/").slice(-3).join("/"));
  return words.slice(0, 3).join(" ");
}

function death(topology: LabTopology, reachMs: number): Series {
  const { tokenMs } = topology;
  const shown = [p99("vip_gap_ms", reachMs), p99("service_gap_ms"), NO_TWO_HOLDERS];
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
  {
    name: "quiet-300",
    title: "no faults, two busy loops, token 300; a minute each",
    topology: AT_300,
    n: 10,
    shown: [max("false_failovers", 0), p99("vip_gap_ms"), NO_TWO_HOLDERS],
    take: loadedQuiet,
  },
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
    name: "crash",
    title: "kill -9 of each single process, token 1000",
    topology: AT_1000,
    n: 3 * (2 * CRASHED.length + 1),
    shown: [
      max("undisturbed_silence_ms"),
      // Compared with the undisturbed ones in the table.
      max("silence_ms"),
      max("new_views", 0),
      NO_TWO_HOLDERS,
    ],
    take: takeCrash,
  },
  {
    name: "idle",
    title: "idle cost per node, token 1000",
    topology: AT_1000,
    n: 6,
    shown: [
      max("cpu_percent", 2),
      max("leases_cpu_percent"),
      max("runs_per_s"),
      max("bare_wake_us"),
      max("pss_mb", 145),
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
  {
    name: "form-32",
    title: "32 hosts hear each other again, token 30000",
    topology: OF_32,
    n: 1,
    shown: [max("served_ms"), max("whole_ms"), NO_TWO_HOLDERS],
    take: takeForming,
  },
  {
    name: "death-32",
    title: "host death of 32, token 30000",
    topology: OF_32,
    n: 1,
    shown: [max("vip_gap_ms"), NO_TWO_HOLDERS],
    take: takeDeath,
  },
  {
    name: "idle-32",
    title: "idle cost per node of 32, token 30000",
    topology: OF_32,
    n: 1,
    shown: [max("cpu_percent"), max("pss_mb"), max("packets_per_s"), max("bytes_per_s")],
    take: idleCost,
  },
];

// Prints the CPU time of planning for 50 hosts and 2,000 VMs: node packages/core-vm/bench/planning.ts
import { OPEN_POLICY, plan, planMoves, type PlanPolicy, planWithout, stepRelocator } from "../src/index.ts";
import { type ClusterSpec, masterOf, planned } from "../test/support/layouts.ts";

const HOSTS = 50;
const VMS = 2000;
const SAMPLES = 7;
const SIZES_MIB = [1024, 2048, 2048, 4096, 4096, 8192, 16_384];

const nameOf = (index: number) => `vm${index}`;
const pairs = (first: number) =>
  Array.from({ length: 100 }, (_, index) => [nameOf(first + 2 * index), nameOf(first + 2 * index + 1)]);

/** The last `empty` hosts have no VM, and each other host is filled to `fullPercent`. */
function cluster(fullPercent: number, empty: number): ClusterSpec {
  const used = HOSTS - empty;
  const vms = Array.from({ length: VMS }, (_, index) => ({
    vm: nameOf(index),
    at: 1 + (index % used),
    memoryMib: SIZES_MIB[(index * index + Math.floor(index / used)) % SIZES_MIB.length] ?? 0,
    prio: index % 3,
    storages: [`10.0.0.1:${10_000 + index}`],
  }));
  const sizeOf = (node: number) =>
    vms.reduce((sum, { at, memoryMib }) => sum + (at === node ? memoryMib : 0), 0);
  const hosts = Array.from({ length: HOSTS }, (_, index) =>
    Math.ceil((100 * sizeOf(1 + (index % used))) / fullPercent),
  );
  const rules = vms.slice(400, 600).map(({ vm, at }) => ({ vm, prefer: [at] }));
  return { hosts, vms, policy: { apart: pairs(0), softApart: pairs(200), rules } };
}

function cpuMs(run: () => unknown): number {
  const before = process.cpuUsage();
  run();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}

function print(what: string, sample: () => number): void {
  const [first = 0, ...times] = Array.from({ length: 1 + SAMPLES }, sample);
  const median = times.toSorted((left, right) => left - right)[Math.floor(SAMPLES / 2)] ?? 0;
  const figures = `median ${median.toFixed(0)} ms, max ${Math.max(first, ...times).toFixed(0)} ms`;
  process.stdout.write(`  ${what.padEnd(50)}${figures}\n`);
}

function measure(title: string, spec: ClusterSpec): void {
  const master = masterOf(spec);
  const { state, nowUs } = master;
  const { moves, end } = planned(master, { cause: "rebalance", limit: 5 });
  const { placed, left } = planWithout(state, [1], nowUs);
  process.stdout.write(
    `${title}: ${moves.length} moves (${end}); without node 1, ${placed.length} VMs are placed and ${left.length} not\n`,
  );
  print("rebalance, the whole plan", () => cpuMs(() => planned(master, { cause: "rebalance", limit: 5 })));
  print("its longest part without a lease renewal", () => {
    const planning = planMoves(state, { cause: "rebalance", limit: 5 }, nowUs);
    const parts: number[] = [];
    const progress = { isDone: false };
    while (!progress.isDone) parts.push(cpuMs(() => (progress.isDone = planning.next().done === true)));
    return Math.max(...parts);
  });
  print("failover of one host", () => cpuMs(() => planWithout(state, [1], nowUs)));
  const nodes = spec.hosts.map((memoryMib, index) => ({ node: index + 1, memoryMib, vcpus: 1000 }));
  const waiting = spec.vms.map(({ vm, memoryMib = 0, prio = 0 }) => ({
    ...{ vm, memoryMib, prio },
    ...{ vcpus: 1, at: null, only: null, avoid: [] },
  }));
  const policy: PlanPolicy = { ...OPEN_POLICY, ...spec.policy };
  print("all VMs after a blackout, with one host lost", () =>
    cpuMs(() => plan(nodes.slice(1), waiting, policy)),
  );
  print("a step of the master", () => cpuMs(() => stepRelocator(state, { kind: "tick" }, nowUs)));
  master.nowUs += 60_000_000;
  master.sendQuorumStatus();
  master.nowUs += 60_000_000;
  master.sendQuorumStatus();
  const config = {
    ...state.config,
    policy: { ...policy, rebalance: { thresholdPercent: 5, cooldownMs: 0 } },
  };
  print("a step in which automatic rebalancing plans", () =>
    cpuMs(() => stepRelocator(master.state, { kind: "config", config }, master.nowUs)),
  );
}

measure("70 % full, two hosts empty", cluster(70, 2));
measure("99 % full, one host empty", cluster(99, 1));
measure("98 % full, no host empty", cluster(98, 0));

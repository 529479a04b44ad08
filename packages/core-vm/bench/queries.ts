/** Prints the master's CPU time for the cores' part of the answer to `machines`, with its conversion to JSON. */
import type { VmFilter } from "@quorate/contracts";
import { describeVms } from "../src/index.ts";
import { masterOf } from "../test/support/layouts.ts";
import { readersOf } from "../test/support/readers.ts";

const RUNS = 11;

function clusterOf(hosts: number, count: number) {
  const names = Array.from({ length: count }, (_, index) => `guest-${index}`);
  const vms = names.map((vm, index) => ({ vm, definition: vm, at: 1 + (index % hosts) }));
  const bench = masterOf({ hosts: Array.from({ length: hosts }, () => 100_000), vms });
  const images = names.map((vm) => [vm, [{ target: "sda", source: vm, access: "alone", ids: [vm] }]]);
  bench.input({ kind: "images", added: Object.fromEntries(images), removed: [] });
  return bench;
}

for (const [hosts, count] of [
  [3, 10],
  [50, 2000],
] as const) {
  const bench = clusterOf(hosts, count);
  const readers = readersOf(bench);
  const measure = (filter: VmFilter | undefined) => {
    const before = process.threadCpuUsage();
    const { answer } = describeVms(readers, { filter, usesRecords: true });
    const bytes = JSON.stringify(answer).length;
    const { user, system } = process.threadCpuUsage(before);
    return { ms: (user + system) / 1000, bytes };
  };
  for (const [what, filter] of [
    ["all VMs", undefined],
    ["one VM", { vms: ["guest-7"] }],
  ] as const) {
    const runs = Array.from({ length: RUNS }, () => {
      // The master makes a pass, after which nothing is cached.
      bench.input({ kind: "lacks", lacks: {} });
      return { first: measure(filter), next: measure(filter) };
    });
    const spread = (key: "first" | "next") => {
      const times = runs.map((run) => run[key].ms).sort((left, right) => left - right);
      return `${times[(RUNS - 1) / 2]?.toFixed(1)} ms (at most ${times.at(-1)?.toFixed(1)})`;
    };
    const size = `${hosts} hosts, ${count} VMs, ${what}: ${runs[0]?.first.bytes} bytes`;
    process.stdout.write(`${size}, ${spread("first")} after a pass, then ${spread("next")}\n`);
  }
}

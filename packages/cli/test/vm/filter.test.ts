/** The filtered answer to `machines`, from the cores to the text that the commands print. */
import { HostNames, type ImageUse, type NodeId, type VmFilter } from "@quorate/contracts";
import { describeVms } from "@quorate/core-vm";
import { type ClusterSpec, masterOf } from "@quorate/core-vm/test/layouts";
import { type MasterBench, record } from "@quorate/core-vm/test/master-bench";
import { readersOf } from "@quorate/core-vm/test/readers";
import {
  fetchNamedVms,
  groupLines,
  groupWarnings,
  isReady,
  type KnownVms,
  linesOf,
  type VmKnowledge,
  VmStates,
} from "@quorate/queries";
import type { Bus } from "@quorate/runtime";
import { describe, expect, it } from "vitest";
import { lineOf } from "../../src/commands/vm/vms.ts";

const NODES = [1, 2, 3, 4];
const NAMES = ["k8s node 2", ...Array.from({ length: 15 }, (_, index) => `vm${index}`)];

/** Returns a master with groups, rules, shared disks, unconfirmed commands and perhaps a fenced host. */
function clusterOf(seed: number): MasterBench {
  let state = seed * 7919;
  const below = (limit: number) => (state = (state * 48_271) % 2_147_483_647) % limit;
  const anyVm = () => NAMES[below(NAMES.length)] ?? "";
  const groups = () => [[anyVm(), anyVm(), "missing"]];
  const vms = NAMES.map((vm): ClusterSpec["vms"][number] => ({
    vm,
    at: 1 + below(4),
    definition: vm,
    memoryMib: 100 * (1 + below(4)),
    ...(below(5) === 0 ? { wanted: "stopped" } : {}),
    ...(below(3) === 0 ? { fencedByStorage: true } : {}),
    ...(below(6) === 0 ? { unprotected: { revision: 1, stage: "open" } } : {}),
  }));
  const rules = NAMES.filter(() => below(3) === 0).map((vm) => ({
    vm,
    after: NAMES.slice(0, NAMES.indexOf(vm)).filter(() => below(6) === 0),
    prefer: [1 + below(4)],
    failback: true,
  }));
  const policy = { together: groups(), apart: groups(), softTogether: groups(), softApart: groups(), rules };
  const bench = masterOf({ hosts: NODES.map(() => 900 + 100 * below(8)), vms, policy });
  const disk = (id: number): ImageUse => ({
    target: "sda",
    source: `d${id}`,
    access: "alone",
    ids: [`d${id}`],
  });
  const added = Object.fromEntries(NAMES.map((vm) => [vm, [disk(below(60))]]));
  bench.input({ kind: "images", added, removed: [] });
  const changed = [anyVm(), "new"].map((vm) => ({
    record: record({ vm, wanted: below(2) === 0 ? "undefined" : "stopped", revision: 2, applied: 1 }),
    node: 2,
    serial: 1,
    setBy: { wanted: 1 },
    createdBy: 0,
    isConfirmed: false,
  }));
  bench.input({ kind: "desired", changed, isComplete: true, term: bench.term });
  if (below(2) === 0) bench.fence(4);
  bench.advance(bench.members, 1_200_000);
  return bench;
}

function ask(bench: MasterBench, filter?: VmFilter, readers = readersOf(bench)): VmKnowledge {
  const { answer } = describeVms(readers, { filter, usesRecords: true });
  const sent = JSON.stringify({ ...answer, ok: true, report: null, obstacles: [], problems: [] });
  const own = JSON.parse(sent) as KnownVms;
  return { own, master: own };
}

/** All that `vm show`, `vm start` and `vm move` take from the answer. */
function shown(known: VmKnowledge, vm: string) {
  const { own, master } = known;
  const lines = linesOf(known);
  const line = lines.find((each) => each.vm === vm);
  return {
    line,
    instances: new VmStates(own, master).instancesOf(vm, own.reports),
    groups: groupLines(own.groups).filter(({ members }) => members.includes(vm)),
    after: lines.flatMap((each) =>
      line?.rules?.after?.includes(each.vm)
        ? { awaited: each.vm, wanted: each.wanted, isReady: isReady(each) }
        : [],
    ),
    move: NODES.map((to) => groupWarnings(own.groups, lines, vm, to)),
    entry: own.table.find((each) => each.vm === vm),
    forgotten: own.forgotten?.find((each) => each.vm === vm),
  };
}

describe("the answer about some VMs", () => {
  const clusters = Array.from({ length: 20 }, (_, index) => clusterOf(index + 1));

  it("shows of each what the answer about all shows", () => {
    const texts = clusters.flatMap((bench) => {
      const [all, readers] = [ask(bench), readersOf(bench)];
      return [...NAMES, "new", "missing", "constructor"].map((vm) => {
        expect(shown(ask(bench, { vms: [vm] }, readers), vm)).toEqual(shown(all, vm));
        return JSON.stringify(shown(all, vm));
      });
    });
    const cases = [
      "breaks an apart group",
      "breaks a together group",
      '"awaited":',
      "only by stopping",
      "not enough memory",
      '"diskInUse":true',
      '"pending":true',
      '"state":"down"',
      '"failback":{',
      '"forgotten":{',
    ];
    expect(cases.filter((each) => !texts.some((text) => text.includes(each)))).toEqual([]);
  });

  it("has every VM of a host that is drained", () => {
    const linesOn = (known: VmKnowledge, node: NodeId) => linesOf(known).filter((line) => line.node === node);
    for (const bench of clusters)
      for (const node of NODES)
        expect(linesOn(ask(bench, { vms: [], node }), node)).toEqual(linesOn(ask(bench), node));
  });

  it("does not grow with the other VMs", () => {
    const sizeWith = (count: number) => {
      const vms = Array.from({ length: count }, (_, index) => ({ vm: `vm${index}`, at: 1 + (index % 4) }));
      const bench = masterOf({ hosts: NODES.map(() => 100_000), vms });
      return JSON.stringify(ask(bench, { vms: ["vm3"] }).own).length;
    };
    expect(sizeWith(200) / sizeWith(10)).toBeLessThan(1.05);
  });

  it("names the VMs that must not be taken for hosts", () => {
    const { filtered, reports } = ask(clusterOf(1), { vms: [], withoutReports: true }).own;
    expect(reports).toEqual([]);
    const hosts = new HostNames([{ id: 2, name: "h2" }], filtered?.namesLikeHosts);
    expect(hosts.inText("k8s node 2 is on node 2")).toBe("k8s node 2 is on h2");
  });
});

describe("a typed name", () => {
  const bench = masterOf({ hosts: [1000, 1000], vms: ["web", "mail"].map((vm) => ({ vm, at: 2 })) });

  async function resolve(name: string) {
    let answers = 0;
    const request = async (
      service: string,
      _verb: string,
      _node: NodeId,
      { filter }: { filter?: VmFilter },
    ) => {
      if (service === "quorum-evaluator") return { quorum: { leader: 1 } };
      answers += 1;
      return ask(bench, filter).own;
    };
    const lines = linesOf(await fetchNamedVms({ request } as unknown as Bus, 1, [name]));
    return { vm: lineOf(lines, name).vm, lines: lines.length, answers };
  }

  it("takes one answer if it is exact", async () => {
    expect(await resolve("web")).toEqual({ vm: "web", lines: 1, answers: 1 });
  });

  it("is matched in another case, or gets a suggestion", async () => {
    expect(await resolve("WEB")).toEqual({ vm: "web", lines: 2, answers: 2 });
    await expect(resolve("maill")).rejects.toMatchObject({
      hint: expect.stringContaining("Did you mean mail?"),
    });
  });
});

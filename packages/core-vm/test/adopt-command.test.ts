import { type DiscoveredDomain, UNGATED_PROCESS_NOTE, VM_FEATURES, type VmRecord } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { type AdoptionFacts, type AdoptionHost, planAdoption } from "../src/commands/adopt.ts";
import { definitionToManage } from "../src/commands/unmanaged-domain.ts";
import type { Arrival, PlanArrival } from "../src/planner/plan-arrival.ts";
import { record } from "./support/master-bench.ts";

const HOSTS = { nodes: [1], members: [1], reports: [{ node: 1, features: [...VM_FEATURES] }] };
const LEAVING = { obstacles: [], sameProcessor: false, storages: [] };
const HALF_ADOPTED = record({ started: { definition: "d", gated: false, given: [UNGATED_PROCESS_NOTE] } });

function domain(name: string, change: Partial<DiscoveredDomain> = {}): DiscoveredDomain {
  const meaning = { memoryMib: 512, vcpus: 2, disks: [], obstacles: [] };
  const flags = { autostart: false, persistent: true };
  return {
    name,
    state: "running",
    meaning,
    problem: null,
    xml: `<${name}/>`,
    leaving: LEAVING,
    ...flags,
    ...change,
  };
}

function host(node: number, domains: DiscoveredDomain[] = [], processor = "EPYC"): AdoptionHost {
  return { node, domains, processor: { name: processor } };
}

/** Unless `answer` says otherwise, the master chooses the host with the least memory in use. */
function plan(
  domains: DiscoveredDomain[],
  change: Partial<AdoptionFacts> = {},
  names: string[] = [],
  answer?: PlanArrival,
) {
  const source = { ...host(1, domains), records: [] };
  const facts = {
    source,
    targets: [host(2), host(3)],
    master: 2,
    managed: [],
    records: [],
    rules: undefined,
    hosts: HOSTS,
    lacks: new Map(),
  };
  const emptiest = ({ hosts }: Arrival) =>
    hosts.toSorted((left, right) => left.memoryMib - right.memoryMib)[0]?.node ?? null;
  const planning = planAdoption({ ...facts, ...change }, names);
  let next = planning.next();
  while (next.done !== true) next = planning.next(answer ?? { to: emptiest(next.value.arrival), why: null });
  return next.value;
}

const refusal = (code: string, hint: string) => expect.objectContaining({ code, hint: mentioning(hint) });

describe("vm adopt", () => {
  it("takes a VM that is off as it is, also without a master", () => {
    expect(plan([domain("a", { state: "off" })], { master: null })).toMatchObject([{ kind: "take" }]);
  });

  it("is refused for a running VM without a master", () => {
    expect(() => plan([domain("a")], { master: null })).toThrow(refusal("NOT_MASTER", "quorate status"));
  });

  it("counts the targets' running domains, and the VMs that it has planned to move there", () => {
    const targets = [host(2, [domain("x")]), host(3, [domain("y", { state: "off" })])];
    expect(plan([domain("c"), domain("a"), domain("b")], { targets })).toMatchObject([
      { vm: "a", to: 3 },
      { vm: "b", to: 2 },
      { vm: "c", to: 3 },
    ]);
  });

  it.each<[Partial<DiscoveredDomain>, string, string]>([
    [{ problem: "it has no memory", meaning: null }, "no memory", "virsh dumpxml a"],
    [{ problem: "it was released", state: "off" }, "released", "virsh dumpxml a"],
    [{ state: "paused" }, "paused", "virsh resume a"],
    [{ leaving: undefined }, "ended", "vm adopt a"],
    [
      { leaving: { ...LEAVING, obstacles: [{ why: "it has a GPU", hint: "Remove it." }] } },
      "GPU",
      "Remove it.",
    ],
  ])("leaves a domain with %j alone", (change, why, hint) => {
    expect(plan([domain("a", change)])).toMatchObject([
      { kind: "stay", why: mentioning(why), hint: mentioning(hint) },
    ]);
  });

  it("keeps a VM with a local disk or on its host's network where it is, whatever else is in the way", () => {
    const obstacles = [
      { why: "it has snapshots", hint: "Delete them." },
      { why: "its disk is local", hint: "", isInPlace: true as const },
    ];
    const meaning = { memoryMib: 1, vcpus: 1, disks: [], obstacles: [], hostNetworks: ["default"] };
    const domains = [domain("a", { leaving: { ...LEAVING, obstacles } }), domain("b", { meaning })];
    expect(plan(domains, { targets: [] })).toMatchObject([
      { kind: "keep", why: "its disk is local" },
      { kind: "keep", why: mentioning("default") },
    ]);
    expect(() => plan(domains, { master: null })).toThrow(refusal("NOT_MASTER", "quorate status"));
  });

  it("leaves a VM in a shared_mount or on NAT alone while a host runs 1.1.0, unless its disk is local", () => {
    const hosts = { ...HOSTS, reports: [{ node: 1, features: ["lease-grace"] }] };
    const leaving = { ...LEAVING, obstacles: [{ why: "its disk", hint: "", isInPlace: true as const }] };
    const on = (kind: string, hostNetworks?: string[]) => {
      const disks = [{ target: "vda", kind, source: "/a" }];
      const meaning = { memoryMib: 1, vcpus: 1, disks, obstacles: [], hostNetworks };
      return plan([domain("a", { meaning, leaving: kind === "network" ? LEAVING : leaving })], { hosts })[0];
    };
    expect([on("shared-mount"), on("network", ["default"]), on("local", ["default"])]).toMatchObject([
      { kind: "stay" },
      { kind: "stay" },
      { kind: "keep", why: "its disk" },
    ]);
  });

  it("has nothing to do for a VM that was adopted in place, until it may leave", () => {
    const kindOf = (change: Partial<VmRecord>, more: Partial<AdoptionFacts> = {}) => {
      const records = [{ ...HALF_ADOPTED, ...change }];
      return plan([], { managed: ["a"], records, source: { ...host(1), records }, ...more }, ["a"])[0]?.kind;
    };
    const onNat = { hostNetworks: ["default"], keepsNetworks: true as const };
    expect(
      [{ storage: "local" as const }, { storages: ["/srv/a.qcow2"] }, onNat].map((each) => kindOf(each)),
    ).toEqual(["done", "done", "done"]);
    expect(kindOf(onNat, { rules: [{ vm: "a", leaveNetwork: true }] })).toBe("move");
  });

  it("takes a running VM with the name of a forgotten one while all hosts are there", () => {
    const records = [record({ wanted: "undefined", released: { to: null } })];
    const hosts = { ...HOSTS, nodes: [1, 2] };
    expect(plan([domain("a")], { records })).toMatchObject([{ kind: "move" }]);
    expect(plan([domain("a")], { records, hosts })).toMatchObject([
      { kind: "stay", why: mentioning("node 2") },
    ]);
    expect(plan([domain("a", { state: "off" })], { records, hosts })).toMatchObject([{ kind: "take" }]);
  });

  it("moves a VM that uses its host's processor only to a host with that processor", () => {
    const domains = [domain("a", { leaving: { ...LEAVING, sameProcessor: true } })];
    const other = host(2, [], "Xeon");
    expect(plan(domains, { targets: [other, host(3)] })).toMatchObject([{ to: 3 }]);
    expect(plan(domains, { targets: [other] })).toMatchObject([{ kind: "stay", why: mentioning("EPYC") }]);
  });

  it("moves no VM to a host that lacks something for it", () => {
    const lackedBy = (...nodes: number[]) => ({
      lacks: new Map([
        ["a", [{ kind: "bridge" as const, what: "the bridge br2", remedy: "Add it.", nodes }]],
      ]),
    });
    expect(plan([domain("a")], lackedBy(2))).toMatchObject([{ to: 3 }]);
    expect(plan([domain("a")], lackedBy(2, 3))).toMatchObject([
      { why: "nodes 2, 3 lack the bridge br2", hint: "Add it." },
    ]);
  });

  it("passes on the master's refusal, and whether it waits for reports", () => {
    const refused = (answer: PlanArrival) => plan([domain("a")], {}, [], answer);
    expect(refused({ to: null, why: "no room" })).toMatchObject([{ why: "no room", awaitsReports: false }]);
    expect(refused({ to: null, why: "silent", silent: [3] })).toMatchObject([{ awaitsReports: true }]);
  });

  it("continues an interrupted adoption, but only on the VM's host", () => {
    const known = { managed: ["a"], records: [HALF_ADOPTED] };
    const source = { ...host(1), records: [HALF_ADOPTED] };
    expect(plan([], { ...known, source })).toEqual([{ vm: "a", domain: null, kind: "move", to: 2 }]);
    expect(() => plan([], known, ["a"])).toThrow(refusal("MACHINE_UNKNOWN", "on the VM's host"));
  });

  it("has nothing to do for a managed VM, and is refused for an unknown name", () => {
    expect(plan([], { managed: ["a"], records: [record()] }, ["a", "a"])).toMatchObject([{ kind: "done" }]);
    expect(() => plan([domain("a")], {}, ["a", "b"])).toThrow(refusal("MACHINE_UNKNOWN", "vm discover"));
  });
});

describe("vm adopt --replicate", () => {
  const disks = [{ target: "vda", kind: "local" as const, source: "/i/a" }];
  const meaning = { memoryMib: 512, vcpus: 2, disks, obstacles: [] };
  const leaving = { ...LEAVING, obstacles: [{ why: "it is local", hint: "", isInPlace: true as const }] };
  const local = domain("a", { meaning, leaving });
  const lacking = (nodes: number[], to?: number) => ({
    replication: {
      to,
      lacks: new Map([1, 2, 3].map((node) => [node, nodes.includes(node) ? [`Install it on ${node}.`] : []])),
      refusals: new Map([["full", { message: "There is no space.", hint: "Free some." }]]),
    },
  });

  it("replicates the VMs with local disks, whether they run or not, and no others", () => {
    const steps = plan([local, domain("b", { meaning, state: "off" }), domain("c")], lacking([3]));
    expect(steps.map(({ kind, replication }) => [kind, replication?.kind])).toEqual([
      ["keep", "replicate"],
      ["take", "replicate"],
      ["move", undefined],
    ]);
  });

  it.each([
    [[1], undefined, "Install it on 1."],
    [[2, 3], undefined, "Install it on 3."],
    [[3], 3, "Install it on 3."],
  ])("says what to install if %j lack something and --to is %s", (nodes, to, remedy) => {
    expect(() => plan([local], lacking(nodes, to))).toThrow(refusal("TOOL_MISSING", remedy));
    expect(plan([domain("c")], lacking(nodes, to))).toMatchObject([{ kind: "move" }]);
  });

  it("is refused for a second host that is the first, or that does not answer", () => {
    expect(() => plan([local], lacking([], 1))).toThrow(refusal("USAGE", "--to"));
    expect(() => plan([local], lacking([], 9))).toThrow(refusal("UNSAFE", "quorate status"));
  });

  it("does not adopt a domain that could not be replicated, and goes on with the others", () => {
    const steps = plan([local, domain("full", { meaning, leaving })], lacking([]));
    const hint = mentioning("Free some.\n", "quorate vm adopt full");
    expect(steps).toMatchObject([{ kind: "keep" }, { kind: "stay", why: mentioning("no space"), hint }]);
    expect(steps[1]?.replication).toBeUndefined();
  });

  it("asks for the setting that a VM on a NAT network needs", () => {
    const onNat = domain("a", { meaning: { ...meaning, hostNetworks: ["default"] }, leaving });
    const hint = mentioning("quorate vm policy a --leave-network yes && quorate vm replicate a --to 2");
    expect(plan([onNat], lacking([], 2))).toMatchObject([
      { kind: "keep", replication: { kind: "stay", hint } },
    ]);
  });

  it("continues with the managed VMs whose disks are on the host, or have last left it", () => {
    const [here, left] = [record({ storage: "local" }), record({ vm: "b", storage: "local" })];
    const moved = { ...left, placement: { term: 9, number: 9 } };
    const source = { ...host(1), records: [here, left] };
    const known = { source, managed: ["a", "b"], records: [here, left, moved] };
    expect(plan([], known)).toEqual([]);
    expect(plan([], { ...known, ...lacking([]) })).toMatchObject([
      { vm: "a", kind: "done", replication: { kind: "replicate" } },
    ]);
    const records = [here, { ...moved, disksLeft: [{ node: 1, to: moved.placement }] }];
    const later = { ...known, records, source: { ...source, records: [here] } };
    expect(plan([], { ...later, ...lacking([]) })).toMatchObject([{ vm: "a" }, { vm: "b" }]);
  });
});

describe("vm define", () => {
  const domains = [domain("a"), domain("b", { hasSavedState: true, problem: "its memory is saved" })];

  it("reads a domain's XML, unless its memory is saved or the host has no such domain", () => {
    expect(definitionToManage(domains, 1, "a")).toBe("<a/>");
    expect(() => definitionToManage(domains, 1, "b")).toThrow(refusal("MACHINE_BUSY", "repeat"));
    expect(() => definitionToManage(domains, 1, "c")).toThrow(refusal("MACHINE_UNKNOWN", "vm discover"));
  });
});

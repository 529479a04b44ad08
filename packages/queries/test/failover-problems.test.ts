import type { VmRecord } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { expect, it } from "vitest";
import type { KnownVms } from "../src/index.ts";
import { endedFailovers, unpreparedDisks } from "../src/status/failover-problems.ts";
import { known, record, report } from "./vm-fixture.ts";

function cluster(web: Partial<VmRecord>, change: Partial<KnownVms> = {}) {
  const own = known({ reports: [report(2, [record("web", web)], ["web"]), report(4, [])], ...change });
  return { own, master: own };
}

const started = { definition: "d", gated: false, ungated: ["interface macvtap0 bypasses the gate"] };

it.each([
  [{ started }, "macvtap0", "quorate vm restart web"],
  [{ gated: false }, "web", "quorate vm dumpxml web | quorate vm define -"],
  [{ gated: false, storage: "local", snapshot: "/o" }, "/o", "virsh blockcommit web /o --active --shallow"],
] as const)("reports %j only if a change has caused it", (web, named, command) => {
  expect(endedFailovers(cluster(web))).toEqual([]);
  expect(endedFailovers(cluster({ ...web, failoverEnded: true }))).toMatchObject([
    { code: "failover_ended", message: mentioning(named), facts: { vm: "web", remedy: mentioning(command) } },
  ]);
});

it.each([
  ["joined", "quorate vm move web 4"],
  ["failed", "quorate vm restart web"],
] as const)("gives a remedy for an unprepared disk while the other host is %s", (state, command) => {
  const knowledge = cluster({ started: { definition: "d", gated: true, unprepared: ["vdb"] } });
  expect(unpreparedDisks(knowledge, [{ id: 4, state, drainedUntil: null }])).toMatchObject([
    { message: mentioning("web", "vdb"), facts: { remedy: mentioning(command) } },
  ]);
});

it("reports no VM that fails over again, or by a power device", () => {
  expect(endedFailovers(cluster({ failoverEnded: true }))).toEqual([]);
  expect(endedFailovers(cluster({ failoverEnded: true, started }, { powerDevices: [2] }))).toEqual([]);
});

it.each([
  ["nodes 4, 8: not enough memory", 1],
  ["node 4: not enough memory; node 8: drained", 0],
  ["node 4: not enough memory; node 8: excluded by its rule `hosts`", 1],
  ["node 4: no current copy of its disks; node 8: not enough vCPUs", 1],
  ["nodes 4, 8: excluded by its rule `hosts`", 0],
  ["the cluster has only one host", 0],
])("reads a lack of room from the text of a master of 1.1.0: %s", (why, count) => {
  expect(endedFailovers(cluster({}, { noOtherHost: [{ why, vms: ["web"] }] }))).toHaveLength(count);
});

it("takes a lack of room from the master's verdict, whatever its words", () => {
  const reported = (why: string, lacksRoom: boolean) =>
    endedFailovers(cluster({}, { noOtherHost: [{ why, lacksRoom, vms: ["web"] }] })).length;
  expect([reported("node 4: full", true), reported("node 4: not enough links", false)]).toEqual([1, 0]);
});

it("gives the master's figures and remedy for a lack of memory", () => {
  const [why, remedy] = [
    "node 4: not enough memory (2 MiB needed, 1 MiB free: 3 less 2 for VMs)",
    "Make room",
  ];
  expect(endedFailovers(cluster({}, { noOtherHost: [{ why, remedy, vms: ["web"] }] }))).toMatchObject([
    { message: expect.stringContaining(why), facts: { remedy: expect.stringMatching(/^Make room\. See/) } },
  ]);
});

import { type OfferSummary, receivedCode, VM_FEATURES, type VmReport } from "@quorate/contracts";
import { expect, it } from "vitest";
import { type KnownVms, vmLines, relocatable } from "../src/index.ts";
import { hostsThatLack, unsupportedHosts } from "../src/status/vms.ts";
import { withUpgradeWarnings } from "../src/status/upgrade-warnings.ts";

const PLACEMENT = { term: 1, number: 1 };
const BRIDGE = { kind: "bridge", what: "the bridge br20", remedy: "Create it.", vms: ["web"] };

/** `web` belongs to node 2, of the nodes 2, 4 and 8. */
function known(offers: Partial<OfferSummary>, upgrading: number[] = []): KnownVms {
  const record = {
    ...{ vm: "web", placement: PLACEMENT, revision: 1, definition: "d", memoryMib: 96, vcpus: 1, prio: 0 },
    ...{ wanted: "running" as const, storage: "shared" as const, storages: [], gated: true, released: null },
  };
  const reports = [2, 4, 8].map(
    (node): VmReport => ({
      ...{ node, incarnation: 1, sequence: 1, adopted: PLACEMENT, view: PLACEMENT, copies: [], failures: [] },
      ...{ records: node === 2 ? [record] : [], memoryMib: 1000, vcpus: 4, storageGone: [] },
      upgrading: upgrading.includes(node),
    }),
  );
  return {
    ...{ ok: true, report: null, reports, blocked: [], obstacles: [], problems: [], noOtherHost: [] },
    table: [{ vm: "web", owner: 2, placement: PLACEMENT, movingTo: null }],
    offers: { hosts: [2, 4, 8], lacking: [], unchecked: [], ...offers },
  };
}

const lacking = (...nodes: number[]) => ({ lacking: [{ ...BRIDGE, nodes }] });
const unchecked = (...nodes: number[]) => ({ unchecked: [{ nodes, vms: ["web"] }] });

it.each([
  ["yes", {}],
  ["yes", lacking(4)],
  ["yes", lacking(2)],
  ["yes", unchecked(2, 4)],
  ["no: bridge missing", lacking(4, 8)],
  ["unknown", unchecked(4, 8)],
  ["unknown", { ...lacking(4), ...unchecked(8) }],
])("RELOCATABLE is %s for %j", (expected, offers) => {
  expect(vmLines(known(offers), known(offers)).map(relocatable)).toEqual([expected]);
});

it("a host that lacks something degrades the cluster", () => {
  const problems = (own: KnownVms) => hostsThatLack({ value: { own, master: own }, problem: "", ageMs: 0 });
  expect(problems(known(lacking(4)))).toMatchObject([
    { code: "host_lacks", facts: { nodes: "4", remedy: "Create it." } },
  ]);
  expect(problems(known(unchecked(4)))).toEqual([]);
});

it("a live host with a release before 1.1.0 degrades the cluster", () => {
  const features = new Map([
    [2, [...VM_FEATURES]],
    [4, VM_FEATURES.slice(0, -1)],
    [8, ["cluster-records"]],
  ]);
  const reports = known({}).reports.map((each) => ({ ...each, features: features.get(each.node) }));
  const problems = (silent: number[]) =>
    unsupportedHosts({
      value: { own: { ...known({}), reports, silent }, master: null },
      problem: "",
      ageMs: 0,
    });
  expect(problems([])).toMatchObject([{ code: "release_unsupported", facts: { node: 8 } }]);
  expect(problems([8])).toEqual([]);
});

it("a problem that an older version did not detect is a warning while any live host reports an upgrade", () => {
  const codes = ["peer_away", "group_broken", "host_lacks", "machine_keeps_ending", "BRIDGE_FILTERED"];
  const found = codes.map((code) => ({ code: receivedCode(code), message: "" }));
  const sorted = (own: KnownVms) => withUpgradeWarnings(found, { own, master: own });
  expect(sorted(known({}, [8]))).toEqual({ degraded: found.slice(0, 1), warnings: found.slice(1) });
  expect(sorted(known({}))).toEqual({ degraded: found });
  expect(sorted({ ...known({}, [8]), silent: [8] })).toEqual({ degraded: found });
});

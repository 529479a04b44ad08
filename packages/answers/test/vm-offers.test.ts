import type { OfferSummary, VmReport } from "@quorate/contracts";
import { expect, it } from "vitest";
import { type KnownMachines, machineLines, relocatable } from "../src/index.ts";
import { hostsThatLack } from "../src/status-machines.ts";

const PLACEMENT = { term: 1, number: 1 };
const BRIDGE = { kind: "bridge", what: "the bridge br20", remedy: "Create it.", vms: ["web"] };

/** `web` belongs to node 2, of the nodes 2, 4 and 8. */
function known(offers: Partial<OfferSummary>, older: number[] = []): KnownMachines {
  const record = {
    ...{ vm: "web", placement: PLACEMENT, revision: 1, definition: "d", memoryMib: 96, vcpus: 1, prio: 0 },
    ...{ wanted: "running" as const, storage: "shared" as const, storages: [], gated: true, released: null },
  };
  const reports = [2, 4, 8].map(
    (node): VmReport => ({
      ...{ node, incarnation: 1, sequence: 1, adopted: PLACEMENT, view: PLACEMENT, copies: [], failures: [] },
      ...{ records: node === 2 ? [record] : [], memoryMib: 1000, vcpus: 4, storageGone: [] },
      ...(older.includes(node) ? {} : { offer: "digest" }),
    }),
  );
  return {
    ...{ ok: true, report: null, reports, table: [], blocked: [], obstacles: [], problems: [] },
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
])("RELOCATABLE is %s for %j", (word, offers) => {
  expect(machineLines(known(offers), null).map(relocatable)).toEqual([word]);
});

it("a host that lacks something degrades the cluster, but not during an upgrade", () => {
  const problems = (own: KnownMachines) =>
    hostsThatLack({ value: { own, master: own }, problem: "", ageMs: 0 });
  expect(problems(known(lacking(4)))).toMatchObject([
    { code: "host_lacks", facts: { nodes: "4", remedy: "Create it." } },
  ]);
  expect(problems(known(unchecked(4)))).toEqual([]);
  expect(problems(known(lacking(4), [8]))).toEqual([]);
});

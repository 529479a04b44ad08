import { UNGATED_PROCESS_NOTE, VM_FEATURES, type VmRecord, type VmReport } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { expect, it } from "vitest";
import { featuresInUse } from "../../src/vm/upgrade/features-in-use.ts";
import { readableByAll } from "../../src/vm/upgrade/readable-report.ts";

const started = { definition: "d", gated: false, given: [UNGATED_PROCESS_NOTE] };

function inUse(change: Partial<VmRecord>) {
  const record = { vm: "a", wanted: "running", storage: "shared", storages: [], released: null, ...change };
  return featuresInUse({ all: () => [{ node: 1, record: record as VmRecord }], reports: [] }, undefined);
}

it("going back is refused for a name beyond ASCII, even a forgotten one", () => {
  expect(inUse({ vm: "büro", wanted: "undefined" })).toMatchObject([{ message: mentioning("büro") }]);
});

it("going back is refused for libvirt's process in a shared_mount, but not on a local disk", () => {
  const adopted = { started, storages: ["/srv/a.qcow2"] };
  expect(inUse(adopted)).toMatchObject([{ remedy: mentioning("quorate vm restart a") }]);
  expect(inUse({ ...adopted, storage: "local" })).toEqual([]);
});

it("an unmanaged domain with a name beyond ASCII is reported unless a host runs 1.1.0", () => {
  const report = { copies: ["a", "büro"].map((vm) => ({ vm, placement: null })) } as VmReport;
  const namesBeside = (features: readonly string[]) =>
    readableByAll(report, { nodes: [2], reports: { 2: { features } as VmReport } }).copies.map(
      ({ vm }) => vm,
    );
  expect(namesBeside(VM_FEATURES)).toEqual(["a", "büro"]);
  expect(namesBeside(["lease-grace"])).toEqual(["a"]);
});

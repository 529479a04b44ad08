import type { VmReport } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { expect, it } from "vitest";
import { lowSpaceProblems } from "../src/status/low-space.ts";
import { vmsStatus, waitingVms } from "../src/status/vms.ts";
import { known, record, report } from "./vm-fixture.ts";

function cluster(reports: VmReport[], silent: number[] = []) {
  const own = known({ reports, silent });
  return { own, master: own };
}

it("counts a VM that only tries a write again as waiting, and names the disk and the storage", () => {
  const host = report(2, [record("web")], ["web"]);
  const copies = host.copies.map((each) => ({ ...each, fullDisk: { disk: "vdb", storage: "nas:/vms" } }));
  const reply = { value: cluster([{ ...host, copies }]), problem: "", ageMs: 0 };
  expect(waitingVms(reply, vmsStatus(reply))).toMatchObject([
    {
      code: "machine_waits",
      message: mentioning("web", "vdb", "nas:/vms"),
      facts: { why: "VM_STORAGE_FULL" },
    },
  ]);
});

it("warns once of a shared file system, of each local one, and not by a dead host's report", () => {
  const reports = [2, 4, 8].map((node) => {
    const space = { directory: "/srv", freeMib: node, totalMib: 1000, vms: [`vm${node}`] };
    const lowSpace = [
      { ...space, storage: "nas:/vms", isLocal: false },
      { ...space, storage: "local", isLocal: true },
    ];
    return { ...report(node, []), lowSpace };
  });
  expect(lowSpaceProblems(cluster(reports, [8]))).toMatchObject([
    { code: "storage_low", message: mentioning("nas:/vms", "2 MiB", "vm2, vm4 ") },
    { message: mentioning("/srv", "node 2") },
    { message: mentioning("/srv", "node 4") },
  ]);
});

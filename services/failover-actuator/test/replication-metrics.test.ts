import type { ReplicatedVm } from "@quorate/contracts";
import { Metrics } from "@quorate/runtime";
import { expect, it } from "vitest";
import { exportReplications } from "../src/replication-metrics.ts";

function vm(name: string, ...copies: [node: number, state: string, percent?: number][]): ReplicatedVm {
  return {
    ...{ vm: name, storage: "replicated-0a1b2c3d", port: 17_400, disks: [] },
    copies: copies.map(([node, state, percent]) => ({
      node,
      state,
      percent,
      paths: [],
      isRecordedCurrent: true,
    })),
  };
}

it("a host exports the copies of the VMs that it has one of, and does not count a silent host's", () => {
  const metrics = new Metrics("failover-actuator", 2);
  let vms = [
    vm("healthy", [2, "current"], [4, "current"]),
    vm("stale", [2, "current"], [8, "current"]),
    vm("target", [2, "resyncing", 25], [4, "current"]),
    vm("foreign", [4, "current"], [6, "resyncing", 50]),
  ];
  exportReplications(metrics, () => ({ node: 2, vms, silent: [8] }));
  const samples = () =>
    [...metrics.text().matchAll(/^quorate_replication_(\w+)\{vm="(\w+)".*\} (.*)$/gm)].map((match) =>
      match.slice(1).join(" "),
    );
  expect(samples()).toEqual([
    ...["current_copies healthy 2", "current_copies stale 1", "current_copies target 1"],
    "resync_ratio target 0.25",
  ]);
  vms = [];
  expect(samples()).toEqual([]);
});

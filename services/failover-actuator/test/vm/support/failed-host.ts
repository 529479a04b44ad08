import type { ClusterConfig } from "@quorate/contracts";
import { until } from "@quorate/testing";
import { expect } from "vitest";
import { configFor, definitionOf, type VmHost, type VmSite } from "./vm-site.ts";

/** A definition whose NIC bypasses the gate. */
const UNGATED = definitionOf("vm1", 1).replace(
  "<interface type='bridge'><source bridge='vmbr0'/></interface>",
  "<interface type='direct'><source dev='eth0'/></interface>",
);

/** Sets up a cluster in which node 2 has died with an ungated VM. Node 4 is the master and has the VM's definition. */
export async function failHostWithUngatedVm(
  site: VmSite,
  change: Partial<ClusterConfig> = {},
  code = "VM_NEEDS_HUMAN",
): Promise<{ two: VmHost; four: VmHost }> {
  const config = configFor([2, 4], change);
  const two = await site.host(2, config);
  const four = await site.host(4, config);
  for (const host of [two, four]) host.publishQuorum({ members: [2, 4], leader: 4 });
  const { obstacles } = await two.define("vm1", 1, UNGATED);
  expect(obstacles).toHaveLength(1);
  await until("it runs where it was defined", () => two.state("vm1") === "running");
  const digest = two.components.vmLoop.host.vms["vm1"]?.record?.definition ?? "";
  await four.components.definitions.get(digest, [2]);
  two.publishQuorum(null);
  await two.controller.close();
  four.publishQuorum({ number: 2, members: [4], fenced: [2] });
  await until("it waits", () => four.components.vmLoop.master.blocked["vm1"]?.code === code);
  return { two, four };
}

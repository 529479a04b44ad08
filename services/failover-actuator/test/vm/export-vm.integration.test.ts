import { until } from "@quorate/testing";
import { afterEach, beforeEach, expect, it } from "vitest";
import { configFor, VmSite, uuidOf } from "./support/vm-site.ts";

let site: VmSite;
beforeEach(async () => {
  site = new VmSite();
  await site.start();
});
afterEach(() => site.remove());

it("exports the definition of another host's VM, and defining it again changes nothing", async () => {
  const [recordHolder, other] = [
    await site.host(2, configFor([2, 4])),
    await site.host(4, configFor([2, 4])),
  ];
  const exported = (vm: string) => other.bus.request("failover-actuator", "machine-export", 4, { vm }, 5000);
  await recordHolder.define("vm1", 1);
  await until("the other host knows it", () => other.components.inventory.all().length === 1);
  const { node, record, xml } = await exported("vm1");
  expect([node, xml]).toEqual([2, expect.stringContaining(uuidOf(1))]);
  await recordHolder.define("vm1", 1, xml);
  expect(recordHolder.components.vmLoop.host.vms["vm1"]?.record?.definition).toBe(record.definition);
  await expect(exported("vm2")).rejects.toMatchObject({ code: "MACHINE_UNKNOWN" });
});

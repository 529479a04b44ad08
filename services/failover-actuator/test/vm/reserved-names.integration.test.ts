import { until } from "@quorate/testing";
import { afterEach, beforeEach, expect, it } from "vitest";
import { configFor, definitionOf, uuidOf, VmSite } from "./support/vm-site.ts";

let site: VmSite;
beforeEach(async () => {
  site = new VmSite();
  await site.start();
});
afterEach(() => site.remove());

it("a member of Object is not taken for a VM: not in a definition, not in libvirt, and not in a request", async () => {
  const host = await site.host(4, configFor([4, 8]));
  host.publishQuorum({ members: [4], fenced: [8] });
  for (const [index, name] of ["constructor", "__proto__", "other"].entries()) {
    const guest = { name, uuid: uuidOf(index + 1), xml: definitionOf(name, index + 1) };
    host.libvirt.guests.set(name, { ...guest, answersShutdown: true, state: "running" });
  }
  host.libvirt.changed();
  const { vmLoop } = host.components;
  await until(
    "the domains are seen",
    () => "other" in vmLoop.host.unmanagedDomains && vmLoop.master.term !== null,
  );
  expect(Object.keys(vmLoop.host.unmanagedDomains)).toEqual(["other"]);
  expect(Object.keys(Object)).toEqual([]);

  for (const name of ["toString", "__proto__"])
    await expect(host.define(name, 4)).rejects.toMatchObject({ code: "DEFINITION_BROKEN" });
  const vm = "constructor";
  const unknown = { code: "MACHINE_UNKNOWN" };
  await expect(host.setDesired(vm, "running")).rejects.toMatchObject(unknown);
  await expect(
    host.bus.request("failover-actuator", "machine-move", 4, { vm, to: 8 }, 5000),
  ).rejects.toMatchObject(unknown);
  const request = { vms: [vm], protected: false };
  const { refused } = await host.bus.request("failover-actuator", "machine-protection", 4, request, 5000);
  expect(refused).toEqual([{ vm, why: "it does not run on this host" }]);
});

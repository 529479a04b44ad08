import { mentioning, until } from "@quorate/testing";
import { afterEach, beforeEach, expect, it } from "vitest";
import { configFor, definitionOf, type VmHost, VmSite } from "./support/vm-site.ts";

let site: VmSite;
let host: VmHost;

const DATA = (/<disk [^]*<\/disk>/.exec(definitionOf("data", 9))?.[0] ?? "").replace("vda", "sda");
const withData = (xml: string) => xml.replace("</devices>", `${DATA}</devices>`);
const withoutData = (xml: string) => xml.replace(/<disk (?:(?!<disk )[^])*?name=.data[^]*?<\/disk>/, "");
const runs = (vm: string) => host.state(vm) === "running";
const startedOf = (vm: string) => host.components.vmLoop.host.vms[vm]?.saved?.started;
const blockedFor = () => host.components.vmLoop.master.blocked["vm1"];

function change(vm: string, edit: (xml: string) => string): void {
  const guest = host.libvirt.guests.get(vm);
  if (guest === undefined) throw new Error(`${vm} does not run`);
  guest.xml = edit(guest.xml);
  host.libvirt.changed();
}

beforeEach(async () => {
  site = new VmSite();
  await site.start();
  host = await site.host(2, configFor([2]));
  host.publishQuorum({ leader: 2 });
  await host.define("vm1", 1, withData(definitionOf("vm1", 1)));
  await host.define("vm2", 2);
  await until("both run", () => runs("vm1") && runs("vm2"));
});
afterEach(() => site.remove());

it("does not restart a VM with a disk that was moved to another one, until it is detached there", async () => {
  expect(Object.keys(startedOf("vm1") ?? {})).toEqual(["definition", "gated"]);
  expect((await host.ask()).report).not.toHaveProperty("unmanaged");
  change("vm1", withoutData);
  await until("the detach is noticed", () => startedOf("vm1")?.removed !== undefined);
  change("vm2", withData);
  await until("the conflict is reported", async () => (await host.ask()).diskConflicts?.length === 1);
  host.libvirt.guests.delete("vm1");
  host.libvirt.changed();
  await until("vm1 waits", () => blockedFor()?.code === "VM_DISK_IN_USE");
  expect(blockedFor()?.message).toEqual(mentioning("virsh detach-disk vm2 sda"));
  change("vm2", withoutData);
  await until("vm1 runs", () => runs("vm1"));
  expect((await host.ask()).diskConflicts).toEqual([]);
});

it("does not start a VM with the disk of an unmanaged one, whatever its name, also in a new process", async () => {
  const guest = host.libvirt.guests.get("vm1");
  if (guest === undefined) throw new Error("vm1 does not run");
  await host.setDesired("vm1", "stopped");
  await until("vm1 is down", () => host.state("vm1") === "none");
  host.libvirt.guests.set("old (copy)", {
    ...guest,
    name: "old (copy)",
    xml: withData(definitionOf("x", 7)),
  });
  await host.restart();
  await host.setDesired("vm1", "running");
  await until("vm1 waits", () => blockedFor()?.code === "VM_DISK_IN_USE");
  host.libvirt.guests.delete("old (copy)");
  host.libvirt.changed();
  await until("vm1 runs", () => runs("vm1"));
});

it("keeps a disk that was defined for the next start when the VM arrives by live migration", async () => {
  const { vmLoop } = host.components;
  const arrivedWith = startedOf("vm2")?.definition ?? "";
  await host.define("vm2", 2, definitionOf("vm2", 2).replace("name='vm2'", "name='next'"));
  const { definition = "", storages = [] } = vmLoop.host.vms["vm2"]?.record ?? {};
  expect(definition).not.toBe(arrivedWith);
  // This is the record with which the target of a live migration claims the VM.
  const next = { definition, storage: "shared" as const, storages, gated: true };
  const started = { definition, gated: true, arrivedWith };
  vmLoop.toHost({
    kind: "runs",
    running: { vm: "vm2", seen: { definition, started: arrivedWith }, next, started },
  });
  const recordOf = () => vmLoop.host.vms["vm2"]?.record;
  expect(recordOf()?.started).toEqual(started);
  host.libvirt.changed();
  await until("it is compared", () => recordOf()?.started?.arrivedWith === undefined);
  expect(recordOf()?.definition).toBe(definition);
});

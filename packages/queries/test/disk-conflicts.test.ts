import { expect, it } from "vitest";
import { vmLines, vmsStatus, vmTable } from "../src/index.ts";
import { diskConflicts, waitingVms } from "../src/status/vms.ts";
import { known } from "./vm-fixture.ts";

const REMEDY = "Run on node 4: virsh detach-disk raw sda";
const own = known({
  diskConflicts: ["db", "web"].map((vm) => ({
    vm,
    node: 4,
    message: `${vm} cannot be started.`,
    remedy: REMEDY,
  })),
  blocked: [
    { vm: "db", reason: { code: "VM_DISK_IN_USE", message: `db waits. ${REMEDY}`, facts: { node: 4 } } },
  ],
});
const reply = { value: { own, master: own }, ageMs: 0, problem: "" };

it("lists no VM as relocatable whose disk another one has open, and gives each the remedy once", () => {
  const text = vmTable(vmLines(own, own));
  expect(text.match(/^\w+(?= .* no: disk in use$)/gm)).toEqual(["db", "web"]);
  expect(text.match(/^\w+(?=:? .*detach-disk raw sda$)/gm)).toEqual(["db", "web"]);
});

it("reports a running VM as in conflict, and one that is down as waiting", () => {
  const facts = { node: 4, remedy: REMEDY };
  expect(diskConflicts(reply)).toMatchObject([{ code: "disk_conflict", facts: { vm: "web", ...facts } }]);
  expect(waitingVms(reply, vmsStatus(reply))).toMatchObject([{ message: "db waits.", facts }]);
});

import { expect, it } from "vitest";
import { filesOfOthers } from "../../src/vm/storage/others-files.ts";

it("lists the files of other VMs, but not the VM's own, also under a forgotten name", async () => {
  const all = (["web", "old", "db", "lost"] as const).map((vm) => ({
    record: { vm, definition: vm, wanted: vm === "old" ? ("undefined" as const) : ("running" as const) },
  }));
  const textOf = (name: string) =>
    name === "lost"
      ? Promise.reject(new Error("unreadable"))
      : Promise.resolve(
          `<disk><source file="/vms/${name}"/><!-- <source file="/old"/> --><source file='/vms/${name} &amp; base'/></disk>`,
        );
  expect([...(await filesOfOthers("web", all, textOf))]).toEqual(["/vms/db", "/vms/db & base"]);
});

import { createHash } from "node:crypto";
import { expect, it } from "vitest";
import { expectedVmTable, TableVersion, VM_TABLES } from "../../src/vm-gate/vm-ruleset.ts";

// A table that is not recognised is replaced, which cuts off every VM of a host that is being upgraded.
it("the tables that released versions write have the text that they have in 7fccb395", () => {
  const { basic, networks, leases, bareAcks } = TableVersion;
  const tables = [basic, networks, leases, bareAcks].flatMap((version) =>
    VM_TABLES.map((table) => expectedVmTable(table, version)),
  );
  expect(createHash("sha256").update(tables.join("\n")).digest("hex").slice(0, 16)).toBe("cac175c693fcbaa1");
});

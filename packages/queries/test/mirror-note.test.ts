import type { VmRecord } from "@quorate/contracts";
import { expect, it } from "vitest";
import { linesOf } from "../src/vm/lines.ts";
import { known, record, report } from "./vm-fixture.ts";

it("says that a disk in doubt is being mirrored only if a guest has it, not a hold", () => {
  const { definition } = record("web");
  const disks = [{ target: "vda", cause: "copy" as const, stored: "/a", other: "/b", otherXml: "" }];
  const lineWith = (started: VmRecord["started"]) => {
    const web = record("web", { diskDoubts: { definition, disks }, started });
    const own = known({ reports: [report(2, [web], ["web"])] });
    return JSON.stringify(linesOf({ own, master: own }));
  };
  expect(lineWith({ definition, gated: true })).toContain("being mirrored");
  expect(lineWith({ definition, gated: true, hold: crypto.randomUUID() })).not.toContain("being mirrored");
});

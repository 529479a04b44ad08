import type { Leftover } from "@quorate/contracts";
import { expect, it } from "vitest";
import { vmGuarantees, vmLines } from "../src/index.ts";
import { leftoverDefinitions } from "../src/status/vms.ts";
import { known, record, report } from "./vm-fixture.ts";

function seen(leftover: Partial<Leftover>, silent: number[] = []) {
  const reports = [
    report(2, [record("web")], ["web"]),
    { ...report(4, []), leftovers: [{ vm: "web", ...leftover }] },
  ];
  const own = known({ reports, silent });
  return {
    notes: vmLines(own, own).find(({ vm }) => vm === "web")?.troubles,
    problems: leftoverDefinitions({ value: { own, master: own }, problem: "", ageMs: 0 }),
  };
}

it("a definition that libvirt keeps is noted, and degrades the cluster only if it holds something", () => {
  expect(seen({})).toEqual({
    notes: [expect.stringMatching(/node 4.*: virsh undefine web --/)],
    problems: [],
  });
  for (const leftover of [{ autostart: true }, { hasSavedState: true }, { differences: ["1 NIC"] }])
    expect(seen(leftover).problems).toMatchObject([
      { code: "leftover_definition", facts: { vm: "web", node: 4 } },
    ]);
  expect(seen({ autostart: true }, [4])).toEqual({ notes: [], problems: [] });
});

it("a definition is not given as the reason for a VM's pause", () => {
  const owner = report(2, [record("web")], ["web"]);
  const reports = [
    { ...owner, copies: owner.copies.map((each) => ({ ...each, state: "paused" as const, held: true })) },
    { ...report(4, []), leftovers: [{ vm: "web" }] },
  ];
  const own = known({ reports });
  expect(vmLines(own, own).find(({ vm }) => vm === "web")?.troubles[0]).toContain("virsh resume web");
});

it("the start guard is listed among the guarantees once there is a VM to guard", () => {
  const listed = (own: ReturnType<typeof known>) =>
    vmGuarantees({ value: { own, master: own }, problem: "", ageMs: 0 }).find(
      ({ name }) => name === "start guard",
    );
  expect(listed(known())).toBeUndefined();
  expect(listed(known({ startGuardGap: null }))?.inForce).toBe(true);
  const gap = listed(known({ startGuardGap: { why: "it is new", remedy: "Restart it." } }));
  expect(gap).toMatchObject({
    inForce: false,
    detail: expect.stringContaining("it is new. Restart it.") as unknown,
  });
});

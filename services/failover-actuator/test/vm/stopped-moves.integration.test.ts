import { MOVE_HOLD_ID, type VmRecord } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { expect, it, vi } from "vitest";
import { cancelMigration } from "../../src/vm/commands/cancel-migration.ts";
import { commitWithDefinition, subjectOf } from "../../src/vm/replication/subject.ts";

const VM = "a";
const PLACEMENT = { term: 1, number: 1 };
const RECORD = { vm: VM, definition: "a", wanted: "stopped", placement: PLACEMENT, released: { to: null } };

it.each([
  ["during the copy", { released: null, started: { hold: MOVE_HOLD_ID } }],
  ["after the hand-over", { released: { to: PLACEMENT, disks: { from: 4, to: 8 } } }],
])("a replication neither begins nor is committed %s", async (_when, change) => {
  let record = { ...RECORD, storages: [] } as unknown as VmRecord;
  const deps = {
    records: { prepare: () => {}, basis: () => {}, desired: {}, replications: new Map() },
    inventory: { ofVm: () => ({ node: 4, record }) },
    vmLoop: { cluster: { nodes: [], reports: {} } },
    definitions: { get: () => ({ digest: "a" }) },
    replicated: { active: [] },
    otherNodes: () => [],
  } as never;
  const subject = await subjectOf(deps, VM);
  record = { ...record, ...change } as VmRecord;
  await expect(subjectOf(deps, VM)).rejects.toThrow(mentioning("being moved"));
  const decide = () => ({ replication: { id: "r", epoch: 1 }, xml: "" }) as never;
  await expect(commitWithDefinition(deps, subject, undefined, decide)).rejects.toThrow(
    mentioning("being moved"),
  );
});

it("a request that still waits for its hold can be cancelled", () => {
  const master = { term: 1, stateOf: () => ({ name: "unplaced", owner: null }), requestedTargetOf: () => 8 };
  const vmLoop = { master, cluster: { reports: {} }, toMaster: vi.fn<() => void>() };
  const deps = { vmLoop, inventory: { find: () => ({ node: 4 }) } };
  expect(cancelMigration(deps as never, { vm: VM })).toEqual({ from: 4, to: 8 });
  expect(vmLoop.toMaster).toHaveBeenCalledWith({ kind: "cancel-move", vm: VM });
});

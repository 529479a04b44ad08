import type { InstanceState, FirmwareVersion, VmRecord } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { isNewer, isSaved, knownIndex, nextVersion, roleOfFiles } from "../../src/vm/firmware/rules.ts";

const at = (number: number) => ({ term: 1, number });
const version = (number: number, sequence = 0) => ({ placement: at(number), sequence, node: 2 });
const RUNNING: VmRecord = {
  ...{ vm: "vm1", placement: at(5), revision: 0, definition: "", memoryMib: 1, vcpus: 1, prio: 0 },
  ...{ wanted: "running", storage: "shared", storages: [], gated: true, released: null },
};
const STOPPED: VmRecord = { ...RUNNING, wanted: "stopped", released: { to: null } };

describe("a version", () => {
  it("of a later placement beats any number of writes under an earlier one", () => {
    expect(isNewer(version(6), version(5, 99))).toBe(true);
    expect(nextVersion(version(6), at(5), 2)).toBeNull();
    expect(nextVersion(version(5, 3), at(5), 2)).toEqual(version(5, 4));
    expect(nextVersion(version(5, 3), at(6), 2)).toEqual(version(6));
  });
});

describe("a host's files", () => {
  const instance = (state: InstanceState, number = 5) => ({ state, placement: at(number), sinceUs: 0 });
  const facts = { record: STOPPED, instance: null, claimed: null, stored: version(4), unsavedUntil: at(0) };

  it.each([
    ["of a running VM", { record: RUNNING, instance: instance("running") }, "running"],
    ["during a start", { record: RUNNING, instance: instance("starting"), claimed: at(5) }, null],
    [
      "of a migration's target before it resumes",
      { record: RUNNING, instance: instance("incoming-complete") },
      null,
    ],
    ["while the VM migrates back", { instance: instance("incoming", 7), claimed: at(5) }, null],
    ["after a stop", { claimed: at(5) }, "stopped"],
    ["after a start that failed before they were installed", { claimed: at(3) }, null],
    ["of a VM that an older version has run", { unsavedUntil: at(5) }, "stopped"],
    ["of such a VM that has run elsewhere since", { unsavedUntil: at(5), stored: version(6) }, null],
    ["of a forgotten VM", { record: { ...STOPPED, wanted: "undefined" as const }, claimed: at(5) }, null],
  ])("%s", (_what, change, role) => {
    expect(roleOfFiles({ ...facts, ...change })).toBe(role);
  });
});

describe("a VM's state counts as saved", () => {
  const saved = (record: VmRecord, versions: (FirmwareVersion | null)[], failing: string[] = []) => {
    const indexes = versions.map((each, node) => {
      const entries = each === null ? [] : [{ uuid: "u", vm: "vm1", version: each }];
      return [node, knownIndex({ revision: "", entries, failing })] as const;
    });
    return isSaved({ uuid: "u", node: 0, record }, new Map(indexes), [0, 1, 2]);
  };

  it("when a majority has the newest version of the present run", () => {
    expect(saved(RUNNING, [version(5, 1), version(5, 1), null])).toBe(true);
    expect(saved(RUNNING, [version(5, 2), version(5, 1), version(5, 1)])).toBe(false);
    expect(saved(RUNNING, [version(4), version(4), version(4)])).toBe(false);
    expect(saved(RUNNING, [version(5), version(5), version(5)], ["u"])).toBe(false);
  });

  it("without any version only if it is stopped, and its host would have saved one", () => {
    expect([saved(STOPPED, [null]), saved(STOPPED, []), saved(RUNNING, [null])]).toEqual([
      true,
      false,
      false,
    ]);
  });
});

import type { LunBehaviour, SanSurvey } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { expect, it } from "vitest";
import { planTest, type SurveyedHost, type TestRequest } from "../../src/commands/storage/test-plan.ts";

const [DATA, SPARE] = [`naa.${"1".repeat(32)}`, `naa.${"2".repeat(32)}`];
const ON_LUN: TestRequest = {
  ...{ own: 1, luns: [DATA], listed: [], victim: null },
  scratch: { path: "/dev/mapper/spare", luns: [SPARE], volume: "", partition: "" },
};
const ON_VOLUME: TestRequest = {
  ...ON_LUN,
  scratch: { path: "/dev/vms/spare", luns: [DATA], volume: "LVM-1", partition: "" },
};
const LEGACY: SanSurvey["users"][number] = {
  kind: "unmanaged-vm",
  name: "legacy",
  isActive: true,
  luns: [DATA],
  usesScratch: false,
};
const BEHAVIOUR: LunBehaviour = {
  ...{ activePaths: ["/dev/sdb"], standbyPaths: [], unavailablePaths: [] },
  ...{ noPathRetry: 12, hasReservationKey: false, answersAborted: true, timeoutS: 30 },
};

function lun(wwid: string, change: Partial<SanSurvey["luns"][number]> = {}) {
  return { wwid, ports: ["LIO at 10.0.9.1"], downPaths: [], foreign: null, behaviour: BEHAVIOUR, ...change };
}

function host(node: number, change: Partial<SurveyedHost> = {}): SurveyedHost {
  return { node, isDrained: false, luns: [lun(DATA), lun(SPARE)], users: [], scratchContent: [], ...change };
}

it("a scratch LUN needs no drained host, and the other users of the storage are named", () => {
  const hosts = [host(1), host(2, { luns: [lun(DATA)], users: [LEGACY] }), host(3)];
  expect(planTest(ON_LUN, hosts)).toMatchObject({
    victim: 3,
    registrants: [1, 3],
    others: [{ name: "legacy", node: 2 }],
  });
});

it("a managed VM whose disk counts as local is named once, although every host lists it", () => {
  const users = [{ ...LEGACY, kind: "vm", name: "web" } as const, { ...LEGACY, kind: "local-vm" } as const];
  expect(planTest(ON_LUN, [host(1, { users }), host(2, { users })])).toMatchObject({
    others: [],
    localVms: ["legacy"],
  });
});

it("a scratch volume preempts a drained host, and all others register", () => {
  const hosts = [host(1), host(2), host(3, { isDrained: true, users: [{ ...LEGACY, isActive: false }] })];
  expect(planTest(ON_VOLUME, hosts)).toMatchObject({ victim: 3, registrants: [1, 2, 3] });
});

it.each<[string, TestRequest, Partial<SurveyedHost>, string]>([
  ["a scratch volume without a drained host", ON_VOLUME, {}, "drained"],
  ["a drained host that still uses the LUN", ON_VOLUME, { isDrained: true, users: [LEGACY] }, "legacy"],
  [
    "a scratch device of a stopped VM",
    ON_LUN,
    { users: [{ ...LEGACY, isActive: false, usesScratch: true }] },
    "legacy",
  ],
  ["a scratch device with data", ON_LUN, { scratchContent: ["ext4"] }, "ext4"],
  ["a scratch LUN that is listed", { ...ON_LUN, listed: [SPARE] }, {}, SPARE],
  ["a scratch LUN that one host sees", ON_LUN, { luns: [lun(DATA)] }, "/dev/mapper/spare"],
  ["its own host as the victim", { ...ON_LUN, victim: 1 }, {}, "Node 1"],
  ["a foreign key", ON_LUN, { luns: [lun(DATA, { foreign: "0xabc" }), lun(SPARE)] }, "0xabc"],
  ["a path that is down", ON_LUN, { luns: [lun(DATA), lun(SPARE, { downPaths: ["/dev/sdc"] })] }, "/dev/sdc"],
])("it refuses %s", (_what, request, second, named) => {
  expect(() => planTest(request, [host(1), host(2, second)])).toThrow(
    expect.objectContaining({ code: "UNSAFE", message: mentioning(named) }),
  );
});

it("it refuses a scratch LUN of another array", () => {
  const first = host(1, { luns: [lun(DATA), lun(SPARE, { ports: ["LIO at 10.0.9.7"] })] });
  expect(() => planTest(ON_LUN, [first, host(2)])).toThrow(
    expect.objectContaining({ message: mentioning("10.0.9.7") }),
  );
});

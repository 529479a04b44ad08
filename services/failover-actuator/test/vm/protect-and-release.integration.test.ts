/** The host on which `vm unprotect` or `vm release` was given sends its steps to the VM's host. */
import { QuorateError, type ReplicatedVm } from "@quorate/contracts";
import { known, record, report } from "@quorate/queries/test/vm-fixture";
import { mentioning } from "@quorate/testing";
import { beforeEach, expect, it, onTestFinished, vi } from "vitest";
import type { CommandContext } from "../../src/vm/commands/context.ts";
import { protect } from "../../src/vm/commands/protect.ts";
import { release } from "../../src/vm/commands/release.ts";

const UNPROTECT = { kind: "protect" as const, names: ["a"], isWanted: false };
const RELEASE = { kind: "release", vm: "a", undo: false } as const;

let steps: string[];
let failures: Record<string, QuorateError>;
let away: number[];
let isProtected: boolean;
let replicated: ReplicatedVm[];
let isReleased: boolean;
/** The VM's host accepts a change of protection, and never completes it. */
let isStuck: boolean;

beforeEach(() => {
  [steps, failures, away, isProtected, replicated] = [[], {}, [], true, []];
  [isReleased, isStuck] = [false, false];
});

/** The command is given on node 4. Node 2 is master, and runs the VM a. */
function context(isDryRun = false): CommandContext {
  const request = async (
    _service: string,
    verb: string,
    node: number,
    body: { protected?: boolean; action?: string; isDryRun?: boolean },
  ) => {
    if (verb === "status")
      return { quorum: { leader: 2, fences: node === 2 ? away.map((each) => ({ node: each })) : [] } };
    if (verb === "machines") return vms();
    if (verb === "machine-unreplicate") {
      steps.push(body.isDryRun === true ? "plan the end of the replication" : "end the replication");
      return { node: 2, paths: ["/kept.raw"], dropped: { node: 8, paths: ["/copy.raw"], isDeleted: true } };
    }
    const step = body.action ?? (body.protected === true ? "protect" : "unprotect");
    steps.push(`${step} ${node}`);
    const failure = failures[step];
    if (failure !== undefined) throw failure;
    if (!isStuck) isProtected = body.protected ?? isProtected;
    if (step === "undo") isReleased = false;
    return { refused: [], isRunning: true, dependsOn: [], volumes: [] };
  };
  return { bus: { nodeId: 4, request }, by: null, isDryRun } as unknown as CommandContext;
}

function vms() {
  const stored = record("a", {
    ...(!isProtected && { unprotected: { revision: 1, stage: "open" } }),
    ...(isReleased && { wanted: "undefined", handedBack: { process: "7" } }),
  });
  const own = report(2, [stored], ["a"]);
  const reported = { ...own, copies: own.copies.map((each) => ({ ...each, unprotected: !isProtected })) };
  return known({ report: reported, reports: [reported], table: [], blocked: [], replicated });
}

it("only asks the VM's host in a dry run, which has the sentences of the release", async () => {
  const { effects, outcome } = await release(context(true), RELEASE);
  await protect(context(true), UNPROTECT);
  expect(steps).toEqual(["check 2"]);
  expect(await release(context(), RELEASE)).toMatchObject({
    effects,
    outcome,
    released: { isChanged: true },
  });
  expect(steps).toEqual(["check 2", "unprotect 2", "release 2"]);
});

it("names the copy that the release of a replicated VM deletes, and leaves that to the VM's host", async () => {
  replicated = [{ vm: "a", storage: "replicated:1", port: 17_400, disks: [], copies: [] }];
  const { effects } = await release(context(true), RELEASE);
  expect(effects).toContainEqual(mentioning("node 8 will be DELETED", "/copy.raw"));
  await release(context(), RELEASE);
  expect(steps).toEqual(["check 2", "plan the end of the replication", "unprotect 2", "release 2"]);
});

it.each([
  ["MACHINE_BUSY", true],
  ["REQUEST_TIMEOUT", false],
] as const)(
  "protects the VM again only if its host has certainly not released it: %s",
  async (code, isAgain) => {
    failures = { release: new QuorateError(code, "It failed.", "") };
    await expect(release(context(), RELEASE)).rejects.toMatchObject({ code });
    expect(isProtected).toBe(isAgain);
  },
);

it("does not release a VM that its host has not unprotected in time", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  isStuck = true;
  const released = Promise.all([release(context(), RELEASE), vi.runAllTimersAsync()]);
  await expect(released).rejects.toThrow("a stays protected");
  expect(steps).toEqual(["unprotect 2"]);
});

it("undoes a release and protects the VM again, but not in a dry run", async () => {
  [isReleased, isProtected] = [true, false];
  await release(context(true), { ...RELEASE, undo: true });
  expect(steps).toEqual([]);
  await release(context(), { ...RELEASE, undo: true });
  expect(steps).toEqual(["undo 2", "protect 2"]);
});

it("learns from the master that the VM's host is away, and releases nothing then", async () => {
  away = [2];
  await expect(release(context(), RELEASE)).rejects.toThrow(/Node 2 is away/);
  expect(steps).toEqual([]);
});

it("does not say that a VM stays protected if its host may have got the request", async () => {
  failures = { unprotect: new QuorateError("REQUEST_TIMEOUT", "No answer.", "") };
  await expect(protect(context(), UNPROTECT)).rejects.toThrow(mentioning("not known", "node 2"));
});

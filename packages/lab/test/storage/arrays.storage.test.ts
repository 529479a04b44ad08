/** The SAN driver against a LIO that behaves as other arrays do. packages/host/test/san has the scenarios. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type SingleHost, startSingleHost } from "../../src/emulated/single-host.ts";
import { ROOT } from "../stand-in-plan.ts";
import { IN_GUEST, runSanScenario, setUpScenarios } from "./driver-scenarios.ts";

const ONE_PATH = [expect.stringMatching(/^\/dev\/sd/)];

let single: SingleHost;

beforeAll(async () => {
  single = await startSingleHost(ROOT);
  await setUpScenarios(single.host, "san");
  await single.host.run(`bash ${IN_GUEST}/test/san/two-controllers.sh`);
});

afterAll(() => single.stop());

it("registers and fences a path on standby without writing through it, and leaves an unavailable one out", async () => {
  const test = (standbyWithKey: number) => ({
    registration: { sharesKey: false },
    before: { written: 1, refused: 0, standbyWithKey },
    after: { written: 0, refused: 1, standbyWithKey: 0 },
  });
  const survey = (paths: object) => ({
    downPaths: [],
    behaviour: { activePaths: ONE_PATH, standbyPaths: [], unavailablePaths: [], ...paths },
  });
  expect(await runSanScenario(single.host, "standbyPort")).toMatchObject({
    standby: { survey: survey({ standbyPaths: ONE_PATH }), test: test(1) },
    unavailable: { survey: survey({ unavailablePaths: ONE_PATH }), test: test(0) },
  });
});

it("does not count a LUN as reachable through standby ports that a host may not activate", async () => {
  expect(await runSanScenario(single.host, "onlyStandby")).toEqual({
    withActive: "answers",
    withoutActive: "silent",
    ifHostsMayActivate: "answers",
  });
});

it("registers paths that share a registration, without pausing a VM for a new view, and fences them", async () => {
  expect(await runSanScenario(single.host, "sharedRegistration")).toEqual({
    test: {
      registration: { sharesKey: true },
      before: { written: 3, refused: 0, standbyWithKey: 0 },
      after: { written: 0, refused: 3, standbyWithKey: 0 },
    },
    nextView: { blocked: [], codes: [] },
    before: ["written", "written", "written"],
    blocked: ["vm1"],
    fenced: ["refused", "refused", "refused"],
  });
});

it("reads the bit TAS, without which another host's write waits for its timeout after a fence", async () => {
  expect(await runSanScenario(single.host, "droppedCommands")).toEqual({
    withoutTas: { answersAborted: false, hasTimedOut: true, exitCode: 0 },
    withTas: { answersAborted: true, hasTimedOut: false, exitCode: 0 },
  });
});

it("reads the no_path_retry in force, which the manual's configuration sets and the section defaults does not", async () => {
  const page = readFileSync(join(ROOT, "docs/manual/san.md"), "utf8");
  const command = /^printf .* > \/etc\/multipath\.conf$/m.exec(page)?.[0];
  expect(await runSanScenario(single.host, "noPathRetry", command)).toEqual({
    withoutMap: "no-multipath",
    manual: { noPathRetry: 12, hasReservationKey: false },
    inDefaults: { noPathRetry: "queue", hasReservationKey: true },
  });
});

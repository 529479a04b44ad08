/** The SAN driver against LIO, in one guest with three initiators. packages/host/test/san has the scenarios. */
import { afterAll, beforeAll, expect, it } from "vitest";
import { type SingleHost, startSingleHost } from "../../src/emulated/single-host.ts";
import { ROOT } from "../stand-in-plan.ts";
import { runSanScenario, setUpScenarios } from "./driver-scenarios.ts";

const written = (count: number) => Array.from({ length: count }, () => "written");
const refused = (count: number) => Array.from({ length: count }, () => "refused");

let single: SingleHost;

beforeAll(async () => {
  single = await startSingleHost(ROOT);
  await setUpScenarios(single.host, "san");
});

afterAll(() => single.stop());

const scenario = (name: string) => runSanScenario(single.host, name);

it("recognises a LUN and its map by WWID, but neither a local disk nor another LUN of the same name", async () => {
  const seen = await scenario("recognition");
  expect(seen).toMatchObject({
    ...{ path: [seen["wwid"]], map: [seen["wwid"]], local: [], localWwid: expect.stringMatching(/^naa\./) },
    ...{ here: "done", onOtherLun: "STORAGE_UNREACHABLE" },
    ...{ probes: ["answers", "refused"], portals: [true, false] },
  });
});

it("activates a thick volume on its owner until the release, and names the obstacles of other volumes", async () => {
  expect(await scenario("volumes")).toEqual({
    ...{ isOnLun: true, active: [false, true], written: "written", below: "b1", withSnapshot: "UNSAFE" },
    obstacles: {
      snapshot: expect.stringContaining("snapshot"),
      origin: expect.stringContaining("snapshot"),
      thin: expect.stringContaining("thin"),
      spanning: expect.stringContaining("/dev/loop"),
    },
  });
});

it("refuses a fenced host on both paths until it registers with no VM running", async () => {
  const round = {
    ...{ before: written(3), fenced: refused(4), others: written(3) },
    ...{ blocked: ["vm1"], whileRunning: refused(2), start: "STORAGE_UNREACHABLE", rejoined: written(3) },
  };
  expect(await scenario("rejoin")).toEqual([round, round]);
});

it("lets two hosts fence a third at the same time", async () => {
  expect(await scenario("twoFencers")).toEqual({
    codes: ["done", "done"],
    fenced: refused(1),
    others: written(4),
  });
});

it("misses a readmitted host with a late preempt", async () => {
  expect(await scenario("latePreempt")).toEqual({ blocked: [], hasHit: false, writes: written(2) });
});

it("registers a new path only while the VMs are paused, and fences it too", async () => {
  expect(await scenario("newPath")).toMatchObject({
    blocked: ["vm1"],
    afterPause: written(2),
    fenced: refused(2),
  });
});

it("rejoins after new logins, even if a late preempt then takes the keys of the old ones", async () => {
  const round = { codes: [], rejoined: written(2), afterLatePreempt: written(2) };
  expect(await scenario("reboot")).toEqual({
    results: [round, round],
    fenced: refused(2),
    others: written(3),
  });
});

it("neither reserves nor fences a LUN with another program's key", async () => {
  expect(await scenario("foreignKey")).toEqual({
    codes: ["UNSAFE"],
    fence: "UNSAFE",
    reservation: "none",
    writes: written(3),
  });
});

it("restores a reservation that has vanished", async () => {
  expect(await scenario("lostReservation")).toEqual({ fenced: refused(1), own: written(2) });
});

it("does not release a VM while multipath queues its writes", async () => {
  expect(await scenario("queuedWrite")).toEqual({
    queueing: [[], [1], []],
    whileQueued: "STORAGE_UNREACHABLE",
    afterwards: "done",
  });
});

/** The core and the driver for replicated disks, on disks that lose unflushed writes. */
import { SEED, seriesLength } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import * as scenarios from "./power-cuts/scenarios.ts";
import { cutLargeDisk, cutSmallDisk } from "./power-cuts/series.ts";

const SERIES_TIMEOUT_MS = 4 * 3_600_000;
const FAULTS = {
  "a power cut during a resync": scenarios.cutDuringResync,
  "a power cut after a resync": scenarios.cutAfterResync,
  "a power cut after scattered writes": scenarios.cutAfterScatteredWrites,
  "a power cut after writes to the end of the disk": scenarios.cutAfterWritesToTheEnd,
  "a power cut between a confirmation and its flush": scenarios.cutBeforeFlush,
  "a failed flush": scenarios.failFlushes,
  "a disk that returns without its cache": scenarios.loseCacheOfPrimary,
  "a disk that fails before its stamp": scenarios.loseCacheWithoutStamp,
  "a connect by hand": scenarios.connectByHand,
  "an interrupted resume": scenarios.interruptResume,
};

// Debian builds User-Mode Linux only for x86.
describe.runIf(process.arch === "x64")("a replicated disk", () => {
  describe.each(Object.entries(FAULTS))("after %s", (_, scenario) => {
    it("has every write in both current copies", async () => {
      await expect(scenario("checkout")).resolves.toBeUndefined();
    });

    it("had not with 5d979295", async () => {
      await expect(scenario("5d979295")).rejects.toThrow(/^node-\d lacks \d+ acknowledged writes/);
    });
  });

  it("is resynced fully after a power cut if its writes cannot be synchronous", async () => {
    await expect(scenarios.cutBeforeFlush("checkout", { hasAttribute: false })).resolves.toBeUndefined();
  });

  it("goes on alone when the second host dies during a grow", async () => {
    await expect(scenarios.cutDuringGrow()).resolves.toBeUndefined();
  });

  it("fails over after it has outgrown its metadata", async () => {
    await expect(scenarios.growMetadata()).resolves.toBeUndefined();
  });

  it("goes on alone while its run directory is full", async () => {
    await expect(scenarios.goOnAloneWithFullRun()).resolves.toBeUndefined();
  });

  it("resyncs discarded blocks by discarding them", async () => {
    expect(await scenarios.discardWhileAlone()).toBeLessThan(10);
  });

  it("works between 5d979295 and this version, and through an upgrade and its reversal", async () => {
    await expect(scenarios.mixVersions()).resolves.toBeUndefined();
  });

  it.for([
    { name: "small", series: cutSmallDisk, cuts: seriesLength({ short: 16, long: 170 }) },
    { name: "large", series: cutLargeDisk, cuts: seriesLength({ short: 4, long: 30 }) },
  ])(
    "that is $name loses no write in $cuts power cuts",
    { timeout: SERIES_TIMEOUT_MS },
    async ({ series, cuts }) => {
      const checked: string[] = [];
      await series(SEED, cuts, (more) => checked.push(...more));
      expect(checked).toHaveLength(cuts);
    },
  );
});

/** The core and the driver for replicated disks, on disks that lose unflushed writes. */
import { SEED, seriesLength } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import * as scenarios from "./power-cuts/scenarios.ts";
import * as skippedFlushes from "./power-cuts/skipped-flushes.ts";
import { cutLargeDisk, cutSmallDisk } from "./power-cuts/series.ts";
import { stallPeer } from "./power-cuts/stalled-peer.ts";

const SERIES_TIMEOUT_MS = 4 * 3_600_000;
const FAULTS = {
  "a power cut during a resync": scenarios.cutDuringResync,
  "a power cut after a resync": scenarios.cutAfterResync,
  "a power cut after scattered writes": scenarios.cutAfterScatteredWrites,
  "a power cut after writes to the end of the disk": scenarios.cutAfterWritesToTheEnd,
  "a failed flush": scenarios.failFlushes,
  "a disk that returns without its cache": scenarios.loseCacheOfPrimary,
  "a disk that fails before its stamp": scenarios.loseCacheWithoutStamp,
  "a connect by hand": scenarios.connectByHand,
  "an interrupted resume": scenarios.interruptResume,
};

// Debian builds User-Mode Linux only for x86.
describe.runIf(process.arch === "x64")("a replicated disk", () => {
  it.for(Object.entries(FAULTS))("has every write in both current copies after %s", async ([, scenario]) => {
    await expect(scenario()).resolves.toBeUndefined();
  });

  describe("after a power cut between a confirmation and its flush", () => {
    it.for([
      { sectorBytes: 512, needsFullResync: false },
      { sectorBytes: 4096, needsFullResync: true },
    ] as const)("has every write on sectors of $sectorBytes bytes", async (row) => {
      expect(await scenarios.cutBeforeFlush(row)).toBe(row.needsFullResync);
    });

    it("has every write if that host has crashed as the primary before", async () => {
      const options = { sectorBytes: 4096, hasCrashed: true } as const;
      await expect(scenarios.cutBeforeFlush(options)).resolves.toBe(true);
    });
  });

  describe.for(["ext4", "xfs"] as const)("that skips flushes on %s", (fileSystem) => {
    it("keeps zeroes and discards through power cuts, and frees discarded space", async () => {
      const { freedMib, lostOn } = await skippedFlushes.cutAfterZeroes(fileSystem);
      expect(lostOn).toEqual([]);
      expect(freedMib).toEqual([4, 4]);
    });
  });

  it("flushes once for each write, except between the replacement of its package and the restart", async () => {
    expect(await skippedFlushes.upgradeAndGoBack()).toEqual({
      flushesOnce: {
        released: true,
        rebooted: true,
        grown: true,
        packageReplaced: false,
        restarted: true,
        wentBack: true,
      },
      hasResyncedFully: false,
    });
  });

  it("serves every write after the flush before the primary's stamp has failed", async () => {
    await expect(scenarios.failFlushBeforeStamp()).resolves.toBeUndefined();
  });

  it("needs no full resync after an orderly shutdown", async () => {
    expect(await scenarios.shutDownSecond()).toBe(false);
  });

  it.for(["first", "second"] as const)("needs only the %s host after both were shut down", async (host) => {
    await expect(scenarios.shutDownBoth(host)).resolves.toBeUndefined();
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

  describe("whose send buffer is full", () => {
    it("drops a silent peer at the ping timeout", async () => {
      expect(await stallPeer("network")).toBe("ping");
    });

    it("drops a peer that answers but does not write at the write timeout", async () => {
      expect(await stallPeer("disk")).toBe("write");
    });
  });

  it("resyncs discarded blocks by discarding them", async () => {
    expect(await scenarios.discardWhileAlone()).toBeLessThan(10);
  });

  it("works between 1.1.0 and this version, and through an upgrade and its reversal", async () => {
    await expect(scenarios.mixVersions()).resolves.toBeUndefined();
  });

  it.for([
    ["small", "ext4", 512, seriesLength({ short: 8, long: 70 })],
    ["small", "xfs", 512, seriesLength({ short: 4, long: 50 })],
    ["small", "ext4", 4096, seriesLength({ short: 8, long: 50 })],
    ["large", "ext4", 512, seriesLength({ short: 4, long: 30 })],
  ] as const)(
    "that is %s, on %s with sectors of %i bytes, loses no write in %i power cuts",
    { timeout: SERIES_TIMEOUT_MS },
    async ([size, fileSystem, sectorBytes, cuts]) => {
      const series = size === "small" ? cutSmallDisk : cutLargeDisk;
      const checked: string[] = [];
      await series(SEED, cuts, (more) => checked.push(...more), { sectorBytes, fileSystem });
      expect(checked).toHaveLength(cuts);
    },
  );
});

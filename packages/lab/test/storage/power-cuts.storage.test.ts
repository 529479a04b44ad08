/** The core and the driver for replicated disks, on disks that lose unflushed writes. */
import { SEED, seriesLength } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import * as scenarios from "./power-cuts/scenarios.ts";
import * as skippedFlushes from "./power-cuts/skipped-flushes.ts";
import { cutLargeDisk, cutSmallDisk } from "./power-cuts/series.ts";
import { stallPeer } from "./power-cuts/stalled-peer.ts";

const SERIES_TIMEOUT_MS = 4 * 3_600_000;
const LOST_WRITES = /^node-\d lacks \d+ acknowledged writes/;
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
  describe.each(Object.entries(FAULTS))("after %s", (_, scenario) => {
    it("has every write in both current copies", async () => {
      await expect(scenario("checkout")).resolves.toBeUndefined();
    });

    it("had not with 5d979295", async () => {
      await expect(scenario("5d979295")).rejects.toThrow(LOST_WRITES);
    });
  });

  describe("after a power cut between a confirmation and its flush", () => {
    it.for([
      { sectorBytes: 512, attachedBy: "checkout", needsFullResync: false },
      { sectorBytes: 512, attachedBy: "5d979295", needsFullResync: false },
      { sectorBytes: 4096, attachedBy: "checkout", needsFullResync: true },
      { sectorBytes: 4096, attachedBy: "5d979295", needsFullResync: true },
    ] as const)("has every write on sectors of $sectorBytes bytes, attached by $attachedBy", async (row) => {
      expect(await scenarios.cutBeforeFlush("checkout", row)).toBe(row.needsFullResync);
    });

    it("has every write if that host has crashed as the primary before", async () => {
      const options = { sectorBytes: 4096, hasCrashed: true } as const;
      await expect(scenarios.cutBeforeFlush("checkout", options)).resolves.toBe(true);
    });

    it("had not with 5d979295", async () => {
      await expect(scenarios.cutBeforeFlush("5d979295")).rejects.toThrow(LOST_WRITES);
    });
  });

  describe.for(["ext4", "xfs"] as const)("that skips flushes on %s", (fileSystem) => {
    it("keeps zeroes and discards through power cuts, and frees discarded space", async () => {
      const { freedMib, lostOn } = await skippedFlushes.cutAfterZeroes(fileSystem);
      expect(lostOn).toEqual([]);
      expect(freedMib).toEqual([4, 4]);
    });
  });

  it("flushes once for each write after an upgrade and a reboot, and as before after going back", async () => {
    expect(await skippedFlushes.upgradeAndGoBack()).toEqual({
      flushesOnce: {
        released: false,
        rebooted: true,
        grown: true,
        packageReplaced: false,
        restarted: true,
        wentBack: false,
      },
      hasResyncedFully: false,
      leftovers: "",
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
      expect(await stallPeer("checkout", "network")).toBe("ping");
    });

    it("waited for the write timeout with 7fccb395", async () => {
      expect(await stallPeer("7fccb395", "network")).toBe("write");
    });

    it("drops a peer that answers but does not write at the write timeout", async () => {
      expect(await stallPeer("checkout", "disk")).toBe("write");
    });
  });

  it("resyncs discarded blocks by discarding them", async () => {
    expect(await scenarios.discardWhileAlone()).toBeLessThan(10);
  });

  it("works between 5d979295 and this version, and through an upgrade and its reversal", async () => {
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

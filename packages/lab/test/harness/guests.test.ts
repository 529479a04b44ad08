import { describe, expect, it } from "vitest";
import { cpioArchive } from "../../src/guest/cpio.ts";
import { evaluateDisk, parseGuestDisk } from "../../src/guest/disk.ts";
import { GuestTally } from "../../src/watch/guest-tally.ts";
import { domainXml, guestsOf } from "../../src/index.ts";
import { guestOfProcess, isHypervisor } from "../../src/processes.ts";

const SECTOR = 512;

function sectorOf(number: number, run: string): Buffer {
  const sector = Buffer.alloc(SECTOR);
  sector.write("quorate-guest-1", 0);
  sector.write("vm1", 16);
  sector.write(run, 32);
  sector.writeBigUInt64BE(BigInt(number), 48);
  let sum = 0;
  for (let offset = 0; offset < 64; offset += 4) sum = (sum + sector.readUInt32BE(offset)) >>> 0;
  sector.writeUInt32BE(sum, 64);
  return sector;
}

/** Builds a four-sector disk from these writes, applied in order. */
function diskWith(...writes: [number, string][]): ReturnType<typeof parseGuestDisk> {
  const bytes = Buffer.alloc(4 * SECTOR);
  for (const [number, run] of writes) sectorOf(number, run).copy(bytes, ((number - 1) % 4) * SECTOR);
  return parseGuestDisk(bytes);
}

describe("a guest's disk", () => {
  it("holds every acknowledged number, or a later number in the same sector", () => {
    const disk = diskWith([1, "a"], [2, "a"], [3, "a"], [4, "a"], [5, "a"]);
    const verdict = evaluateDisk(
      "vm1",
      disk,
      [1, 2, 5].map((number) => [number, "a"] as const),
    );
    expect(verdict).toEqual({
      ...{ guest: "vm1", newest: 5, acknowledged: 3, lost: [], torn: [] },
      ...{ runs: ["a"], interleaved: false },
    });
  });

  it("reports an acknowledged number that is missing or was written by another run", () => {
    const disk = diskWith([1, "a"], [2, "b"]);
    const lost = evaluateDisk("vm1", disk, [
      [1, "a"],
      [2, "a"],
      [3, "a"],
    ]).lost;
    expect(lost).toEqual([
      { number: 2, run: "a" },
      { number: 3, run: "a" },
    ]);
  });

  it("distinguishes a restart from two runs with interleaved writes", () => {
    const evaluate = (...writes: [number, string][]) => evaluateDisk("vm1", diskWith(...writes), []);
    expect(evaluate([1, "a"], [2, "b"], [3, "b"])).toMatchObject({ runs: ["a", "b"], interleaved: false });
    expect(evaluate([1, "a"], [2, "b"], [3, "a"])).toMatchObject({
      runs: ["a", "b", "a"],
      interleaved: true,
    });
  });

  it("reports a torn or misplaced sector", () => {
    const bytes = Buffer.concat([sectorOf(1, "a"), sectorOf(7, "a"), sectorOf(3, "a"), Buffer.alloc(SECTOR)]);
    bytes.writeUInt8(0xff, 2 * SECTOR + 40);
    expect(parseGuestDisk(bytes).torn).toEqual([1, 2]);
  });
});

describe("a guest's tally", () => {
  const answer = (run: string, number: number, sentMs: number, atMs = sentMs + 2) =>
    ({ guest: "vm1", run, number, sentMs, atMs }) as const;

  it("measures the longest silence, including one that has not ended", () => {
    const tally = new GuestTally("vm1", 1000);
    for (const [index, atMs] of [1010, 1030, 1330, 1350].entries()) {
      tally.take(answer("a", index + 1, atMs - 2, atMs));
    }
    expect(tally.report(1360).silence).toMatchObject({ longestMs: 300, fromMs: 1030, open: false });
    expect(tally.report(2000).silence).toMatchObject({ longestMs: 650, fromMs: 1350, open: true });
  });

  it("treats consecutive runs as a restart", () => {
    const tally = new GuestTally("vm1", 0);
    tally.take(answer("a", 1, 10));
    tally.take(answer("b", 2, 5000));
    // This request was sent before the new run's first answer, so its answer is merely late.
    tally.take(answer("a", 3, 4990, 5010));
    expect(tally.report(6000)).toMatchObject({ overlaps: [], repeated: [] });
    expect(tally.report(6000).runs.map(({ run }) => run)).toEqual(["a", "b"]);
  });

  it("treats a run that continues after another's first answer as a second instance", () => {
    const tally = new GuestTally("vm1", 0);
    tally.take(answer("a", 8, 10));
    tally.take(answer("b", 8, 20));
    tally.take(answer("a", 9, 30));
    const { overlaps, repeated } = tally.report(100);
    expect(overlaps).toEqual([{ runs: ["a", "b"], fromMs: 22, toMs: 22 }]);
    expect(repeated).toEqual([8]);
  });
});

describe("a guest", () => {
  it("has a unique identity, and a definition with nothing specific to Quorate", () => {
    const guests = guestsOf(80);
    for (const key of ["name", "uuid", "mac", "address", "diskPort"] as const) {
      expect(new Set(guests.map((guest) => guest[key])).size).toBe(80);
    }
    const [first] = guests;
    if (first === undefined) throw new Error("no guests");
    expect(domainXml(first)).toContain("<name>vm1</name>");
    expect(domainXml(first)).not.toMatch(/seclabel|<target dev='(qv|vnet)/);
  });

  it("boots from a cpio archive of named files, padded to four bytes", () => {
    const archive = cpioArchive([
      { kind: "directory", path: "bin" },
      { kind: "file", path: "bin/a", content: Buffer.from("hello") },
    ]).toString("latin1");
    expect(archive.length % 4).toBe(0);
    expect(archive.match(/070701/g)).toHaveLength(3);
    expect(archive).toContain("bin/a\0");
    expect(archive).toContain(`hello${"\0".repeat(3)}070701`);
  });

  it("is recognized by its QEMU's command line", () => {
    const qemu = { command: "/usr/bin/qemu-system-x86_64 -name guest=vm7,debug-threads=on -S" };
    expect([guestOfProcess(qemu), isHypervisor(qemu)]).toEqual(["vm7", true]);
    expect(isHypervisor({ command: "/usr/sbin/libvirtd --listen" })).toBe(true);
    const pidOne = { command: "perl /x/keep.pl --keep node --keep /usr/sbin/libvirtd --listen" };
    expect([guestOfProcess(pidOne), isHypervisor(pidOne)]).toEqual([null, false]);
    expect(isHypervisor({ command: "virsh event --all --loop" })).toBe(false);
  });
});

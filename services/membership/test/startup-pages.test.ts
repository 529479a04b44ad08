import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { releaseStartupPages, cleanFileMappings } from "../src/witness/startup-pages.ts";

/** One smaps entry. It has dirty pages that are not anonymous, as a file that was just copied does. */
const part = (range: string, rights: string, file: string, ownKb: number) =>
  `${range} ${rights} 00000000 fe:01 123 ${file}\nRss: 64 kB\nPrivate_Dirty: 8 kB\nAnonymous: ${ownKb} kB\nSwap: ${file.includes("swapped") ? 4 : 0} kB\n`;

it("releases only read-only file mappings, and none that the loader has written to", () => {
  const smaps = [
    part("1000-3000", "r-xp", "                   /usr/bin/node", 0),
    part("3000-4000", "r--p", "                   /usr/bin/node", 8),
    part("4000-5000", "rw-p", "                   /usr/bin/node", 0),
    part("5000-6000", "r--p", "", 0),
    part("5000-5800", "r--p", "                   /lib/swapped.so", 0),
    part("6000-7000", "r--p", "                   /lib/libc.so.6", 0),
  ].join("");
  expect(cleanFileMappings(smaps)).toEqual([
    { from: 0x1000n, length: 0x2000n },
    { from: 0x6000n, length: 0x1000n },
  ]);
});

it("leaves the process running, with less of Node's executable in memory", async () => {
  const ofFiles = () => Number(/^RssFile:\s+(\d+)/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1]);
  const before = ofFiles();
  expect(await releaseStartupPages()).toBeGreaterThan(50_000_000);
  expect(ofFiles()).toBeLessThan(before);
});

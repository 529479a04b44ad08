import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir, totalmem } from "node:os";
import { dirname, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { readMemoryUse } from "../../src/hypervisor/host-memory.ts";

const CONTEXT = { nowUs: () => 0 };
const MIB = 1024 * 1024;

function useOf(files: Record<string, string>) {
  const root = mkdtempSync(join(tmpdir(), "host-memory-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  return readMemoryUse(CONTEXT, {
    proc: join(root, "proc"),
    sys: join(root, "sys"),
    pidFiles: join(root, "run"),
  });
}

it("counts neither caches nor hugepages as used, and finds the share of each QEMU", async () => {
  const status = (name: string) =>
    `Name:\t${name}\nRssAnon:\t  102400 kB\nRssFile:\t 9216 kB\nRssShmem:\t 51200 kB\n`;
  const use = await useOf({
    "proc/meminfo": "MemTotal: 8192000 kB\nMemFree: 1024 kB\nMemAvailable: 4096000 kB\nHugetlb: 1024000 kB\n",
    "proc/spl/kstat/zfs/arcstats": `c_min    4    ${100 * MIB}\nsize    4    ${600 * MIB}\nhdr_size    4    1\n`,
    "sys/kernel/mm/ksm/pages_sharing": "2560\n",
    ...{ "run/my vm.pid": "10", "proc/10/status": status("qemu-system-x86") },
    ...{ "run/driver.pid": "11", "proc/11/status": status("libvirtd") },
    ...{ "run/old.pid": "13", "proc/13/status": status("kvm") },
    "run/ended.pid": "12",
  });
  expect(use).toEqual({
    usedMib: 4000 - 1000 - 500 + 10,
    domains: new Map([
      ["my vm", 150],
      ["old", 150],
    ]),
  });
});

it("knows nothing in a container that lacks the host's /proc", async () => {
  expect(await useOf({ "run/a.pid": "10" })).toBeNull();
});

it("reads this kernel's figures", async () => {
  const use = await readMemoryUse(CONTEXT, { proc: "/proc", sys: "/sys", pidFiles: "/nonexistent" });
  expect(use?.usedMib).toBeGreaterThan(0);
  expect(use?.usedMib).toBeLessThan(totalmem() / MIB);
});

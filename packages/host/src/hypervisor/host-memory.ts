/** Reads from the kernel how the host's memory is used. It does not ask libvirt, which a hung VM can block. */
import { readdir, readFile } from "node:fs/promises";
import { basename, join } from "node:path";
import type { HostContext } from "../tools/host-context.ts";
import { isInContainer } from "../tools/host-mounts.ts";
import { runTool } from "../tools/run-tool.ts";
import { STATUS_DIRECTORY } from "./status-files.ts";

export interface MemoryUse {
  /** What is neither free, nor a cache that the kernel can reclaim, nor a pool of hugepages. It includes `domains`. */
  readonly usedMib: number;
  /** The part of each domain's QEMU process. */
  readonly domains: ReadonlyMap<string, number>;
}

interface Directories {
  readonly proc: string;
  readonly sys: string;
  readonly pidFiles: string;
}

const PAGE_KIB = 4;
const DAEMON_PID_FILE = "driver.pid";

const readOrEmpty = (path: string) => readFile(path, "utf8").catch(() => "");

/** Returns null if the kernel does not tell. Throws QuorateError. */
export async function readMemoryUse(
  context: HostContext,
  { proc, sys, pidFiles }: Directories = {
    proc: isInContainer() ? "/host/proc" : "/proc",
    sys: "/sys",
    pidFiles: STATUS_DIRECTORY,
  },
): Promise<MemoryUse | null> {
  const domains = await domainMemory(context, proc, pidFiles);
  const meminfo = await readOrEmpty(join(proc, "meminfo"));
  const kib = (name: string) => Number(new RegExp(`^${name}:\\s+(\\d+) kB$`, "m").exec(meminfo)?.[1]);
  // A page that KSM has merged counts in each process that has it.
  const mergedKib = PAGE_KIB * Number(await readOrEmpty(join(sys, "kernel/mm/ksm/pages_sharing")));
  const cacheKib = zfsCacheKib(await readOrEmpty(join(proc, "spl/kstat/zfs/arcstats")));
  const usedKib = kib("MemTotal") - kib("MemAvailable") - (kib("Hugetlb") || 0) - cacheKib + mergedKib;
  return Number.isNaN(usedKib) ? null : { usedMib: usedKib / 1024, domains };
}

/** The kernel does not count ZFS's cache as available, although it shrinks to `c_min` when memory is needed. */
function zfsCacheKib(arcstats: string): number {
  const bytes = (name: string) => Number(new RegExp(`^${name} +\\d+ +(\\d+)$`, "m").exec(arcstats)?.[1] ?? 0);
  return Math.max(0, bytes("size") - bytes("c_min")) / 1024;
}

async function domainMemory(context: HostContext, proc: string, pidFiles: string) {
  const names = new Map<string, string>();
  for (const file of await readdir(pidFiles).catch(() => [])) {
    const pid =
      file.endsWith(".pid") && file !== DAEMON_PID_FILE
        ? (await readOrEmpty(join(pidFiles, file))).trim()
        : "";
    if (/^\d+$/.test(pid)) names.set(join(proc, pid, "status"), basename(file, ".pid"));
  }
  const domains = new Map<string, number>();
  if (names.size === 0) return domains;
  // Another process reads the files, because a reader may be left to free the memory of a QEMU that ends meanwhile.
  const grep = ["grep", "-sEH", "^(RssAnon|RssShmem):", ...names.keys()];
  const { output } = await runTool(context, grep, { isLowPriority: true });
  for (const [, path = "", kib] of output.matchAll(/^(.+\/status):\w+:\s+(\d+)/gm)) {
    const name = names.get(path) ?? "";
    domains.set(name, (domains.get(name) ?? 0) + Number(kib) / 1024);
  }
  return domains;
}

// Every check. One without `isBackground` or `toleratesLoad` runs alone; schedule.ts has the order.
import { join } from "node:path";

/** `npm run test:quick` runs "quick", `npm test` adds "standard", and `npm run test:system` runs "system". */
export const SUITES = ["quick", "standard", "system"] as const;

/**
 * What a check needs besides Node and the workspace's dependencies. "programs" are the Debian packages that the product
 * and the lab call; the others, except "root", are options of `setup` in deploy/setup/setup.ts.
 */
export type Prerequisite =
  | "root"
  | "programs"
  | "alerts"
  | "scripts"
  | "machines"
  | "browser"
  | "firmware"
  | "hosts"
  | "trixie"
  | "database"
  | "variants"
  | "emulated"
  | "containers"
  | "ansible"
  | "ceph";

type CheckBase = {
  readonly name: string;
  /** A check "on request" runs only in `npm run test:release`, or when `--only` names it. */
  readonly suite: (typeof SUITES)[number] | "on request";
  readonly needs?: readonly Prerequisite[];
  /** The check only computes, so it can use the CPU time that the checks with `toleratesLoad` leave over. */
  readonly isBackground?: true;
  /** The check's leases and time limits allow for a background check, which runs at low priority. */
  readonly toleratesLoad?: true;
  readonly description: string;
  /** It only catches a hang, so it allows for a computer that is half as fast as usual. */
  readonly timeoutMs: number;
};

/** A check that runs one program on the whole checkout and passes if it exits with 0. */
export type ProgramCheck = CheckBase & {
  readonly kind: "program";
  readonly command: readonly [string, ...string[]];
  /** The command that usually fixes a failure. It is shown when the check fails. */
  readonly remedy?: string;
};

/** A vitest project; each of its tests counts as one check. */
export type TestCheck = CheckBase & {
  readonly kind: "tests";
  /** The project in vitest.config.ts, if its name is not the check's. */
  readonly project?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** A full run goes through each package's `test` script, which turbo caches. */
  readonly isCached?: true;
};

export type Check = ProgramCheck | TestCheck;

const minuteMs = 60_000;
const typesFile = ".toolchain/types.tsbuildinfo";

/** With this cache, Node strips the types of a source file once instead of once per process. */
const compileCache = { NODE_COMPILE_CACHE: join(import.meta.dirname, "../../.toolchain/test-compile-cache") };

export const checks: readonly Check[] = [
  {
    kind: "program",
    name: "format",
    suite: "quick",
    description: "biome: two blanks, double quotes, 110 columns",
    command: ["biome", "format", "--max-diagnostics=20", "."],
    remedy: "npx biome format --write .",
    timeoutMs: 2 * minuteMs,
  },
  {
    kind: "program",
    name: "lint",
    suite: "quick",
    description: "oxlint without types: imports, the purity of the cores",
    command: ["oxlint", "--format=stylish"],
    timeoutMs: 2 * minuteMs,
  },
  {
    kind: "program",
    name: "types",
    suite: "quick",
    isBackground: true,
    description: "tsc over every package, service and test",
    // The check is incremental, so unchanged files are not checked again.
    command: [
      "sh",
      "-c",
      `tsc -p tsconfig.json --noEmit --incremental --tsBuildInfoFile ${typesFile} && tsc -p packages/console --noEmit`,
    ],
    timeoutMs: 20 * minuteMs,
  },
  {
    kind: "tests",
    name: "unit",
    suite: "quick",
    isBackground: true,
    description: "pure tests, package by package; turbo skips a package whose inputs have not changed",
    isCached: true,
    env: compileCache,
    timeoutMs: 30 * minuteMs,
  },
  {
    kind: "program",
    name: "boundaries",
    suite: "standard",
    description: "turbo boundaries: what is imported is a dependency",
    command: ["turbo", "boundaries"],
    timeoutMs: 2 * minuteMs,
  },
  {
    kind: "program",
    name: "dependencies",
    suite: "standard",
    description: "who may import whom: each package.json against one table",
    command: ["node", "deploy/checks/dependencies.ts"],
    timeoutMs: 2 * minuteMs,
  },
  {
    kind: "program",
    name: "dead-code",
    suite: "standard",
    description: "knip: unused files, exports and dependencies",
    command: ["knip", "--no-config-hints"],
    timeoutMs: 2 * minuteMs,
  },
  {
    kind: "program",
    name: "generated",
    suite: "standard",
    description: "documents and schemas are what their generators write",
    command: ["node", "deploy/checks/generated.ts"],
    remedy: "node deploy/checks/generated.ts --write",
    timeoutMs: 2 * minuteMs,
  },
  {
    kind: "program",
    name: "alerts",
    suite: "standard",
    needs: ["alerts"],
    description: "promtool: the alert rules for Prometheus, and their tests",
    command: [
      "sh",
      "-c",
      "cd deploy/monitoring && tool=../../.toolchain/promtool && $tool check rules quorate.rules.yml && $tool test rules quorate.rules.test.yml",
    ],
    timeoutMs: 2 * minuteMs,
  },
  {
    kind: "program",
    name: "scripts",
    suite: "standard",
    needs: ["scripts"],
    description: "shellcheck and perl -wc: every shell script and Perl file",
    command: ["node", "deploy/checks/scripts.ts"],
    timeoutMs: 2 * minuteMs,
  },
  {
    kind: "tests",
    name: "smoke",
    suite: "standard",
    toleratesLoad: true,
    needs: ["root", "programs", "machines"],
    description: "one real failover of the address and of a VM",
    timeoutMs: 6 * minuteMs,
  },
  {
    kind: "program",
    name: "typed-lint",
    suite: "system",
    isBackground: true,
    description: "oxlint with types: promises, exhaustive switches, deprecated calls",
    command: ["oxlint", "--type-aware", "--format=stylish"],
    timeoutMs: 30 * minuteMs,
  },
  {
    kind: "tests",
    name: "simulation",
    suite: "system",
    isBackground: true,
    description: "simulated clusters: the scenarios, and random faults with fixed seeds",
    env: compileCache,
    timeoutMs: 45 * minuteMs,
  },
  {
    kind: "tests",
    name: "integration",
    suite: "system",
    needs: ["programs"],
    description: "tests with real processes and sockets, in parallel",
    env: compileCache,
    timeoutMs: 12 * minuteMs,
  },
  {
    kind: "tests",
    name: "privileged",
    suite: "system",
    needs: ["root", "programs", "machines"],
    toleratesLoad: true,
    description: "integration tests that need root for namespaces and mounts, in parallel",
    env: compileCache,
    timeoutMs: 8 * minuteMs,
  },
  {
    kind: "tests",
    name: "lab",
    suite: "system",
    toleratesLoad: true,
    needs: ["root", "programs", "machines", "browser"],
    description: "tests on real hosts made of namespaces, one after the other",
    env: compileCache,
    timeoutMs: 30 * minuteMs,
  },
  {
    kind: "tests",
    name: "hosts",
    suite: "system",
    needs: ["root", "programs", "machines", "hosts"],
    description: "the package, and a first VM from its adoption to a failover on whole Debian systems",
    timeoutMs: 15 * minuteMs,
  },
  {
    kind: "tests",
    name: "vms",
    suite: "on request",
    needs: ["root", "programs", "machines", "firmware"],
    description: "VM operations on lab hosts with a long token, two files at a time",
    timeoutMs: 24 * minuteMs,
  },
  {
    kind: "tests",
    name: "containers",
    suite: "on request",
    needs: ["root", "programs", "machines", "containers"],
    description: "deploy/compose as its page says, on three hosts with Debian's Docker",
    timeoutMs: 20 * minuteMs,
  },
  {
    kind: "tests",
    name: "qemu",
    suite: "on request",
    needs: ["root", "programs", "machines"],
    description: "tests with a real libvirt or QEMU, but without a cluster",
    timeoutMs: 16 * minuteMs,
  },
  {
    kind: "tests",
    name: "emulated",
    suite: "on request",
    needs: ["root", "programs", "machines", "hosts", "emulated"],
    description:
      "one failover each on NFS, a SAN and a replicated disk, by their drivers, on Debian's own kernel",
    timeoutMs: 25 * minuteMs,
  },
  {
    kind: "tests",
    name: "extended",
    suite: "on request",
    needs: ["root", "programs", "machines", "hosts", "trixie", "database", "browser", "ansible"],
    description: "further tests on lab hosts and Debian hosts, for which CI has no time",
    timeoutMs: 360 * minuteMs,
  },
  {
    kind: "tests",
    name: "distributions",
    suite: "on request",
    needs: ["root", "programs", "machines", "hosts", "variants", "ansible"],
    description: "Debian hosts configured like Ubuntu, like Enterprise Linux, with Pacemaker and with NUT",
    timeoutMs: 90 * minuteMs,
  },
  {
    kind: "tests",
    name: "selinux",
    suite: "on request",
    needs: ["root", "programs", "machines", "hosts", "variants", "emulated"],
    description: "emulated hosts like Enterprise Linux, with SELinux in enforcing mode",
    timeoutMs: 120 * minuteMs,
  },
  {
    kind: "tests",
    name: "series",
    suite: "on request",
    description: "the simulations with every series of seeds at its full length",
    project: "simulation",
    env: { ...compileCache, QUORATE_TEST_SERIES: "long" },
    timeoutMs: 20 * minuteMs,
  },
  {
    kind: "tests",
    name: "mutations",
    suite: "on request",
    description: "each safety rule is removed in turn, and a simulation must then break an invariant",
    env: compileCache,
    timeoutMs: 240 * minuteMs,
  },
  {
    kind: "tests",
    name: "ceph",
    suite: "on request",
    needs: ["root", "programs", "machines", "ceph"],
    description: "virtual machines whose disks are in a real Ceph, on the lab's hosts",
    timeoutMs: 20 * minuteMs,
  },
  {
    kind: "tests",
    name: "storage",
    suite: "on request",
    needs: ["root", "programs", "machines", "hosts", "emulated"],
    description: "VMs on NFS, a SAN and replicated disks, on hosts with Debian's own kernel under QEMU",
    timeoutMs: 720 * minuteMs,
  },
];

// `npm run setup` installs everything that this checkout and this computer need. Later runs only verify it, which is
// quick.
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { linkBundledNode } from "./steps/bundled-node.ts";
import { ensureDatabaseGuest } from "./steps/database-guest.ts";
import { ensureDebianPackages } from "./steps/debian.ts";
import {
  ansiblePackages,
  browserPackages,
  cephPackages,
  containerPackages,
  databasePackages,
  type DebianPackage,
  debianPackages,
  emulatedHostPackages,
  firmwarePackages,
  hostPackages,
  twinPackages,
  vmPackages,
  packagingPackages,
  rpmPackages,
  scriptPackages,
} from "./steps/debian-packages.ts";
import { ensureDebianTrees } from "./steps/debian-trees.ts";
import { ensureVariants } from "./steps/debian-variants.ts";
import { ensureGuestKernel } from "./steps/guest-kernel.ts";
import { emulatedSuite, ensureHostImage } from "./steps/host-image.ts";
import { ensureImageBases } from "./steps/image-bases.ts";
import { ensurePromtool } from "./steps/promtool.ts";
import { withLock } from "./steps/process.ts";
import { explainStop, log } from "./steps/report.ts";
import { ensurePnpm } from "./steps/toolchain.ts";
import { ensureUserModeLinux } from "./steps/user-mode-linux.ts";
import { ensureBuild, ensureDependencies, ensurePackage, linkCommands } from "./steps/workspace.ts";

/** The root of the checkout. */
export const root = join(import.meta.dirname, "../..");

/** What to set up in addition to the build and the base list of Debian packages. */
interface Wanted {
  /** What the lab's VMs need. */
  readonly vms?: boolean;
  /** UEFI and a TPM for guests. */
  readonly firmware?: boolean;
  /** The Debian 12 system from which tests boot whole hosts, and Quorate's package. */
  readonly hosts?: boolean;
  /** With `hosts`, Debian 13. */
  readonly trixie?: boolean;
  /** With `hosts`, Debian configured like Ubuntu, like Enterprise Linux and with Pacemaker, and the RPM. */
  readonly variants?: boolean;
  /** With `hosts` and `vms`, the image from which tests boot hosts with their own kernel. */
  readonly emulated?: boolean;
  /** With `hosts`, a Debian guest with PostgreSQL, and its client. */
  readonly database?: boolean;
  readonly containers?: boolean;
  readonly browser?: boolean;
  readonly ceph?: boolean;
  readonly ansible?: boolean;
  /** promtool, which checks the alert rules. */
  readonly alerts?: boolean;
  /** The tools that check shell scripts and Perl files. */
  readonly scripts?: boolean;
  /** The tools that build Quorate's packages. */
  readonly packaging?: boolean;
  /** Skips the base list of Debian packages, which building and packaging do not need. */
  readonly onlyBuild?: boolean;
}

/** Runs the whole set-up. Throws a SetupStop with the problem and its remedy. */
export async function setup(wanted: Wanted): Promise<void> {
  const packages = debianPackagesFor(wanted);
  if (packages.length > 0) await ensureDebianPackages(packages);
  await withCheckoutLock(async () => {
    await ensurePnpm(root);
    if (wanted.alerts) await ensurePromtool(root);
    if (wanted.vms) await ensureGuestKernel(root);
    // These run concurrently, because each spends time waiting for a mirror or a disk.
    const ends = await Promise.allSettled([
      ensureWorkspace(wanted),
      wanted.hosts && ensureSystems(wanted),
      wanted.database && ensureDatabaseGuest(root),
      wanted.containers && ensureImageBases(root),
    ]);
    for (const end of ends) if (end.status === "rejected") throw end.reason;
  });
}

/** Only pnpm and the workspace's dependencies, which is all that the quick checks need. It builds nothing. */
export async function setupTools(): Promise<void> {
  await withCheckoutLock(async () => {
    await ensurePnpm(root);
    await ensureDependencies(root);
  });
}

function debianPackagesFor(wanted: Wanted): DebianPackage[] {
  const packages = new Set([
    ...(wanted.onlyBuild ? [] : debianPackages),
    ...(wanted.hosts || wanted.packaging ? packagingPackages : []),
    ...(wanted.variants || wanted.packaging ? rpmPackages : []),
    ...(wanted.scripts ? scriptPackages : []),
    ...(wanted.vms ? vmPackages : []),
    ...(wanted.browser ? browserPackages : []),
    ...(wanted.firmware ? firmwarePackages : []),
    ...(wanted.ceph ? cephPackages : []),
    ...(wanted.ansible ? ansiblePackages : []),
    ...(wanted.hosts ? hostPackages : []),
    ...(wanted.trixie ? twinPackages : []),
    ...(wanted.emulated ? emulatedHostPackages : []),
    ...(wanted.database ? databasePackages : []),
    ...(wanted.containers ? containerPackages : []),
  ]);
  return [...packages];
}

async function withCheckoutLock(work: () => Promise<void>): Promise<void> {
  mkdirSync(join(root, ".toolchain"), { recursive: true });
  const onWait = () => log("waiting for another set-up in this checkout");
  await withLock(join(root, ".toolchain/setup.lock"), onWait, work);
}

async function ensureSystems({ trixie, variants, emulated }: Wanted): Promise<void> {
  const needsTrixie = trixie || (emulated && emulatedSuite === "trixie");
  await ensureDebianTrees(root, needsTrixie ? ["bookworm", "trixie"] : ["bookworm"]);
  if (variants) await ensureVariants(root);
  if (emulated) await ensureUserModeLinux(root);
  if (emulated) await ensureHostImage(root);
  if (emulated && variants) await ensureHostImage(root, "el");
}

async function ensureWorkspace({ hosts, variants, emulated }: Wanted): Promise<void> {
  await ensureDependencies(root);
  linkCommands(root);
  await ensureBuild(root);
  if (hosts) await ensurePackage(root, variants ? ["deb", "rpm"] : ["deb"]);
  if (emulated) linkBundledNode(root);
}

if (import.meta.main) {
  try {
    const emulated = process.argv.includes("--emulated");
    const vms = emulated || process.argv.includes("--vms");
    await setup({ vms, hosts: emulated, emulated, onlyBuild: process.argv.includes("--build") });
    log("ready. Try: npx quorate --help, npm start, npm test");
  } catch (error) {
    process.exitCode = explainStop(error);
  }
}

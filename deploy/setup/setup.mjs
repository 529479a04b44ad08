// `npm run setup` installs everything that this checkout and this computer need. Later runs only verify it, which is
// quick. This is plain JavaScript for Debian's Node 18, because it is what fetches the newer Node.
import { mkdirSync, realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { ensureDatabaseGuest } from "./steps/database-guest.mjs";
import { checkDebian, ensureDebianPackages } from "./steps/debian.mjs";
import {
  ansiblePackages,
  browserPackages,
  cephPackages,
  containerPackages,
  databasePackages,
  debianPackages,
  emulatedHostPackages,
  firmwarePackages,
  hostPackages,
  twinPackages,
  vmPackages,
  packagingPackages,
  rpmPackages,
  scriptPackages,
} from "./steps/debian-packages.mjs";
import { ensureDebianTrees } from "./steps/debian-trees.mjs";
import { ensureVariants } from "./steps/debian-variants.mjs";
import { ensureGuestKernel } from "./steps/guest-kernel.mjs";
import { emulatedSuite, ensureHostImage } from "./steps/host-image.mjs";
import { ensureImageBases } from "./steps/image-bases.mjs";
import { ensurePromtool } from "./steps/promtool.mjs";
import { stdoutOf, withLock } from "./steps/process.mjs";
import { explainStop, SetupStop, log } from "./steps/report.mjs";
import { ensureToolchain, toolchainNode } from "./steps/toolchain.mjs";
import { ensureUserModeLinux } from "./steps/user-mode-linux.mjs";
import { ensureBuild, ensureDependencies, ensurePackage, linkCommands } from "./steps/workspace.mjs";

/** The root of the checkout. */
export const root = dirname(dirname(dirname(realpathSync(fileURLToPath(import.meta.url)))));

/**
 * Runs the whole set-up. Throws a SetupStop with the problem and its remedy. The options add prerequisites:
 * - `vms`: what the lab's VMs need; `firmware` adds UEFI and a TPM for guests
 * - `hosts`: the Debian 12 system from which tests boot whole hosts, and Quorate's package; `trixie` adds Debian 13
 * - `variants`: with `hosts`, Debian configured like Ubuntu, like Enterprise Linux and with Pacemaker, and the RPM
 * - `emulated`: with `hosts` and `vms`, the image from which tests boot hosts with their own kernel
 * - `database`: with `hosts`, a Debian guest with PostgreSQL, and its client
 * - `containers`, `browser`, `ceph`, `ansible`: what the tests of containers, the console, Ceph and the role need
 * - `alerts`: promtool, which checks the alert rules
 * - `scripts`: the tools that check shell scripts and Perl files
 * - `packaging`: the tools that build Quorate's packages
 * `onlyBuild` skips the base list of Debian packages, which building and packaging do not need.
 * @param {{ vms?: boolean, hosts?: boolean, trixie?: boolean, variants?: boolean, emulated?: boolean, database?: boolean, containers?: boolean, browser?: boolean, firmware?: boolean, ceph?: boolean, ansible?: boolean, alerts?: boolean, scripts?: boolean, packaging?: boolean, onlyBuild?: boolean }} [options]
 */
export async function setup({
  vms = false,
  hosts = false,
  trixie = false,
  variants = false,
  emulated = false,
  database = false,
  containers = false,
  browser = false,
  firmware = false,
  ceph = false,
  ansible = false,
  alerts = false,
  scripts = false,
  packaging = false,
  onlyBuild = false,
} = {}) {
  checkNode();
  checkDebian();
  const packages = new Set([
    ...(onlyBuild ? [] : debianPackages),
    ...(hosts || packaging ? packagingPackages : []),
    ...(variants || packaging ? rpmPackages : []),
    ...(scripts ? scriptPackages : []),
    ...(vms ? vmPackages : []),
    ...(browser ? browserPackages : []),
    ...(firmware ? firmwarePackages : []),
    ...(ceph ? cephPackages : []),
    ...(ansible ? ansiblePackages : []),
    ...(hosts ? hostPackages : []),
    ...(trixie ? twinPackages : []),
    ...(emulated ? emulatedHostPackages : []),
    ...(database ? databasePackages : []),
    ...(containers ? containerPackages : []),
  ]);
  if (packages.size > 0) await ensureDebianPackages([...packages]);
  await withCheckoutLock(async () => {
    // Hosts with their own kernel see only the checkout, so they cannot run the system's Node.
    await ensureToolchain(root, { needsOwnNode: emulated });
    if (alerts) await ensurePromtool(root);
    if (vms) await ensureGuestKernel(root);
    // These run concurrently, because each spends time waiting for a mirror or a disk.
    const ends = await Promise.allSettled([
      ensureWorkspace({ hosts, variants }),
      hosts && ensureSystems({ trixie, variants, emulated }),
      database && ensureDatabaseGuest(root),
      containers && ensureImageBases(root),
    ]);
    for (const end of ends) if (end.status === "rejected") throw end.reason;
  });
}

/** Only Node, pnpm and the workspace's dependencies, which is all that the quick checks need. It builds nothing. */
export async function setupTools() {
  checkNode();
  await withCheckoutLock(async () => {
    await ensureToolchain(root);
    if (stdoutOf(toolchainNode(root), ["--version"]) === undefined) {
      // A minimal Debian lacks a library that Node links against.
      checkDebian();
      await ensureDebianPackages(debianPackages.filter(({ name }) => name === "libatomic1"));
    }
    await ensureDependencies(root);
  });
}

function checkNode() {
  if (Number.parseInt(process.versions.node, 10) < 18) {
    throw new SetupStop(`this is Node ${process.versions.node}; the set-up needs 18 or later.`);
  }
}

/** @param {() => Promise<void>} work */
async function withCheckoutLock(work) {
  mkdirSync(join(root, ".toolchain"), { recursive: true });
  const onWait = () => log("waiting for another set-up in this checkout");
  await withLock(join(root, ".toolchain/setup.lock"), onWait, work);
}

/** @param {{ trixie: boolean, variants: boolean, emulated: boolean }} wanted */
async function ensureSystems({ trixie, variants, emulated }) {
  const needsTrixie = trixie || (emulated && emulatedSuite === "trixie");
  await ensureDebianTrees(root, needsTrixie ? ["bookworm", "trixie"] : ["bookworm"]);
  if (variants) await ensureVariants(root);
  if (emulated) await ensureUserModeLinux(root);
  if (emulated) await ensureHostImage(root);
  if (emulated && variants) await ensureHostImage(root, "el");
}

/** @param {{ hosts: boolean, variants: boolean }} wanted */
async function ensureWorkspace({ hosts, variants }) {
  await ensureDependencies(root);
  linkCommands(root);
  await ensureBuild(root);
  if (hosts) await ensurePackage(root, variants ? ["deb", "rpm"] : ["deb"]);
}

if (process.argv[1] !== undefined && realpathSync(process.argv[1]) === fileURLToPath(import.meta.url)) {
  try {
    const emulated = process.argv.includes("--emulated");
    const vms = emulated || process.argv.includes("--vms");
    await setup({ vms, hosts: emulated, emulated, onlyBuild: process.argv.includes("--build") });
    log("ready. Try: npx quorate --help, npm start, npm test");
  } catch (error) {
    process.exitCode = explainStop(error);
  }
}

// Finds missing Debian packages and installs them without starting or enabling any service.
import { readFileSync } from "node:fs";
import type { DebianPackage } from "./debian-packages.ts";
import { endingSignals, stdoutOf, lastLines, runQuietly, withLock } from "./process.ts";
import {
  beginQuietInstall,
  bootLinks,
  disableNewBootLinks,
  hasQuietInstallLeftovers,
  recoverQuietInstall,
} from "./quiet-install.ts";
import { SetupStop, log } from "./report.ts";

const aptOptions = [
  "-y",
  "--no-install-recommends",
  "-o",
  "DPkg::Lock::Timeout=120",
  "-o",
  "Dpkg::Options::=--force-confold",
  "-o",
  "Dpkg::Use-Pty=0",
];

function aptEnvironment(): NodeJS.ProcessEnv {
  // needrestart would otherwise restart services that are already running.
  return {
    ...process.env,
    DEBIAN_FRONTEND: "noninteractive",
    NEEDRESTART_MODE: "l",
    NEEDRESTART_SUSPEND: "1",
  };
}

/** Throws a SetupStop unless the system is Debian 12 or later, or derived from Debian. */
function checkDebian(): void {
  let text = "";
  try {
    text = readFileSync("/etc/os-release", "utf8");
  } catch {
    // An empty text is refused below.
  }
  const value = (key: string) => new RegExp(`^${key}="?([^"\\n]*)"?$`, "m").exec(text)?.[1] ?? "";
  const family = [value("ID"), ...value("ID_LIKE").split(" ")];
  if (!family.includes("debian")) {
    throw new SetupStop(
      `this system calls itself "${value("PRETTY_NAME") || "unknown"}"; the set-up knows Debian 12 and later.`,
      "Run it on Debian, for example in a virtual machine or a privileged container.",
    );
  }
  const version = Number.parseInt(value("VERSION_ID"), 10);
  if (value("ID") === "debian" && version < 12) {
    throw new SetupStop(
      `this is Debian ${version}; nftables here is too old for the gates.`,
      "Use Debian 12 or later.",
    );
  }
}

/** Returns the packages that dpkg does not report as installed. */
function missingPackages(packages: readonly DebianPackage[]): DebianPackage[] {
  const names = packages.map((entry) => entry.name);
  // dpkg-query fails if any name is unknown to it, but still prints the packages that it knows.
  const answer = stdoutOf("sh", [
    "-c",
    // biome-ignore lint/suspicious/noTemplateCurlyInString: dpkg-query's own format language
    "dpkg-query -W -f '${Package} ${db:Status-Status}\\n' \"$@\" 2>/dev/null || true",
    "sh",
    ...names,
  ]);
  const installed = new Set<string | undefined>();
  for (const line of (answer ?? "").split("\n")) {
    const [name, status] = line.split(" ");
    if (status === "installed") {
      installed.add(name);
    }
  }
  return packages.filter((entry) => !installed.has(entry.name));
}

/**
 * Lists and installs the missing packages. If that needs root and the user is not root, it throws a SetupStop with the
 * command to run.
 */
export async function ensureDebianPackages(packages: readonly DebianPackage[]): Promise<void> {
  checkDebian();
  const missing = missingPackages(packages);
  if (missing.length === 0) {
    if (process.getuid?.() === 0 && hasQuietInstallLeftovers()) {
      await withSystemLock(async () => recoverQuietInstall());
      log("restored policy-rc.d, which an interrupted set-up had replaced");
    }
    return;
  }
  const names = missing.map((entry) => entry.name);
  const width = Math.max(16, ...names.map((name) => name.length));
  const table = missing.map((entry) => `  ${entry.name.padEnd(width)} ${entry.why}`).join("\n");
  if (process.getuid?.() !== 0) {
    throw new SetupStop(
      `you are not root, and these Debian packages are missing:\n${table}`,
      `Run the same command as root, or install them first:\n  sudo apt-get install --no-install-recommends ${names.join(" ")}`,
    );
  }
  log(
    `installing ${names.length} missing Debian package${names.length === 1 ? "" : "s"}, starting none of them:`,
  );
  process.stderr.write(`${table}\n`);
  await withSystemLock(() => installPackages(missing));
}

/** Serialises package installations across all checkouts on this computer. */
async function withSystemLock(work: () => Promise<unknown>): Promise<void> {
  await withLock(
    "/run/lock/quorate-setup.lock",
    () => log("waiting for another set-up on this computer"),
    work,
  );
}

async function installPackages(packages: readonly DebianPackage[]): Promise<void> {
  let interrupted = false;
  const onSignal = () => {
    if (!interrupted) {
      interrupted = true;
      log("interrupted: the package installation is brought to its end first");
    }
  };
  for (const signal of endingSignals) {
    process.on(signal, onSignal);
  }
  const linksBefore = bootLinks();
  const undo = beginQuietInstall();
  try {
    await aptInstall(packages.map((entry) => entry.name));
  } finally {
    const disabled = disableNewBootLinks(linksBefore);
    undo();
    if (disabled.length > 0) {
      log(`left disabled, as they were not here before: ${disabled.join(", ")}`);
    }
    for (const signal of endingSignals) {
      process.off(signal, onSignal);
    }
  }
  const stillMissing = missingPackages(packages).map((entry) => entry.name);
  if (stillMissing.length > 0) {
    throw new SetupStop(
      `apt-get ended well, yet these packages are still missing: ${stillMissing.join(", ")}`,
    );
  }
  if (interrupted) {
    throw new SetupStop("interrupted.", "Run the same command again to go on.", 130);
  }
}

async function aptInstall(names: readonly string[]): Promise<void> {
  const env = aptEnvironment();
  const candidates = stdoutOf("apt-cache", ["policy", ...names], { ...env, LC_ALL: "C" }) ?? "";
  const known = candidates.split("\n").filter((line) => /^ {2}Candidate: (?!\(none\))/.test(line)).length;
  let updated = false;
  if (known < names.length) {
    await aptUpdate(env);
    updated = true;
  }
  let result = await runQuietly("apt-get", ["install", ...aptOptions, ...names], {
    env,
    uninterruptible: true,
  });
  if (result.exitCode !== 0 && !updated) {
    // The usual cause is that the package lists are older than the mirror.
    await aptUpdate(env);
    result = await runQuietly("apt-get", ["install", ...aptOptions, ...names], {
      env,
      uninterruptible: true,
    });
  }
  if (result.exitCode !== 0) {
    throw new SetupStop(
      `apt-get could not install the packages (exit ${result.exitCode}):\n${lastLines(result.output)}`,
      `Try it by hand: apt-get install --no-install-recommends ${names.join(" ")}`,
    );
  }
}

export async function aptUpdate(env = aptEnvironment()): Promise<void> {
  log("apt-get update");
  const result = await runQuietly("apt-get", ["update", "-o", "DPkg::Lock::Timeout=120"], {
    env,
    uninterruptible: true,
  });
  if (result.exitCode !== 0) {
    // The old lists may still work. If they do not, the installation reports the error.
    log(`apt-get update failed (exit ${result.exitCode}); going on with the lists that are here`);
  }
}

// Keeps newly installed packages from starting or enabling services, by three mechanisms:
// - A temporary policy-rc.d refuses when maintainer scripts ask to start, stop or restart a service.
// - A systemd preset makes `systemctl preset`, which maintainer scripts run, enable nothing.
// - Boot links that appear anyway (without systemctl, or from old init scripts) are disabled afterwards.
// The changes are undone exactly on a normal exit, an error or a signal. After a SIGKILL or a power cut, the next
// set-up finds the leftovers and undoes them first (`recoverQuietInstall`).
import { spawnSync } from "node:child_process";
import {
  existsSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { SetupStop } from "./report.ts";

const mark = "# Written by the Quorate set-up for the time of one package installation.";
const policyText = `#!/bin/sh\n${mark}\n# Nothing is started, stopped or restarted. If you see this, run the set-up again: it restores.\nexit 101\n`;

/** `root` is "/" outside of tests. */
function paths(root: string) {
  return {
    policy: join(root, "usr/sbin/policy-rc.d"),
    saved: join(root, "usr/sbin/policy-rc.d.before-quorate"),
    temporary: join(root, "usr/sbin/policy-rc.d.quorate-new"),
    preset: join(root, "run/systemd/system-preset/00-quorate-setup.preset"),
  };
}

/** Uses lstat, so that a dangling symlink counts as existing. */
function isThere(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false }) !== undefined;
}

function isOurs(path: string): boolean {
  const status = lstatSync(path, { throwIfNoEntry: false });
  return status !== undefined && status.isFile() && readFileSync(path, "utf8").includes(mark);
}

/** Whether an interrupted set-up has left files behind, or a set-up is installing packages now. */
export function hasQuietInstallLeftovers(root = "/"): boolean {
  const { policy, saved, temporary, preset } = paths(root);
  return isThere(saved) || [policy, temporary, preset].some(isOurs);
}

/**
 * Undoes the changes that a killed set-up left behind, and returns whether there were any. It must not be called while
 * another set-up installs packages.
 */
export function recoverQuietInstall(root = "/"): boolean {
  const { policy, saved, temporary, preset } = paths(root);
  let restored = false;
  for (const leftover of [temporary, preset]) {
    if (isOurs(leftover)) {
      unlinkSync(leftover);
      restored = true;
    }
  }
  if (isThere(saved)) {
    if (isOurs(policy) || !isThere(policy)) {
      renameSync(saved, policy);
    } else {
      // Either the set-up was killed between link and rename, so both names are one file, or the administrator has
      // written a new policy. In both cases the current policy stays.
      unlinkSync(saved);
    }
    return true;
  }
  if (isOurs(policy)) {
    unlinkSync(policy);
    return true;
  }
  return restored;
}

/** Prevents maintainer scripts from starting or enabling services. The result undoes that, and may be called repeatedly. */
export function beginQuietInstall(root = "/"): () => void {
  recoverQuietInstall(root);
  const { policy, saved, temporary, preset } = paths(root);
  mkdirSync(dirname(policy), { recursive: true });
  writeFileSync(temporary, policyText, { mode: 0o755, flag: "wx" });
  if (isThere(policy)) {
    if (lstatSync(policy).isDirectory()) {
      unlinkSync(temporary);
      throw new SetupStop(
        `${policy} is a directory`,
        "Remove it: package installation asks a program of this name.",
      );
    }
    linkSync(policy, saved);
  }
  renameSync(temporary, policy);
  if (!existsSync(preset)) {
    mkdirSync(dirname(preset), { recursive: true });
    writeFileSync(preset, `${mark}\ndisable *\n`);
  }
  let undone = false;
  const undo = () => {
    if (!undone) {
      undone = true;
      process.off("exit", undo);
      recoverQuietInstall(root);
    }
  };
  process.on("exit", undo);
  return undo;
}

/**
 * Maps every link that starts something at boot to its target: systemd's wants, requires and aliases, and SysV init's
 * start links.
 */
export function bootLinks(root = "/"): Map<string, string> {
  const links = new Map<string, string>();
  const systemd = join(root, "etc/systemd/system");
  const directories = [systemd];
  for (const entry of listDirectory(systemd)) {
    if (entry.isDirectory() && /\.(wants|requires|upholds)$/.test(entry.name)) {
      directories.push(join(systemd, entry.name));
    }
  }
  for (const level of ["S", "2", "3", "4", "5"]) {
    directories.push(join(root, `etc/rc${level}.d`));
  }
  for (const directory of directories) {
    for (const entry of listDirectory(directory)) {
      const isStart = directory.startsWith(systemd) || entry.name.startsWith("S");
      if (entry.isSymbolicLink() && isStart) {
        const path = join(directory, entry.name);
        links.set(path, readlinkSync(path));
      }
    }
  }
  return links;
}

function listDirectory(directory: string) {
  try {
    return readdirSync(directory, { withFileTypes: true });
  } catch {
    return [];
  }
}

/** Disables the services that have been enabled since `before` was listed, and returns their names. */
export function disableNewBootLinks(before: ReadonlyMap<string, string>, root = "/"): string[] {
  const disabled = new Set<string>();
  for (const path of bootLinks(root).keys()) {
    if (before.has(path)) {
      continue;
    }
    const name = path.slice(path.lastIndexOf("/") + 1);
    if (path.startsWith(join(root, "etc/systemd/system"))) {
      unlinkSync(path);
      disabled.add(name);
    } else {
      const script = name.replace(/^S\d\d/, "");
      if (root !== "/" || spawnSync("update-rc.d", [script, "disable"], { stdio: "ignore" }).status !== 0) {
        renameSync(path, join(dirname(path), `K01${script}`));
      }
      disabled.add(script);
    }
  }
  if (disabled.size > 0 && root === "/" && existsSync("/run/systemd/system")) {
    spawnSync("systemctl", ["daemon-reload"], { stdio: "ignore" });
  }
  return [...disabled].sort();
}

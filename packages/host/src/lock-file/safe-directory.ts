import { closeSync, constants, fstatSync, lstatSync, openSync, statSync } from "node:fs";
import path from "node:path";
import { QuorateError } from "@quorate/contracts";

/**
 * Opens a directory component by component, without following a symbolic link that another user could have placed.
 * Links that only root can have created, such as /var/run, are followed. Files are then accessed through the open
 * descriptor (`/proc/self/fd/N/name`), so replacing a directory afterwards has no effect. The caller must close the
 * returned descriptor.
 * The function is synchronous: its dozen system calls are served from memory, and passing each to the thread pool added
 * 40 ms to a failover on a busy host.
 */
export function openDirectorySafely(directory: string): number {
  if (!path.isAbsolute(directory)) {
    throw new QuorateError(
      "CONFIG_INVALID",
      `"${directory}" is not an absolute path.`,
      "Write the full path, from / on.",
    );
  }
  let handle = openSync("/", constants.O_RDONLY | constants.O_DIRECTORY);
  let walked = "/";
  for (const name of directory.split("/").filter((part) => part !== "" && part !== ".")) {
    const parent = handle;
    try {
      handle = openBelow(parent, name, path.join(walked, name));
    } finally {
      closeSync(parent);
    }
    walked = path.join(walked, name);
  }
  return handle;
}

/** Returns the path of an entry in an open directory. */
export function below(directory: number, name: string): string {
  return `/proc/self/fd/${directory}/${name}`;
}

export function symlinkRefused(where: string): QuorateError {
  return new QuorateError(
    "SYMLINK_REFUSED",
    `${where} is a symbolic link that another user could have placed.`,
    `Check where it leads and who created it (ls -l ${where}). Then remove it, or configure a path in a directory that only root may change.`,
  );
}

function openBelow(parent: number, name: string, where: string): number {
  if (name === "..")
    throw new QuorateError("CONFIG_INVALID", `${where} contains "..".`, "Write the path without it.");
  const flags = constants.O_RDONLY | constants.O_DIRECTORY;
  const target = below(parent, name);
  try {
    return openSync(target, flags | constants.O_NOFOLLOW);
  } catch (error) {
    const code = codeOf(error);
    // With both O_DIRECTORY and O_NOFOLLOW, Linux reports a symbolic link as ENOTDIR.
    if (code !== "ELOOP" && code !== "ENOTDIR") throw fileError(error, where);
    if (!isTrustedLink(parent, target))
      throw isLink(target) ? symlinkRefused(where) : fileError(error, where);
    return openSync(target, flags);
  }
}

function isLink(target: string): boolean {
  return lstatSync(target, { throwIfNoEntry: false })?.isSymbolicLink() ?? false;
}

/** Whether the link belongs to root, and is in a directory that only root can modify. */
function isTrustedLink(parent: number, target: string): boolean {
  const [directory, link] = [fstatSync(parent), lstatSync(target)];
  if (!link.isSymbolicLink()) return false;
  const others = constants.S_IWGRP | constants.S_IWOTH;
  return (
    link.uid === 0 && directory.uid === 0 && (directory.mode & others) === 0 && statSync(target).isDirectory()
  );
}

export function codeOf(error: unknown): string {
  return error instanceof Error && "code" in error ? String(error.code) : "";
}

/** Gives a file system error a code and a remedy. */
export function fileError(error: unknown, where: string): unknown {
  switch (codeOf(error)) {
    case "ENOSPC":
    case "EDQUOT":
    case "EROFS":
      return new QuorateError(
        "DISK_FULL",
        `${where} cannot be written: ${codeOf(error) === "EROFS" ? "the file system is read-only" : "no space is left"}.`,
        `Free some space (df -h ${path.dirname(where)}), or configure another path.`,
        { cause: error },
      );
    case "ELOOP":
      return symlinkRefused(where);
    case "EACCES":
    case "EPERM":
      return new QuorateError("NOT_ROOT", `${where} may not be used by this user.`, "Run this as root.", {
        cause: error,
      });
    case "ENOENT":
    case "ENOTDIR":
    case "EISDIR":
      return new QuorateError(
        "CONFIG_INVALID",
        `${where}: ${codeOf(error) === "ENOENT" ? "the directory does not exist" : "is a file where a directory is needed, or the other way round"}.`,
        "Create the directory, or correct the path in the configuration.",
        { cause: error },
      );
    default:
      return error;
  }
}

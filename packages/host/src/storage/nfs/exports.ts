/** The NFS exports of a VM, as its marks record them, and where Quorate mounts them. */
import { isIPv4 } from "node:net";
import { posix } from "node:path";
import type { StorageEndpoint } from "../endpoints.ts";
import type { StorageMark } from "../storage-kind.ts";
import { contains } from "./mount-table.ts";

export const NFS_PORT = 2049;
export const VERSIONS: readonly string[] = ["3", "4.1", "4.2"];
/** It is the same on every host, because the target of a live migration opens the paths that the source had. */
export const MOUNTS_DIRECTORY = "/run/quorate-storage";
/** The options of the administrator's mount that a VM's mount repeats. The kernel negotiates the rest again. */
export const KEPT_OPTION = /^(ro|noresvport|nconnect=\d+|sec=(sys|null))$/;

export interface NfsExport {
  /** Where the administrator has mounted it. */
  readonly path: string;
  readonly address: string;
  readonly port: number;
  /** The directory on the server. */
  readonly directory: string;
  readonly version: string;
  readonly options: readonly string[];
}

export function markOf({ port, options, ...rest }: NfsExport): StorageMark {
  return { ...rest, port: String(port), options: options.join(",") };
}

/** Marks a file that seems to be on an export, but is on another mount below it, or is a symbolic link. */
export function exceptionMark(path: string): StorageMark {
  return { except: path };
}

/**
 * Returns the exports, outer mounts first. Marks come from a definition, which anybody may have edited, and their values
 * end up in mount options and nft scripts. An invalid one is ignored, so its disks count as local.
 */
export function exportsOf(marks: readonly StorageMark[]): NfsExport[] {
  return marks
    .flatMap(({ path = "", address = "", port = "", directory = "", version = "", options = "" }) => {
      const kept = options.split(",").filter((option) => KEPT_OPTION.test(option));
      const isPath = /^\/[^\n]*[^/\n]$/.test(path) && posix.normalize(path) === path;
      const isServer = isIPv4(address) && /^[1-9]\d{0,4}$/.test(port) && directory.startsWith("/");
      if (!isPath || !isServer || !VERSIONS.includes(version)) return [];
      return { path, address, port: Number(port), directory, version, options: kept };
    })
    .sort((left, right) => left.path.length - right.path.length);
}

export function exportOf(marks: readonly StorageMark[], path: string): NfsExport | undefined {
  if (marks.some(({ except }) => except === path)) return undefined;
  return exportsOf(marks).findLast((each) => contains(each.path, path));
}

export function storageName({ address, port, directory }: NfsExport): string {
  return `${address}${port === NFS_PORT ? "" : `:${port}`}:${directory}`;
}

/** Returns the server in a result of `storageName`, or null for the name of another kind. */
export function serverOf(name: string): StorageEndpoint | null {
  const [, address = "", port = NFS_PORT] = /^([\d.]+)(?::(\d+))?:\//.exec(name) ?? [];
  return isIPv4(address) ? { address, port: Number(port) } : null;
}

/** The path that the file has on the server, relative to the root that the server shows its clients. */
export function pathOnServer(nfsExport: NfsExport, path: string): string {
  return posix.join(nfsExport.directory, posix.relative(nfsExport.path, path));
}

/** The directory below which a VM's own mounts repeat the administrator's paths. */
export function mountsDirectoryOf(number: number): string {
  return `${MOUNTS_DIRECTORY}/${number}`;
}

export function privatePath(number: number, path: string): string {
  return posix.join(mountsDirectoryOf(number), posix.normalize(path));
}

/** Removes the prefix that `privatePath` has added, for any VM, wherever it occurs in the text. */
export function withoutPrivatePaths(text: string): string {
  return text.replaceAll(new RegExp(`${MOUNTS_DIRECTORY}/\\d+(?=/)`, "g"), "");
}

/**
 * `hard` makes a request wait while the gate is closed. `nosharecache` keeps two mounts of one export apart. NFSv3 takes
 * no locks on the server, where those of a dead host would stay until it returns.
 */
export function mountOptions({ address, port, version, options }: NfsExport): string {
  const ofVersion = version === "3" ? ["nolock", "mountproto=tcp"] : [];
  const server = [`vers=${version}`, "proto=tcp", `addr=${address}`, `port=${port}`];
  return ["hard", "nosharecache", "nosuid", "nodev", "noexec", ...server, ...ofVersion, ...options].join(",");
}

/** Parses the kernel's lists of mounts. Reading them never waits for a file server. */
import { posix } from "node:path";

export interface Mount {
  readonly id: number;
  /** `major:minor`. A bind mount has the same one as its source. */
  readonly device: string;
  readonly path: string;
  readonly type: string;
  /** For NFS, `SERVER:/directory`, which includes the subdirectory of a bind mount. */
  readonly source: string;
  /** The options of the mount and of its file system. One without a value maps to "". */
  readonly options: ReadonlyMap<string, string>;
}

/** Parses /proc/PID/mountinfo. */
export function parseMounts(mountinfo: string): Mount[] {
  return mountinfo.split("\n").flatMap((line) => {
    const [head = "", tail] = line.split(" - ");
    if (tail === undefined) return [];
    const [id, , device = "", , path = "", mountOptions = ""] = head.split(" ");
    const [type = "", source = "", fileSystemOptions = ""] = tail.split(" ");
    const options = `${mountOptions},${fileSystemOptions}`.split(",").map((option) => {
      const [name = "", value = ""] = option.split("=");
      return [name, value] as const;
    });
    return {
      id: Number(id),
      device,
      path: decode(path),
      type,
      source: decode(source),
      options: new Map(options),
    };
  });
}

/** Returns the mount points in /proc/PID/mountstats that use a pNFS layout. */
export function pnfsMountsIn(mountstats: string): string[] {
  return mountstats.split(/^device /m).flatMap((section) => {
    const path = / mounted on (\S+) with fstype nfs/.exec(section)?.[1];
    return path !== undefined && /\bpnfs=(?!not configured)/.test(section) ? decode(path) : [];
  });
}

/** Returns the mount that holds a path without symbolic links. Of two on one directory, the later hides the earlier. */
export function mountOf(mounts: readonly Mount[], path: string): Mount | undefined {
  return mounts.findLast((mount) => contains(mount.path, path) && !isHidden(mount, mounts, path));
}

function isHidden(mount: Mount, mounts: readonly Mount[], path: string): boolean {
  return mounts.some((other) => other.path.length > mount.path.length && contains(other.path, path));
}

export function isNfs(mount: Mount | undefined): mount is Mount & { readonly type: "nfs" | "nfs4" } {
  return mount?.type === "nfs" || mount?.type === "nfs4";
}

/** Whether `path` is this directory or lies below it. */
export function contains(directory: string, path: string): boolean {
  return `${posix.normalize(path)}/`.startsWith(directory === "/" ? "/" : `${directory}/`);
}

/** The kernel writes blanks and backslashes in octal. */
function decode(field: string): string {
  return field.replace(/\\([0-7]{3})/g, (_escape, octal: string) => String.fromCodePoint(parseInt(octal, 8)));
}

/** Decides which images of a VM are on NFS exports that Quorate can fence, and says why the others are not. */
import { isIPv4 } from "node:net";
import { posix } from "node:path";
import type { Recognition } from "../storage-kind.ts";
import {
  exceptionMark,
  exportOf,
  KEPT_OPTION,
  markOf,
  NFS_PORT,
  type NfsExport,
  VERSIONS,
} from "./exports.ts";
import { isNfs, type Mount, mountOf } from "./mount-table.ts";

export interface ResolvedImage {
  readonly path: string;
  /** The path without symbolic links. */
  readonly realPath: string;
  readonly isMedium: boolean;
}

export interface HostMounts {
  readonly mounts: readonly Mount[];
  /** The mount points that use pNFS. */
  readonly pnfs: readonly string[];
  readonly ownAddresses: readonly string[];
}

/**
 * A medium alone does not mark its export. It is only read and the VM starts without it, so it can stay on the host's
 * mount. `user` is the VM's, or null if its images are yet to be created. `otherFiles` are the real paths of what it writes
 * besides its disks.
 */
export function classify(
  images: readonly ResolvedImage[],
  host: HostMounts,
  user: number | null,
  otherFiles: readonly string[] = [],
): Recognition {
  const exports = new Map<string, NfsExport>();
  const warnings = new Set<string>();
  const others: string[] = [];
  const meanwhile =
    user === null
      ? ""
      : `. Until then, if the export has root_squash, give its disks to user ${user} on the server`;
  for (const { path, realPath, isMedium } of images) {
    const mount = mountOf(host.mounts, realPath);
    const isLink = posix.normalize(path) !== realPath;
    const problem = isNfs(mount) ? (problemOf(mount, host) ?? otherFileOn(mount, host, otherFiles)) : null;
    if (!isNfs(mount) || isLink || problem !== null) others.push(path);
    if (!isNfs(mount) || isMedium) continue;
    if (problem !== null)
      warnings.add(
        `the NFS mount ${mount.path} cannot be cut off for one VM, because ${problem}${meanwhile}`,
      );
    else if (isLink)
      warnings.add(
        `${path} reaches NFS through a symbolic link. For a failover, write ${realPath} in the definition`,
      );
    else {
      exports.set(mount.path, exportAt(mount));
      const [server, address] = [serverNameOf(mount), mount.options.get("addr")];
      if (server !== address)
        warnings.add(
          `it reaches the NFS server ${server} at ${address}. If that address changes, define the VM again`,
        );
    }
  }
  const marks = [...exports.values()].map(markOf);
  const exceptions = others.filter((path) => exportOf(marks, path) !== undefined).map(exceptionMark);
  return { marks: [...marks, ...exceptions], warnings: [...warnings] };
}

function problemOf({ path, options }: Mount, { pnfs, ownAddresses }: HostMounts): string | null {
  const [address = "", version = "", protocol = "", security = "sys", transportSecurity = "none"] = [
    "addr",
    "vers",
    "proto",
    "sec",
    "xprtsec",
  ].map((name) => options.get(name));
  if (path === "/") return "it is this host's root file system. Mount the export on a directory";
  if (!KEPT_OPTION.test(`sec=${security}`))
    return `it uses Kerberos (sec=${security}). Mount it with sec=sys`;
  if (transportSecurity !== "none") return `it uses TLS (xprtsec=${transportSecurity}). Mount it without`;
  if (protocol.startsWith("rdma")) return "RDMA bypasses the packet filter. Mount it with proto=tcp";
  if (!isIPv4(address)) return `it uses IPv6 (${address}). Mount it by the server's IPv4 address`;
  if (protocol !== "tcp") return `it uses proto=${protocol}. Mount it with proto=tcp`;
  if (!VERSIONS.includes(version))
    return `it uses NFS ${version}. Mount it with vers=4.2, vers=4.1 or vers=3`;
  if (pnfs.includes(path))
    return "pNFS writes to other servers or devices. Export it without pNFS, or mount it with vers=3";
  if (ownAddresses.includes(address) || address.startsWith("127."))
    return `its server ${address} is this host. Use a server outside the cluster`;
  return null;
}

/** QEMU opens such a file through the host's mount, before it can be confined. */
function otherFileOn(mount: Mount, { mounts }: HostMounts, files: readonly string[]): string | null {
  const file = files.find((path) => mountOf(mounts, path) === mount);
  if (file === undefined) return null;
  return `the VM also writes ${file} there, which is not a disk. Stop the VM, move that file to a local directory, and define the VM again. Quorate copies UEFI variables to every host itself`;
}

function exportAt({ path, source, options }: Mount): NfsExport {
  return {
    path,
    address: options.get("addr") ?? "",
    port: Number(options.get("port")) || NFS_PORT,
    directory: source.slice(source.indexOf(":/") + 1),
    version: options.get("vers") ?? "",
    options: [...options]
      .map(([name, value]) => (value === "" ? name : `${name}=${value}`))
      .filter((option) => KEPT_OPTION.test(option)),
  };
}

function serverNameOf({ source }: Mount): string {
  return source.slice(0, source.indexOf(":/"));
}

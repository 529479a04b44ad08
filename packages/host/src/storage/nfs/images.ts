/** Gives a VM's user access to its images. libvirt does not, because it is told to leave their owners alone. */
import { posix } from "node:path";
import { QuorateError, quotedForShell } from "@quorate/contracts";
import { z } from "zod";
import { VM_USER_FIRST, VM_USER_LAST, vmUser } from "../../definition/vm-number.ts";
import { libvirtAccount } from "../../hypervisor/libvirt-account.ts";
import { runTool } from "../../tools/run-tool.ts";
import { asUser } from "../../tools/setpriv.ts";
import type { Arrival, BackingImages, HostImage, StorageVm } from "../storage-kind.ts";
import {
  exportOf,
  mountsDirectoryOf,
  type NfsExport,
  pathOnServer,
  privatePath,
  withoutPrivatePaths,
} from "./exports.ts";
import type { HostShell } from "./host-shell.ts";

/** The exit codes of access.sh. */
export const Access = { missing: 3, refused: 4, needsAclTool: 5, leavesMount: 6, otherVm: 7 } as const;
/** An NFSv4 server opens no file during the grace period after its restart. The start is then tried again. */
const OPEN_TIMEOUT_MS = 20_000;
/** This is libvirt's limit too. It ends a chain that refers to itself. */
const MAX_CHAIN_LENGTH = 200;

const ImageInfoSchema = z.object({
  "backing-filename": z.string().optional(),
  "backing-filename-format": z.string().optional(),
});

/** `isChosenByVm` is set for a backing image if the VM's process could write a header above it. */
type ChainImage = HostImage & { readonly isChosenByVm?: boolean };

/**
 * Grants access to the images that the definition names, and to the backing images that it leaves to their headers.
 * Returns those of the latter that are certainly files on the VM's exports. A header that the VM could write gets it no
 * new access to another VM's disk. Before the first start it could not, so a clone may be based on such a disk.
 */
export async function grantImages(
  shell: HostShell,
  vm: StorageVm,
  by: Arrival["by"],
): Promise<BackingImages> {
  const found = new Map<string, { path: string; format: string }>();
  const seen = new Set(vm.images.map(({ path }) => path));
  for (const named of vm.images) {
    let image: ChainImage = named;
    while (seen.size < MAX_CHAIN_LENGTH) {
      const granted = await grantImage(shell, vm, image, by);
      const below = granted === null ? null : await backingImageOf(shell, vm, image);
      if (granted === null || below === null) break;
      if (below.isCertain && below.format !== undefined && exportOf(vm.marks, below.path))
        found.set(image.path, { path: below.path, format: below.format });
      if (seen.has(below.path)) break;
      seen.add(below.path);
      image = { ...below, isChosenByVm: granted.wasWritable || image.isChosenByVm === true };
    }
  }
  return found;
}

/** Returns null if the image is not on one of the VM's exports, or is a medium that the VM must do without. */
export async function grantImage(
  shell: HostShell,
  { vm, number, marks }: StorageVm,
  image: ChainImage,
  by: Arrival["by"],
  timeoutMs = OPEN_TIMEOUT_MS,
): Promise<{ wasWritable: boolean } | null> {
  const nfsExport = exportOf(marks, image.path);
  if (nfsExport === undefined) return null;
  const values = accessValues(by, privatePath(number, image.path), image, nfsExport, number);
  if (image.isChosenByVm === true) values.push(VM_USER_FIRST, VM_USER_LAST);
  const { exitCode, output } = await shell.attempt("access", values, timeoutMs).catch((error: unknown) => {
    if (!(error instanceof QuorateError) || error.code !== "TOOL_FAILED") throw error;
    throw new QuorateError(
      "TOOL_FAILED",
      `${vm} cannot use its disk: the NFS server ${nfsExport.address} did not open ${image.path} within ${timeoutMs / 1000} s.`,
      "After its restart a server opens no file for up to 90 s. If this lasts longer, check the server.",
    );
  });
  if (exitCode === 0) return { wasWritable: output.includes("was-writable") };
  if (image.isMedium) return null;
  const { message, remedy } = accessProblem(exitCode, image, nfsExport, number);
  throw new QuorateError("TOOL_FAILED", `${vm} cannot use its disk: ${message}.`, remedy);
}

/** Ends the access that other VMs have through an image's group. No earlier process of the VM may still need it. */
export async function ungroupImages(shell: HostShell, { number, marks, images }: StorageVm): Promise<void> {
  const own = images.filter(
    ({ path, isWritten, isShareable }) => isWritten && isShareable !== true && exportOf(marks, path),
  );
  const files = own.map(({ path }) => privatePath(number, path));
  await shell.run("ungroup", [vmUser(number), libvirtAccount().group, ...files], OPEN_TIMEOUT_MS);
}

/** The arguments of access.sh. `check` only predicts what a start would achieve. */
export function accessValues(
  action: Arrival["by"] | "check",
  file: string,
  { isWritten }: HostImage,
  { version }: NfsExport,
  number: number,
): (string | number)[] {
  return [
    action,
    file,
    isWritten ? "rw" : "r",
    vmUser(number),
    version,
    libvirtAccount().group,
    mountsDirectoryOf(number),
  ];
}

export function accessProblem(exitCode: number, image: HostImage, nfsExport: NfsExport, number: number) {
  const [user, onServer] = [vmUser(number), quotedForShell(pathOnServer(nfsExport, image.path))];
  if (exitCode === Access.missing)
    return {
      message: `${image.path} does not exist, or the VM's user ${user} may not enter its directory`,
      remedy: `Check it on the NFS server ${nfsExport.address}: namei -l ${onServer}`,
    };
  if (exitCode === Access.leavesMount)
    return {
      message: `${image.path} leads through a symbolic link out of the VM's own mount, so no gate would cover its writes`,
      remedy: `Define the VM again with the path that this prints: realpath ${quotedForShell(image.path)}`,
    };
  if (exitCode === Access.otherVm)
    return {
      message: `a header that the VM can have written names ${image.path} as a backing image, which is a disk of another VM`,
      remedy: `If you did not set that, treat the VM as compromised. If you did, name the image in a <backingStore> of the definition, or run on the NFS server ${nfsExport.address}: setfacl --modify user:${user}:r ${onServer}`,
    };
  const command = image.isWritten ? `chown ${user} ${onServer}` : `chmod o+r ${onServer}`;
  const aclPackage = nfsExport.version === "3" ? "acl" : "nfs4-acl-tools";
  const install = exitCode === Access.needsAclTool ? `Install ${aclPackage} on every host, or run` : "Run";
  return {
    message: `the VM's user ${user} may not ${image.isWritten ? "write" : "read"} ${image.path}, and this host cannot change that`,
    remedy: `${install} on the NFS server ${nfsExport.address}: ${command}`,
  };
}

/** The format is never guessed, because a guest can write any header into a raw image. */
async function backingImageOf(
  shell: HostShell,
  { number }: StorageVm,
  image: HostImage,
): Promise<(HostImage & { isCertain: boolean }) | null> {
  if (image.format !== "qcow2" || image.hasBackingStore) return null;
  const info = [
    "qemu-img",
    "info",
    "--force-share",
    "--output=json",
    "-f",
    "qcow2",
    privatePath(number, image.path),
  ];
  const { exitCode, output } = await runTool(shell.context, [...asUser(vmUser(number)), ...info], {
    timeoutMs: OPEN_TIMEOUT_MS,
    signal: shell.signal,
    isLowPriority: true,
  });
  // libvirt reports a broken image better than this could.
  if (exitCode !== 0) return null;
  const { "backing-filename": name, "backing-filename-format": format } = ImageInfoSchema.parse(
    JSON.parse(output),
  );
  if (name === undefined) return null;
  // libvirt writes the path under which the VM had opened the image into the header of a snapshot.
  const path = posix.resolve(posix.dirname(image.path), withoutPrivatePaths(name));
  // A colon may belong to a protocol, and what ".." means depends on symbolic links.
  const isCertain = !name.includes(":") && !name.split("/").includes("..");
  return { path, type: "file", isWritten: false, isCertain, ...(format === undefined ? {} : { format }) };
}

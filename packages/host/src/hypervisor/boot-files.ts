import { basename, join } from "node:path";
import { type Element, XMLSerializer } from "@xmldom/xmldom";
import type { HostContext } from "../tools/host-context.ts";
import { runTool } from "../tools/run-tool.ts";
import { parseDomain } from "../definition/parse-domain.ts";
import { child, children } from "../definition/disk-layers.ts";
import { vmNumber, vmUser } from "../definition/vm-number.ts";

/**
 * Libvirt gives a kernel, initrd, device tree or ACPI table to the user of the VM that boots from it, and refuses it to every
 * other user until that VM ends. Each managed VM has its own user, so each boots from its own copies. They have the same
 * path on every host, because the target of a live migration opens what the source had.
 */
const COPIES_DIRECTORY = "/var/lib/libvirt/qemu/quorate-boot";
const COPY_TIMEOUT_MS = 60_000;
/**
 * `install` replaces the file, which discards the owner that libvirt recorded on an earlier copy. Ubuntu's, from uutils,
 * refuses an owner without an account.
 */
const COPY_SCRIPT = 'install -D --mode=0400 -- "$1" "$2"; chown -- "$3" "$2"';

function directoryOf(name: string): string {
  return join(COPIES_DIRECTORY, basename(name));
}

function bootFilesOf(domain: Element): (readonly [string, Element])[] {
  const os = child(domain, "os");
  if (os === null) return [];
  const files = ["kernel", "initrd", "shim", "dtb"].flatMap((tag) =>
    children(os, tag).map((each) => [tag, each] as const),
  );
  const tables = children(os, "acpi").flatMap((acpi) => children(acpi, "table"));
  return [...files, ...tables.map((table, index) => [`table${index}`, table] as const)];
}

/**
 * Copies the boot files of this definition, and returns it with the paths of the copies. A file that cannot be copied keeps
 * its path: a container does not see the host's files, and libvirt itself reports one that is missing.
 */
export async function copyBootFiles(context: HostContext, name: string, xml: string): Promise<string> {
  const domain = parseDomain(xml, name);
  const files = bootFilesOf(domain);
  if (files.length === 0) return xml;
  const user = String(vmUser(vmNumber(child(domain, "uuid")?.textContent?.trim() ?? "")));
  for (const [role, element] of files) {
    const [original, copy] = [element.textContent?.trim() ?? "", join(directoryOf(name), role)];
    if (!original.startsWith("/")) continue;
    const install = ["sh", "-ec", COPY_SCRIPT, "install", original, copy, user];
    const { exitCode } = await runTool(context, install, {
      timeoutMs: COPY_TIMEOUT_MS,
      ownGroup: true,
      isLowPriority: true,
    });
    if (exitCode === 0) element.textContent = copy;
  }
  return new XMLSerializer().serializeToString(domain);
}

/** Returns the definition with the paths that `copyBootFiles` gives it, and copies nothing. */
export function withBootFileCopies(xml: string): string {
  const domain = parseDomain(xml, "the definition");
  const directory = directoryOf(child(domain, "name")?.textContent?.trim() ?? "");
  for (const [role, element] of bootFilesOf(domain))
    if (element.textContent?.trim().startsWith("/") === true) element.textContent = join(directory, role);
  return new XMLSerializer().serializeToString(domain);
}

export function bootFilePaths(domain: Element): string[] {
  return bootFilesOf(domain).map(([, element]) => element.textContent?.trim() ?? "");
}

/** Copies that cannot be removed do no harm: the next start replaces them. */
export async function removeBootFiles(context: HostContext, name: string): Promise<void> {
  await runTool(context, ["rm", "-rf", "--", directoryOf(name)], { isLowPriority: true }).catch(() => null);
}

/**
 * A definition that was taken from libvirt names the copies, which are removed when the VM ends. Returns it with the paths
 * that the VM's `stored` definition has.
 */
export function restoreBootFiles(xml: string, stored: string): string {
  if (!xml.includes(COPIES_DIRECTORY)) return xml;
  const domain = parseDomain(xml, "the definition");
  const originals = new Map(bootFilesOf(parseDomain(stored, "the definition")));
  for (const [role, element] of bootFilesOf(domain))
    if (element.textContent?.startsWith(COPIES_DIRECTORY) === true)
      element.textContent = originals.get(role)?.textContent ?? element.textContent;
  return new XMLSerializer().serializeToString(domain);
}

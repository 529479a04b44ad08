import type { VmRecord } from "@quorate/contracts";

/** The files that the definitions of the other managed VMs name. A definition that cannot be had adds none. */
export async function filesOfOthers(
  vm: string,
  all: readonly { readonly record: Pick<VmRecord, "vm" | "wanted" | "definition"> }[],
  textOf: (digest: string) => Promise<string | null>,
): Promise<Set<string>> {
  const files = new Set<string>();
  for (const { record } of all) {
    // A forgotten VM may be this one under its old name.
    if (record.vm === vm || record.wanted === "undefined") continue;
    const xml = (await textOf(record.definition).catch(() => null)) ?? "";
    // To parse a thousand definitions takes a second. A path that this misses is only examined in vain.
    for (const [, , path = ""] of xml.matchAll(/<source\s[^>]*?(?<=\s)file=(["'])(.*?)\1/g)) files.add(path);
  }
  return files;
}

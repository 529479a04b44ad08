import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { VmRecord } from "@quorate/contracts";
import { attribute, elementsIn, readXml } from "@quorate/host";

/** By the definition's digest. A thousand definitions take a second to parse, and every start of a failover may ask. */
const filesOfDefinition = new Map<string, readonly string[]>();

/** The files that the definitions of the other managed VMs name. A definition that is unavailable adds none. */
export async function filesOfOthers(
  vm: string,
  all: readonly { readonly record: Pick<VmRecord, "vm" | "wanted" | "definition"> }[],
  textOf: (digest: string) => Promise<string | null>,
): Promise<Set<string>> {
  const current = new Set(all.map(({ record }) => record.definition));
  for (const digest of filesOfDefinition.keys()) if (!current.has(digest)) filesOfDefinition.delete(digest);
  const files = new Set<string>();
  for (const { record } of all) {
    // A forgotten VM may be this one under its old name.
    if (record.vm === vm || record.wanted === "undefined") continue;
    const digest = record.definition;
    if (!filesOfDefinition.has(digest)) {
      const xml = await textOf(digest).catch(() => null);
      // This process also renews the gates.
      await yieldToEventLoop();
      if (xml !== null) filesOfDefinition.getOrInsertComputed(digest, () => filesIn(xml));
    }
    for (const path of filesOfDefinition.get(digest) ?? []) files.add(path);
  }
  return files;
}

/** The paths are cloned, because V8 would keep the whole XML in memory for as long as a substring exists. */
function filesIn(xml: string): string[] {
  return structuredClone(
    elementsIn(readXml(xml), "source").flatMap((source) => attribute(source, "file") || []),
  );
}

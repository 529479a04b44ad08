import type { VirshSession } from "./virsh-session.ts";
import { virsh } from "./virsh.ts";

/** How many domains one line dumps. A process per domain would take seconds on a host with hundreds. */
const BATCH_SIZE = 32;
/** The limit for the XML of one batch. A domain with many disks and snapshots has about 100 KiB. */
const OUTPUT_LIMIT_BYTES = 33_554_432;
const ENTITIES: Readonly<Record<string, string>> = {
  "&amp;": "&",
  "&apos;": "'",
  "&quot;": '"',
  "&lt;": "<",
  "&gt;": ">",
};

/**
 * Returns the XML of these domains, as `virsh dumpxml` prints it with `flags`. `handles` are unambiguous names or
 * UUIDs. A domain that has disappeared in the meantime is omitted.
 */
export async function domainXml(
  session: VirshSession,
  handles: readonly string[],
  flags = "",
): Promise<string[]> {
  const found: string[] = [];
  for (let at = 0; at < handles.length; at += BATCH_SIZE) {
    const batch = handles.slice(at, at + BATCH_SIZE).map((handle) => `dumpxml ${flags} '${handle}'`);
    // virsh exits with the status of its last command, and `hostname` does not fail because of a missing domain.
    const line = [...batch, "hostname"].join("; ");
    const parts = await session.run({
      line,
      parse(text) {
        const whole = domainsIn(text);
        return whole.length === batch.length ? whole : null;
      },
      runSeparately: async (context, options) =>
        domainsIn(await virsh(context, options, [line], OUTPUT_LIMIT_BYTES)),
    });
    found.push(...parts);
  }
  return found;
}

export function domainsIn(text: string): string[] {
  return [...text.matchAll(/^<domain [^]*?^<\/domain>$/gm)].map(([xml]) => xml);
}

/** Returns the domain's name, or null if this is the XML of an inactive domain. */
export function nameOfRunning(xml: string): string | null {
  if (!/^<domain [^>]*\bid='/.test(xml)) return null;
  const name = /^ {2}<name>(.*)<\/name>$/m.exec(xml)?.[1];
  return name?.replaceAll(/&\w+;/g, (entity) => ENTITIES[entity] ?? entity) ?? null;
}

/** Returns the domain's UUID. Its metadata and comments may name others. */
export function uuidOf(xml: string): string | null {
  const own = xml.replaceAll(/<!--[^]*?-->|<metadata[\s>][^]*?<\/metadata>/g, "");
  return /<uuid>\s*([\da-f-]{36})\s*</i.exec(own)?.[1]?.toLowerCase() ?? null;
}

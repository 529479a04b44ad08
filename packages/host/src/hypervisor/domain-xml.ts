import { attribute, descendant, readFirstChildren, textAt } from "../definition/xml-elements.ts";
import type { DomainIdentity } from "./hypervisor.ts";
import type { VirshSession } from "./virsh-session.ts";
import { virsh } from "./virsh.ts";

/** How many domains one line dumps. A process per domain would take seconds on a host with hundreds. */
const BATCH_SIZE = 32;
/** The limit for the XML of one batch. A domain with many disks and snapshots has about 100 KiB. */
const OUTPUT_LIMIT_BYTES = 33_554_432;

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

/** Splits virsh's output into its documents, byte for byte. */
export function domainsIn(text: string): string[] {
  return [...text.matchAll(/^<domain [^]*?^<\/domain>$/gm)].map(([xml]) => xml);
}

/** Takes XML that libvirt has printed. It is fast enough for all the domains of a host. */
export function identityOf(xml: string): DomainIdentity & { readonly isRunning: boolean } {
  const domain = readFirstChildren(xml, "domain", "metadata", "memory");
  return {
    name: descendant(domain, "name")?.textContent ?? "",
    uuid: textAt(domain, "uuid"),
    isRunning: attribute(domain, "id") !== "",
  };
}

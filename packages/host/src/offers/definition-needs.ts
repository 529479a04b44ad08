import { randomUUID } from "node:crypto";
import type { Element } from "@xmldom/xmldom";
import { completeDomain } from "../definition/complete-definition.ts";
import { withoutErrorDefaults } from "../definition/error-defaults.ts";
import { domainText, parseDomain } from "../definition/parse-domain.ts";
import { readDomain } from "../definition/read-definition.ts";
import { resolveDomain } from "../definition/resolve-definition.ts";
import type { LibvirtObjects } from "../hypervisor/host-resources.ts";
import { requirementsOfDomain } from "./requirements.ts";

interface DefiningHost {
  readonly resources: LibvirtObjects;
  readonly sharedMounts: readonly string[];
  /** Adds the storages' marks, which tell which disks are shared, and which exist only once the VM starts. */
  mark(domain: Element): Promise<unknown>;
}

/**
 * Returns what an operator's XML would be stored as on this host, and what it would then require. It is parsed only
 * once. Throws QuorateError.
 */
export async function definitionNeeds(given: string, host: DefiningHost) {
  const domain = parseDomain(withoutErrorDefaults(given), "the definition");
  await resolveDomain(domain, host.resources);
  await completeDomain(domain, () => Promise.resolve(randomUUID()));
  await host.mark(domain);
  return {
    xml: domainText(domain),
    parsed: readDomain(domain, "the definition", host.sharedMounts),
    requirements: requirementsOfDomain(domain),
  };
}

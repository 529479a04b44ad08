import { type DiscoveredDomain, printable } from "@quorate/contracts";
import { discoverDomains, type NodeDirs } from "@quorate/queries";
import { inspectThisHost } from "../../inspect-host.ts";
import type { NamingOutput } from "../../naming-output.ts";
import type { CommandResult } from "../../output.ts";
import { domainLines, domainTable } from "./domain-table.ts";
import { forecastOf, withForecasts } from "./failover-forecast.ts";
import { nodeNamed, withVms } from "./vms.ts";

const withoutXml = ({ xml: _xml, ...domain }: DiscoveredDomain) => domain;

/** Lists the unmanaged libvirt domains of this node, or of the one named. */
export async function discoverVms(
  paths: NodeDirs,
  wanted: string | undefined,
  output: NamingOutput,
): Promise<CommandResult> {
  return withVms(paths, async (bus, { nodeId }) => {
    const node = wanted === undefined ? nodeId : await nodeNamed(bus, nodeId, wanted);
    const { domains: found, clashes = [] } = await discoverDomains(bus, node);
    const domains = await withForecasts(bus, node, found);
    output.keep(domains.map(({ name }) => name));
    const json = {
      node,
      domains: domains.map(withoutXml),
      ...(clashes.length === 0 ? {} : { clashes }),
    };
    const table = domains.length === 0 && clashes.length > 0 ? "" : domainTable(node, domains, output.hosts);
    const lacks = clashes.map(({ what, remedy }) => `Node ${node} lacks ${what}. ${remedy}\n`);
    return { json, text: printable(table + lacks.join("")) };
  });
}

/** Lists this host's domains before it is a node. */
export function discoverWithoutNode(): CommandResult {
  const found = (inspectThisHost("discover") as { domains: DiscoveredDomain[] }).domains;
  const domains = found.map((domain) => ({ ...domain, failover: forecastOf(domain, null, null) }));
  return { json: { domains: domains.map(withoutXml) }, text: printable(domainLines(domains)) };
}

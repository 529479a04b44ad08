import { HostNames, type NodeId, quotedForShell } from "@quorate/contracts";
import { tableLines } from "@quorate/queries";
import type { ForecastDomain as Domain } from "./failover-forecast.ts";

const HEADER = ["NAME", "STATE", "MEMORY", "VCPUS", "AUTOSTART", "FAILOVER", "DISKS"];

/** Formats the table of `quorate vm discover`: each domain, what would prevent its relocation, and how to manage it. */
export function domainTable(node: NodeId, domains: readonly Domain[], hosts = new HostNames([])): string {
  if (domains.length === 0)
    return `There is no unmanaged VM on node ${node}. For another host, use --node.\n`;
  // `vm define` refuses a VM that runs.
  if (!domains.some(({ state, problem }) => state === "off" && problem === null)) return domainLines(domains);
  return `${domainLines(domains)}To let Quorate manage one that is off: quorate vm define --domain NAME --node ${hosts.argument(node)}\n`;
}

export function domainLines(domains: readonly Domain[]): string {
  const [header, ...rows] = tableLines([HEADER, ...domains.map(cellsOf)]);
  const lines = domains.flatMap((domain, index) => [rows[index], ...remarksOn(domain)]);
  return `${[header, ...lines].join("\n")}\n`;
}

function cellsOf({ name, state, autostart, persistent, failover, meaning: parsed }: Domain): string[] {
  const disks = (parsed?.disks ?? []).map(({ target, source }) => `${target} ${source}`).join(", ");
  const started = autostart ? "yes" : "no";
  const memory = parsed === null ? "?" : `${parsed.memoryMib} MiB`;
  const vcpus = parsed === null ? "?" : String(parsed.vcpus);
  return [name, state, memory, vcpus, persistent ? started : "transient", failover.verdict, disks];
}

function remarksOn({ name, state, meaning: parsed, problem, failover }: Domain): string[] {
  return [
    ...(problem === null ? [] : [`cannot be managed: ${problem}`]),
    ...(parsed?.obstacles ?? []).map(
      (obstacle) => `not started elsewhere while its host is silent: ${obstacle}`,
    ),
    ...failover.reasons.filter((reason) => reason !== problem && parsed?.obstacles.includes(reason) !== true),
    ...(state === "off" || problem !== null
      ? []
      : [
          `it is running; to manage it without a restart, run on its host: quorate vm adopt ${quotedForShell(name)}`,
        ]),
    ...(problem === null && parsed?.disks.some(({ kind }) => kind === "local") === true
      ? [`to give its local disks failover too: quorate vm adopt ${quotedForShell(name)} --replicate`]
      : []),
  ].map((remark) => `  ${remark}`);
}

import type { ClusterConfig, NodeConfig } from "@quorate/contracts";
import type { ConfSection } from "./syntax/document.ts";
import { lastKey, sectionsNamed } from "./syntax/document.ts";
import { Findings } from "./validate/findings.ts";
import type { ReadConfig } from "./validate/validate.ts";
import { interfaceSections, linksOf, nodeSections } from "./members.ts";
import { CONFIG_REFERENCE } from "./reference/reference.ts";
import { timingOf } from "./timing.ts";
import { TypedSection } from "./validate/typed-section.ts";
import type { TypedValue } from "./values/checked-value.ts";
import { vmOfSection } from "./edit/vm-rules.ts";

/** One line of `quorate config show --effective`. */
export interface ShownValue {
  readonly path: string;
  readonly value: string;
  /** `line N`, `default`, or `derived` for a value that is computed from others. */
  readonly origin: string;
  /** Describes the effect of a default that does less than the same value would if the file set it. */
  readonly note?: string;
}

type Computed = Readonly<Record<string, string | undefined>>;

/** Returns all effective values in a fixed order, including defaults and derived values. */
export function shownValues(read: ReadConfig): ShownValue[] {
  const { config, document } = read;
  const { root } = document;
  const { heartbeatMs, leaseMs, permitMs } = timingOf(config.tokenMs);
  const rows = [
    ...shown("totem", "totem", sectionsNamed(root, "totem"), { transport: config.transport }),
    derived("totem.heartbeat", `${heartbeatMs} ms`),
    derived("totem.lease", `${Math.floor(leaseMs)} ms`),
    derived("totem.permit", `${permitMs} ms`),
  ];
  const links = linksOf(root);
  for (const ring of config.rings) {
    const link = links[ring.ring];
    const sections = interfaceSections(root).filter((section) => linkOf(section) === link);
    const computed = { linknumber: String(link), mcastaddr: ring.mcastaddr };
    rows.push(...shown(`totem.interface[${ring.ring}]`, "totem.interface", sections, computed));
  }
  const sections = new Map(
    nodeSections(root).map((section) => [Number(lastKey(section, "nodeid")?.value), section]),
  );
  for (const node of config.nodes) rows.push(...shownNode(sections.get(node.id), links, node));
  rows.push(
    ...shown("quorum", "quorum", sectionsNamed(root, "quorum"), {}),
    derived("quorum.total_votes", String(config.totalVotes)),
    derived("quorum.quorum", String(config.quorumVotes)),
  );
  for (const [index, section] of sectionsNamed(root, "cluster_ip").entries()) {
    const computed = { CloudMask: String(config.clusterIps[index]?.prefixLength ?? "") };
    rows.push(...shown(`cluster_ip[${index}]`, "cluster_ip", [section], computed));
    for (const [at, route] of sectionsNamed(section, "route").entries()) {
      const via = config.clusterIps[index]?.gateway;
      rows.push(...shown(`cluster_ip[${index}].route[${at}]`, "cluster_ip.route", [route], { via }));
    }
  }
  rows.push(
    ...shown("ihttpd", "ihttpd", sectionsNamed(root, "ihttpd"), { count: String(config.ihttpdPorts.length) }),
  );
  if (config.managedService.kind === "none") rows.push(row("managed_service", "none", "default"));
  else rows.push(...shown("managed_service", "managed_service", sectionsNamed(root, "managed_service"), {}));
  rows.push(...shownVms(root, config));
  if (config.twoNode !== undefined)
    rows.push(...shown("fencing", "fencing", sectionsNamed(root, "fencing"), {}));
  const devices = sectionsNamed(root, "fencing").flatMap((section) => sectionsNamed(section, "device"));
  for (const device of devices) {
    const node = lastKey(device, "node")?.value ?? "?";
    rows.push(...shown(`fencing.device[${node}]`, "fencing.device", [device], {}));
  }
  const watchdogs = sectionsNamed(root, "fencing").flatMap((section) => sectionsNamed(section, "watchdog"));
  if (watchdogs.length > 0) rows.push(...shown("fencing.watchdog", "fencing.watchdog", watchdogs, {}));
  rows.push(
    ...shown("bus", "bus", sectionsNamed(root, "bus"), {}),
    ...shown("console", "console", sectionsNamed(root, "console"), {
      port: String(config.console?.port ?? 0),
    }),
    ...shown("paths", "paths", sectionsNamed(root, "paths"), {
      lock_file: "in the run directory",
      relocated_marker: "in the run directory",
    }),
    ...shown("automation", "automation", sectionsNamed(root, "automation"), { disarmed_until: "armed" }),
  );
  return rows;
}

/** The text of `quorate config show --effective`: three columns. */
export function renderShow(read: ReadConfig): string {
  const rows = shownValues(read);
  const pathWidth = Math.max(...rows.map(({ path }) => path.length));
  const valueWidth = Math.min(40, Math.max(...rows.map(({ value }) => value.length)));
  const lines = rows.map(
    ({ path, value, origin, note }) =>
      `${path.padEnd(pathWidth)}  ${value.padEnd(valueWidth)}  ${origin}${note === undefined ? "" : ` (${note})`}\n`,
  );
  for (const entry of read.config.notHonoured) {
    lines.push(`${entry.key.padEnd(pathWidth)}  ${"not honoured".padEnd(valueWidth)}  line ${entry.line}\n`);
  }
  return lines.join("");
}

function shownVms(root: ConfSection, config: ClusterConfig): ShownValue[] {
  if (config.machines === undefined) return [row("machines", "none", "default")];
  const sections = sectionsNamed(root, "machines");
  const rows = shown("machines", "machines", sections, { maximum_per_node: "no limit" });
  for (const name of ["storage", "storage_network", "shared_mount", "group"]) {
    const parts = sections.flatMap((section) => sectionsNamed(section, name));
    for (const [index, part] of parts.entries())
      rows.push(...shown(`machines.${name}[${index}]`, `machines.${name}`, [part], {}));
  }
  for (const part of sections.flatMap((section) => sectionsNamed(section, "vm"))) {
    const vm = vmOfSection(part);
    rows.push(...shown(`machines.vm[${vm}]`, "machines.vm", [part], {}));
  }
  return rows;
}

function shownNode(
  section: ConfSection | undefined,
  links: readonly number[],
  node: NodeConfig,
): ShownValue[] {
  const label = `nodelist.node[${node.id}]`;
  const computed: Computed = {
    nodeid: String(node.id),
    ring0_addr: node.addresses[0],
    quorum_votes: String(node.votes),
  };
  return shown(label, "nodelist.node", section === undefined ? [] : [section], computed).map((shownRow) => {
    const ring = /\.ring([0-7])_addr$/.exec(shownRow.path);
    const address = ring === null ? undefined : node.addresses[links.indexOf(Number(ring[1]))];
    if (address === undefined || address === shownRow.value) return shownRow;
    return { ...shownRow, value: `${shownRow.value} (${address})` };
  });
}

/** Returns the honoured keys of one section, in the order of the reference table. */
function shown(
  label: string,
  path: string,
  sections: readonly ConfSection[],
  computed: Computed,
): ShownValue[] {
  const nowhere = { line: 1, column: 1 };
  const typed = new TypedSection(path, sections, new Findings(""), nowhere);
  const rows: ShownValue[] = [];
  for (const reference of CONFIG_REFERENCE) {
    if (reference.section !== path || reference.use !== "honoured") continue;
    const { family, defaultNote: note } = reference;
    const given = family === undefined ? [] : typed.keys().filter((key) => family.test(key));
    const keys =
      family === undefined
        ? [reference.key]
        : new Set([...given, ...Object.keys(computed).filter((key) => family.test(key))]);
    for (const key of [...keys].sort()) {
      const found = typed.get(key);
      if (found !== undefined)
        rows.push(row(`${label}.${key}`, spelled(found.value), `line ${found.entry.line}`));
      else if (computed[key] !== undefined) rows.push(derived(`${label}.${key}`, computed[key]));
      else if (reference.default !== undefined)
        rows.push({
          ...row(`${label}.${key}`, reference.default, "default"),
          ...(note !== undefined && { note }),
        });
    }
  }
  return rows;
}

function linkOf(section: ConfSection): number {
  return Number((lastKey(section, "linknumber") ?? lastKey(section, "ringnumber"))?.value ?? 0);
}

function spelled(value: TypedValue): string {
  if (typeof value === "boolean") return value ? "on" : "off";
  return String(value);
}

function derived(path: string, value: string): ShownValue {
  return row(path, value, "derived");
}

function row(path: string, value: string, origin: string): ShownValue {
  return { path, value, origin };
}

/**
 * Restores the settings that a saved configuration has and the running one lacks. No running setting is replaced or
 * removed.
 */
import { splitVmNames } from "@quorate/contracts";
import { type ConfDocument, type ConfSection, keysOf, lastKey, sectionsNamed } from "../syntax/document.ts";
import { insertSection, setValue, spliced } from "./edit.ts";
import { ruleKeysOfKind, vmOfSection } from "./vm-rules.ts";
import { inMachines, joined, newInMachines } from "./vm-sections.ts";

/** The keys of these sections are restored one by one. */
const BY_KEY = new Set(["machines", "fencing", "console"]);
/**
 * Each of these sections describes one thing, so it is only restored if the running configuration has no such section.
 */
const WHOLE = new Set(["cluster_ip", "managed_service", "ihttpd", "paths"]);
/**
 * These are never restored. The hosts and their votes belong to the running cluster, and a revoked token must stay
 * revoked.
 */
const NEVER = new Set([
  "nodelist",
  "quorum",
  "witness",
  "totem",
  "bus",
  "automation",
  "console.token",
  "console.limited_token",
]);
/** These keys of `machines.vm` refer to hosts. */
const OF_HOSTS = new Set([...ruleKeysOfKind("nodes"), "failback"]);

export interface RestoredSettings {
  readonly document: ConfDocument;
  /** The paths of the restored keys and sections, such as `machines.group`. */
  readonly added: readonly string[];
  /** The paths that differ in the saved configuration but were left unchanged. */
  readonly kept: readonly string[];
}

/**
 * If `isSameHosts` is false, only `machines` is restored, because addresses, services and power devices are specific to
 * hosts. The rules of the VMs in `withoutVms` are left out.
 */
export function withMissingSettings(
  running: ConfDocument,
  saved: ConfDocument,
  isSameHosts: boolean,
  withoutVms: ReadonlySet<string> = new Set(),
): RestoredSettings {
  let document = running;
  const [added, unchanged] = [new Set<string>(), new Set<string>()];
  const add = (path: readonly [string] | readonly [string, string], section: ConfSection) => {
    const parent = path.length === 1 ? undefined : sectionsNamed(document.root, path[0]).at(-1);
    const names = parent === undefined ? path : path.slice(1);
    document = spliced(document, [insertSection(document, parent ?? document.root, names, pairsOf(section))]);
    added.add(path.join("."));
  };
  for (const section of subsectionsOf(saved.root)) {
    const { name } = section;
    if (NEVER.has(name)) continue;
    const present = sectionsNamed(running.root, name);
    if (present.some((each) => contentOf(each) === contentOf(section))) continue;
    if (!isSameHosts && name !== "machines") unchanged.add(name);
    else if (WHOLE.has(name) && present.length === 0) {
      add([name], section);
      for (const inner of subsectionsOf(section)) add([name, inner.name], inner);
    } else if (!BY_KEY.has(name)) unchanged.add(name);
    else {
      // Even an empty `machines` section turns VM management on.
      if (name === "machines" && sectionsNamed(document.root, name).length === 0) add([name], section);
      for (const [key, value] of pairsOf(section)) {
        const now = present.flatMap((each) => lastKey(each, key) ?? []).at(-1);
        if (now === undefined) document = setValue(document, [name, key], value);
        if (now?.value !== value) (now === undefined ? added : unchanged).add(`${name}.${key}`);
      }
      for (const inner of subsectionsOf(section)) {
        const path = `${name}.${inner.name}`;
        if (path === "machines.vm") continue;
        const others = present.flatMap((each) => sectionsNamed(each, inner.name));
        if (NEVER.has(path) || others.some((other) => contentOf(other) === contentOf(inner))) continue;
        if (others.some((other) => isAboutSame(path, other, inner))) unchanged.add(path);
        else add([name, inner.name], inner);
      }
    }
  }
  const rules = missingRules(running, saved, isSameHosts, withoutVms);
  if (rules.sections.length > 0) added.add("machines.vm");
  if (rules.differ) unchanged.add("machines.vm");
  // There may be thousands, so the file is parsed once for all of them.
  document = spliced(document, joined(rules.sections.map((keys) => newInMachines(document, "vm", keys))));
  return { document, added: [...added], kept: [...unchanged] };
}

/** Returns the keys of each section `vm` to add, and whether any saved rule is left out. */
function missingRules(
  running: ConfDocument,
  saved: ConfDocument,
  isSameHosts: boolean,
  withoutVms: ReadonlySet<string>,
) {
  const present = new Map(inMachines(running, "vm").map((each) => [vmOfSection(each), contentOf(each)]));
  const sections: [string, string][][] = [];
  let differ = false;
  for (const section of inMachines(saved, "vm")) {
    if (withoutVms.has(vmOfSection(section))) continue;
    const content = present.get(vmOfSection(section));
    const keys = pairsOf(section).filter(([key]) => isSameHosts || !OF_HOSTS.has(key));
    if (content === undefined && keys.length > 1) sections.push(keys);
    differ ||= content === undefined ? keys.length < pairsOf(section).length : content !== contentOf(section);
  }
  return { sections, differ };
}

/** Returns whether the running section is an edited version of the saved one. */
function isAboutSame(path: string, running: ConfSection, saved: ConfSection): boolean {
  const valueOf = (section: ConfSection, key: string) => lastKey(section, key)?.value ?? "";
  if (path === "fencing.watchdog") return true;
  if (path === "fencing.device") return valueOf(running, "node") === valueOf(saved, "node");
  if (path === "machines.storage_network") return valueOf(running, "network") === valueOf(saved, "network");
  if (path !== "machines.group") return false;
  const members = new Set(splitVmNames(valueOf(running, "members")));
  const shared = splitVmNames(valueOf(saved, "members")).filter((name) => members.has(name)).length;
  // Two VMs cannot be both together and apart.
  return shared >= (valueOf(running, "placement") === valueOf(saved, "placement") ? 1 : 2);
}

function subsectionsOf({ entries }: ConfSection): ConfSection[] {
  return entries.filter((entry) => entry.kind === "section");
}

function pairsOf(section: ConfSection): [string, string][] {
  return keysOf(section).map(({ key, value }) => [key, value]);
}

/** Returns a canonical form of the section that ignores comments, layout and order. */
function contentOf(section: ConfSection): string {
  const inner = subsectionsOf(section).map((each) => `${each.name}{${contentOf(each)}}`);
  return [...pairsOf(section).map((pair) => pair.join(":")), ...inner].sort().join("\n");
}

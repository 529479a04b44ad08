/** Compares configurations by what they set, whatever their comments, order and spelling. */
import { withNodelist } from "./edit/prio.ts";
import { canonicalKey, referenceFor, referenceForSection } from "./reference/reference.ts";
import { type ConfDocument, type ConfKeyValue, type ConfSection, keysOf } from "./syntax/document.ts";
import { checkValue } from "./values/value-types.ts";

/** Values by path, such as `machines.vm[web].hosts`. A section that counts as a whole has the empty value. */
export type Settings = ReadonlyMap<string, string>;

/** Null stands for a setting that is absent. */
export interface SettingChange {
  readonly path: string;
  readonly from: string | null;
  readonly to: string | null;
}

/** The key that tells the sections of one kind apart. Other repeatable sections are told apart by their content. */
const IDENTIFYING_KEYS = new Map([
  ["totem.interface", "linknumber"],
  ["nodelist.node", "nodeid"],
  ["cluster_ip", "address"],
  ["cluster_ip.route", "to"],
  ["machines.vm", "name"],
  ["fencing.device", "node"],
  ["console.token", "name"],
  ["console.limited_token", "name"],
]);

/** No file changes these. */
const OMITTED = new Set(["totem.config_version", "nodelist.node.host_key"]);

const joined = (parent: string, name: string) => (parent === "" ? name : `${parent}.${name}`);

export const prioPath = (node: number) => `nodelist.node[${node}].prio`;

/** The document must be valid. Every node has a `prio`. */
export function settingsOf(document: ConfDocument): Settings {
  const settings = new Map<string, string>();
  const visit = (section: ConfSection, kind: string, plainPath: string) => {
    const keys = new Map(keysOf(section).map((entry) => canonical(kind, entry)));
    const identifying = IDENTIFYING_KEYS.get(kind);
    if (identifying === undefined && referenceForSection(kind)?.repeatable === true) {
      const content = [...keys].map(([key, value]) => `${key}: ${value}`).sort();
      return void settings.set(`${plainPath} { ${content.join("; ")} }`, "");
    }
    const path = identifying === undefined ? plainPath : `${plainPath}[${keys.get(identifying) ?? 0}]`;
    // Even an empty section turns VM management on.
    if (kind === "machines") settings.set(path, "");
    if (kind === "nodelist.node") keys.getOrInsert("prio", referenceFor(kind, "prio")?.default ?? "");
    for (const [key, value] of keys)
      if (key !== identifying && !OMITTED.has(`${kind}.${key}`)) settings.set(joined(path, key), value);
    for (const inner of section.entries)
      if (inner.kind === "section") visit(inner, joined(kind, inner.name), joined(path, inner.name));
  };
  visit(withNodelist(document).root, "", "");
  return settings;
}

function canonical(kind: string, { key, value }: ConfKeyValue): [string, string] {
  const row = referenceFor(kind, key);
  if (row === undefined) return [key, value];
  const checked = checkValue(row.type, key, value);
  if (!checked.ok) return [canonicalKey(row, key), value];
  const { value: typed } = checked;
  return [canonicalKey(row, key), typeof typed === "boolean" ? (typed ? "on" : "off") : String(typed)];
}

export function changesBetween(before: Settings, after: Settings): SettingChange[] {
  return [...new Set([...before.keys(), ...after.keys()])].flatMap((path) => {
    const [from, to] = [before.get(path) ?? null, after.get(path) ?? null];
    return from === to ? [] : { path, from, to };
  });
}

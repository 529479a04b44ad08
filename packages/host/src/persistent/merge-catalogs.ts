import type { CatalogEntry, DomainBaseline, SnapshotCatalog } from "@quorate/contracts";
import { definitionDigest } from "../definition/definition-digest.ts";
import { descendant, readFirstChildren } from "../definition/xml-elements.ts";

/** The link to a parent is removed from the text, because an entry is compared with libvirt's output byte for byte. */
const PARENT_LINES = /^ {2}<parent>\s*<name>.*<\/name>\s*<\/parent>\n/m;

export function keyOf({ kind, name }: CatalogEntry): string {
  return `${kind}/${name}`;
}

export function baselineOf({ entries, current }: SnapshotCatalog): DomainBaseline["catalog"] {
  return {
    digests: Object.fromEntries(entries.map((each) => [keyOf(each), definitionDigest(each.xml)])),
    current,
  };
}

/**
 * Applies to the stored catalog what tools have changed on this host since the baseline. With an empty baseline nothing
 * counts as deleted, so that is the safe state for any interrupted work.
 */
export function mergeCatalogs(
  stored: SnapshotCatalog,
  baseline: DomainBaseline["catalog"],
  local: SnapshotCatalog,
): SnapshotCatalog {
  const { digests } = baselineOf(local);
  const merged = new Map(stored.entries.map((entry) => [keyOf(entry), entry]));
  for (const key of Object.keys(baseline.digests)) if (digests[key] === undefined) merged.delete(key);
  for (const entry of local.entries)
    if (digests[keyOf(entry)] !== baseline.digests[keyOf(entry)]) merged.set(keyOf(entry), entry);
  const current = local.current === baseline.current ? stored.current : local.current;
  return {
    entries: parentsFirst([...merged.values()]),
    current: merged.has(`snapshot/${current}`) ? current : null,
  };
}

/** libvirt refuses an entry whose parent it lacks, and another host may have deleted that parent. */
function parentsFirst(entries: readonly CatalogEntry[]): CatalogEntry[] {
  const open = new Map(entries.map((entry) => [keyOf(entry), entry]));
  const sorted = new Map<string, CatalogEntry>();
  const add = (key: string): void => {
    const entry = open.get(key);
    if (entry === undefined) return;
    open.delete(key);
    const root = readFirstChildren(entry.xml, `domain${entry.kind}`, "domain ");
    const parent = `${entry.kind}/${descendant(root, "parent", "name")?.textContent ?? ""}`;
    add(parent);
    sorted.set(key, sorted.has(parent) ? entry : { ...entry, xml: entry.xml.replace(PARENT_LINES, "") });
  };
  for (const key of open.keys()) add(key);
  return [...sorted.values()];
}

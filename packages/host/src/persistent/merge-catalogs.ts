import type { CatalogEntry, DomainBaseline, SnapshotCatalog } from "@quorate/contracts";
import { definitionDigest } from "../definition/definition-digest.ts";

/** libvirt has printed the XML, so patterns are enough to read it. */
const OWN_NAME = /^ {2}<name>(.*)<\/name>$/m;
const PARENT = /^ {2}<parent>\s*<name>(.*)<\/name>\s*<\/parent>\n/m;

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
  const open = new Map(entries.map((entry) => [`${entry.kind}/${OWN_NAME.exec(entry.xml)?.[1]}`, entry]));
  const sorted = new Map<string, CatalogEntry>();
  const add = (key: string): void => {
    const entry = open.get(key);
    if (entry === undefined) return;
    open.delete(key);
    const parent = `${entry.kind}/${PARENT.exec(entry.xml)?.[1] ?? ""}`;
    add(parent);
    sorted.set(key, sorted.has(parent) ? entry : { ...entry, xml: entry.xml.replace(PARENT, "") });
  };
  for (const key of open.keys()) add(key);
  return [...sorted.values()];
}

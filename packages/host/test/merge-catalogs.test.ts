import type { SnapshotCatalog } from "@quorate/contracts";
import { expect, it } from "vitest";
import { baselineOf, mergeCatalogs } from "../src/persistent/merge-catalogs.ts";

/** Each word is `NAME` or `NAME<PARENT`. The last one is current. */
function catalog(words: string): SnapshotCatalog {
  const entries = (words.match(/\S+/g) ?? []).map((word) => {
    const [name = "", parent] = word.split("<");
    const escaped = (text: string) => text.replaceAll("&", "&amp;");
    const link = parent === undefined ? "" : `  <parent>\n    <name>${escaped(parent)}</name>\n  </parent>\n`;
    return {
      kind: "snapshot" as const,
      name,
      xml: `<domainsnapshot>\n  <name>${escaped(name)}</name>\n${link}</domainsnapshot>`,
    };
  });
  return { entries, current: entries.at(-1)?.name ?? null };
}

it.each([
  ["adds a new snapshot", "a", "a", "a b<a", "a b<a"],
  ["removes a deleted one", "a b<a", "a b<a", "b", "b"],
  ["removes none without a baseline", "a b<a", "", "", "a b<a"],
  ["does not bring back one that another host has deleted", "b", "a b<a", "a b<a", "b"],
  ["keeps what both hosts have added", "a b<a", "a", "a c<a", "a b<a c<a"],
  ["drops the link to a deleted parent", "", "a", "a c<a", "c"],
  ["finds a parent whose name is escaped", "", "", "a&b c<a&b", "a&b c<a&b"],
  ["puts a parent before its child", "b", "b", "a b<a", "a b<a"],
])("%s", (_name, stored, baseline, local, merged) => {
  expect(mergeCatalogs(catalog(stored), baselineOf(catalog(baseline)), catalog(local))).toEqual(
    catalog(merged),
  );
});

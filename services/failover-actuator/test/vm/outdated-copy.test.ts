import type { DefinitionCopy, DesiredVm } from "@quorate/contracts";
import type { StoredRecord } from "@quorate/core-vm";
import { followDisks } from "@quorate/host";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { copyIdOf, refuseOutdatedCopy } from "../../src/vm/commands/outdated-copy.ts";
import type { KnownDefinition } from "../../src/vm/inventory/definitions.ts";

const xmlWith = (device: string) => `<domain>\n  <devices>\n    ${device}\n  </devices>\n</domain>\n`;
const STORED = xmlWith("<graphics type='vnc' passwd='sesame'/>");
const OLD: DefinitionCopy = { of: "aaaa", source: "mine", force: false };

function check(
  copy: DefinitionCopy | undefined,
  last?: DesiredVm["definedFrom"],
  xml = xmlWith("<video/>"),
  stored = STORED,
) {
  const definitions = {
    get: () => Promise.resolve({ xml: stored, digest: "bbbb01".padEnd(64, "0") } as KnownDefinition),
  };
  const current = { node: 2, record: { vm: "web", definition: "bbbb01" } } as StoredRecord;
  return refuseOutdatedCopy(definitions, { xml, copy }, current, last);
}

it.each([
  ["a command", undefined],
  ["another file", { source: "theirs", definition: "bbbb01" }],
  ["a command after this file", { source: "mine", definition: "cccc01" }],
])(
  "refuses an older copy after a change by %s, and shows the differences without a password",
  async (_, last) => {
    await expect(check(OLD, last)).rejects.toMatchObject({
      code: "UNSAFE",
      message: mentioning("remove <graphics", "passwd='…'", "add <video"),
    });
  },
);

it.each([
  ["a current copy", () => check({ ...OLD, of: "bbbb" })],
  [
    "the next edit of the file that was defined last",
    () => check(OLD, { source: "mine", definition: "bbbb01" }),
  ],
  ["an older copy that equals the definition", () => check(OLD, undefined, STORED)],
  ["a forced copy", () => check({ ...OLD, force: true })],
  ["XML of unknown age", () => check(undefined)],
])("accepts %s", async (_, checked) => {
  await expect(checked()).resolves.toBeUndefined();
});

describe("after a snapshot and its merge", () => {
  const disk = (images: string) =>
    xmlWith(`<disk type='file'><driver name='qemu' type='qcow2'/>${images}<target dev='vda'/></disk>`);
  const below = (file: string) => `<backingStore type='file'><source file='${file}'/></backingStore>`;
  const BASE = "<source file='/base'/>";
  const idOf = (xml: string) => copyIdOf({ digest: "a".repeat(64), xml });
  const merged = (xml: string) =>
    [
      disk(`<source file='/top'/>${below("/base")}`),
      disk(`<source file='/base' index='1'/>${below("/template")}`),
    ].reduce((before, live) => followDisks(before, live, before) ?? before, xml);
  const edited = (xml: string, device = "<video/>") => xml.replace("</devices>", `${device}$&`);
  const copied = disk(BASE);

  it("accepts an edited copy, and the next edit of the file that was defined last", async () => {
    await check({ ...OLD, of: idOf(copied) }, undefined, edited(copied), merged(copied));
    await check(OLD, { source: "mine", definition: idOf(copied) }, edited(copied), merged(copied));
  });

  it.each([
    ["another change", copied, merged(edited(copied, "<sound/>"))],
    ["the merge of a backing image that it names", disk(BASE + below("/middle")), merged(copied)],
  ])("refuses a copy that would undo %s", async (_, xml, stored) => {
    await expect(check({ ...OLD, of: idOf(xml) }, undefined, edited(xml), stored)).rejects.toMatchObject({
      code: "UNSAFE",
    });
  });
});

import type { DefinitionCopy, DesiredVm } from "@quorate/contracts";
import type { StoredRecord } from "@quorate/core-vm";
import { mentioning } from "@quorate/testing";
import { expect, it } from "vitest";
import { refuseOutdatedCopy } from "../../src/vm/commands/outdated-copy.ts";
import type { KnownDefinition } from "../../src/vm/inventory/definitions.ts";

const xmlWith = (device: string) => `<domain>\n  <devices>\n    ${device}\n  </devices>\n</domain>\n`;
const STORED = xmlWith("<graphics type='vnc' passwd='sesame'/>");
const OLD: DefinitionCopy = { of: "aaaa", source: "mine", force: false };

function check(copy: DefinitionCopy | undefined, last?: DesiredVm["definedFrom"], xml = xmlWith("<video/>")) {
  const definitions = { get: () => Promise.resolve({ xml: STORED } as KnownDefinition) };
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

import { expect, it } from "vitest";
import { addToRing, parseDocument, removeRing } from "../src/index.ts";

const lines = (...each: string[]) => each.map((line) => `${line}\r\n`).join("");
const file = (inTotem: string[], inNode: string[]) =>
  lines(
    "totem {",
    "  version: 2",
    ...inTotem,
    "}",
    "nodelist {",
    "  node {",
    "    ring0_addr: 10.0.0.1",
    ...inNode,
    "    nodeid: 1",
    "  }",
    "}",
  );
const section = (link: number) => ["  interface {", `    ringnumber: ${link}`, "    mcastport: 5415", "  }"];

function documentOf(text: string) {
  const parsed = parseDocument(text, "cluster.conf");
  if (!parsed.ok) throw new Error("the file is refused");
  return parsed.document;
}

/** corosync leaves such a gap when link 1 is removed. */
const WITH_GAP = file(section(2), ["    ring2_addr: 10.2.0.1"]);

it("removes a ring by its position, with its section", () => {
  expect(removeRing(documentOf(WITH_GAP), 1).text).toBe(file([], []));
});

it("adds a ring after the last link, in the file's layout", () => {
  expect(addToRing(documentOf(WITH_GAP), 2, new Map([[1, "10.3.0.1"]]), 5415).text).toBe(
    file([...section(2), ...section(3)], ["    ring2_addr: 10.2.0.1", "    ring3_addr: 10.3.0.1"]),
  );
});

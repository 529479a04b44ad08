import { expect, it } from "vitest";
import { readStamp, withStamp } from "../../src/commands/vm/definition-stamp.ts";

const XML = "<domain>\n</domain>\n";
const ID = "0123456789abcdef".repeat(2);
const ANNA = { user: "anna", host: "h2", command: "quorate vm define" };
const STAMPED = withStamp(XML, ID);

it("leaves no trace in the definition, also after Windows has saved the file", () => {
  expect(readStamp(STAMPED, "a.xml", ANNA)).toMatchObject({ xml: XML, copy: { of: ID } });
  expect(readStamp(STAMPED.replaceAll("\n", "\r\n"), "a.xml", ANNA).xml).toBe(XML.replaceAll("\n", "\r\n"));
  expect(readStamp(XML, "a.xml", ANNA)).toEqual({ xml: XML });
});

it("replaces a stamp that an older host has stored", () => {
  expect(withStamp(withStamp(XML, "f".repeat(16)), ID)).toBe(STAMPED);
});

it("tells files apart by host and path, and piped XML by its user", () => {
  const sourceOf = (file: string, by: object = {}) =>
    readStamp(STAMPED, file, { ...ANNA, ...by }).copy?.source;
  expect(sourceOf("./a.xml", { user: "berta" })).toBe(sourceOf("a.xml"));
  expect(sourceOf("-", { host: "h4" })).toBe(sourceOf("-"));
  const others = [
    sourceOf("a.xml"),
    sourceOf("b/a.xml"),
    sourceOf("a.xml", { host: "h4" }),
    sourceOf("-"),
    sourceOf("-", { user: "berta" }),
  ];
  expect(new Set(others).size).toBe(others.length);
});

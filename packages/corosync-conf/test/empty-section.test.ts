import { describe, expect, it } from "vitest";
import { parseDocument, printDocument } from "../src/index.ts";

describe("an empty section on one line", () => {
  it.each([
    ["machines { }\n", "machines {\n}\n"],
    ["machines {}", "machines {\n}"],
    ["a {\r\n\tb { }\r\n}\r\nc{\t}\r\n", "a {\r\n\tb {\r\n\t}\r\n}\r\nc{\r\n}\r\n"],
    ["# machines { }\n", "# machines { }\n"],
  ])("is read, and printed as released versions read it: %j", (text, printed) => {
    const parsed = parseDocument(text, "f");
    expect(parsed.ok && printDocument(parsed.document)).toBe(printed);
  });

  it("leaves the numbers of the following lines as they are in the file", () => {
    const parsed = parseDocument("a { }\n  b {    }\nwrong\n", "f");
    expect(parsed).toMatchObject({ ok: false, diagnostics: [{ line: 3, column: 1 }] });
  });
});

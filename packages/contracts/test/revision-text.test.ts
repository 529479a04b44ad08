import * as fc from "fast-check";
import { expect, it } from "vitest";
import { revisionBytes, revisionText } from "../src/revision-text.ts";

// The texts are those that 1.1.0 stores and sends for these bytes.
it.each([
  ["UTF-8 with a byte order mark", "efbbbf23d18fe282acf09f96a7", "\ufeff#\u044f\u20ac\u{1f5a7}"],
  ["Latin-1", "636166e90a", "caf\udce9\n"],
  ["Windows-1251 of which two bytes happen to be UTF-8", "c5b820e8ecff", "\u0178 \udce8\udcec\udcff"],
  ["a cut sequence before a whole one", "e282d18f", "\udce2\udc82\u044f"],
  ["an overlong sequence and an encoded surrogate", "c080edb280", "\udcc0\udc80\udced\udcb2\udc80"],
  ["a stray byte after a character whose second half looks like an escape", "f09f928080", "\u{1f480}\udc80"],
])("carries %s", (_what, hex, text) => {
  expect(revisionText(Buffer.from(hex, "hex"))).toBe(text);
  expect(revisionBytes(text).toString("hex")).toBe(hex);
});

it("carries any bytes through JSON", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
      const sent = JSON.parse(JSON.stringify(revisionText(bytes))) as string;
      expect(revisionBytes(sent).equals(bytes)).toBe(true);
    }),
    { numRuns: 1000 },
  );
});

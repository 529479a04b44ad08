import { expect, it } from "vitest";
import { type Finding, notesText } from "../src/index.ts";

it("prints the notes' common remedy once, and leaves out what is fatal", () => {
  const finding = (host: string, remedy: string, isFatal = false): Finding => {
    return { code: "HOST_UNREACHABLE", host, what: "has a closed port", remedy, isFatal };
  };
  const findings = [
    finding("a", "Use ufw."),
    finding("b", "Use nft."),
    finding("c", "Use ufw."),
    finding("d", "Use ufw.", true),
  ];
  expect(notesText(findings)).toBe(`
Note: a has a closed port.
      c has a closed port.
      Use ufw.

Note: b has a closed port.
      Use nft.
`);
});

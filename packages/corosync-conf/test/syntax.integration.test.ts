import { spawnSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@quorate/testing";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseDocument } from "../src/index.ts";
import { generatedText } from "./arbitrary-text.ts";

test("corosync finds no syntax errors in text that Quorate accepts", async () => {
  const directory = temporaryDirectory();
  const file = join(directory, "f.conf");
  const accepted = generatedText.filter(
    ({ text }) =>
      parseDocument(text, "f").ok && text.split("\n").every((line) => Buffer.byteLength(line) < 511),
  );
  try {
    await fc.assert(
      fc.property(accepted, ({ text }) => {
        writeFileSync(file, text);
        const { stderr, stdout } = spawnSync("corosync", ["-t", "-c", file], {
          encoding: "utf8",
          timeout: 20_000,
        });
        expect(`${stdout}${stderr}`).not.toContain("parser error");
      }),
      { numRuns: 25 },
    );
  } finally {
    rmSync(directory, { recursive: true });
  }
});

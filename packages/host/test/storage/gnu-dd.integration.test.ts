import { execFileSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@quorate/testing";
import { expect, it, onTestFinished } from "vitest";
import { COPY_DATA_SCRIPT } from "../../src/storage/replicated/copy-data.embedded.ts";

it("reads a copy with gnudd on a host whose dd cannot do direct I/O", () => {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  // Debian 12 has neither Ubuntu's dd nor GNU's under that name.
  for (const [name, script] of Object.entries({ dd: "exit 1", gnudd: "printf data" }))
    writeFileSync(join(directory, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const values = ["copy-data", directory, "read", "id", "0", "0", "4"];
  const env = { PATH: `${directory}:/usr/bin:/bin` };
  expect(execFileSync("sh", ["-euc", COPY_DATA_SCRIPT, ...values], { env, encoding: "utf8" })).toBe(
    `${btoa("data")}\n`,
  );
});

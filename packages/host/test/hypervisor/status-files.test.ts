import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { memoryDirectory } from "@quorate/testing";
import { expect, it, onTestFinished } from "vitest";
import { StatusDirectory } from "../../src/hypervisor/status-files.ts";

it("tells every listener of a status file that is written", async () => {
  const path = memoryDirectory("quorate-status-");
  const directory = new StatusDirectory(path);
  onTestFinished(() => {
    directory.close();
    rmSync(path, { recursive: true });
  });
  const told = ["first", "second"].map(
    (name) => new Promise((resolve) => directory.listen(() => resolve(name))),
  );
  writeFileSync(join(path, "web.xml"), "");
  expect(await Promise.all(told)).toEqual(["first", "second"]);
});

import { readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseConfiguration } from "@quorate/queries";
import { renameVmInRules, withMissingSettings } from "@quorate/corosync-conf";
import { afterAll, expect, it } from "vitest";
import { readBackup, writeBackup } from "../src/commands/backup/backup-file.ts";
import { temporaryDirectory, CLUSTER_CONF } from "@quorate/testing";

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));
const backup = {
  cluster: "c",
  madeAt: "now",
  configuration: "ä",
  vms: [{ vm: "a", prio: 3, wasRunning: true, xml: "<x/>" }],
};

it("is readable only by its owner, and is refused with the cause when it is damaged", async () => {
  const file = join(directory, "backup");
  await writeBackup(file, backup);
  await writeBackup(file, backup);
  expect([readBackup(file), statSync(file).mode & 0o777]).toEqual([backup, 0o600]);
  const text = readFileSync(file, "utf8");
  const causes = {
    incomplete: text.slice(0, -9),
    checksum: text.replace('"prio": 3', '"prio": 4'),
    "later version": text.replace("backup 1 ", "backup 2 "),
    "not a backup": CLUSTER_CONF,
  };
  for (const [cause, content] of Object.entries(causes)) {
    writeFileSync(file, content);
    expect(() => readBackup(file)).toThrow(cause);
  }
  await expect(writeBackup(file, backup)).rejects.toMatchObject({ code: "UNSAFE" });
});

it("adds only the settings that are missing, and nothing the second time", () => {
  const read = (text: string) => parseConfiguration(text, "file");
  const group = (members: string) => `group {\nplacement: apart\nmembers: ${members}\n}\n`;
  const saved = read(
    `${CLUSTER_CONF}machines {\nmemory_percent: 80\n${group("a b")}${group("c d")}}\n`,
  ).document;
  const first = withMissingSettings(read(CLUSTER_CONF).document, saved, true);
  expect(read(first.document.text).config.machines).toMatchObject({
    memoryPercent: 80,
    apart: [
      ["a", "b"],
      ["c", "d"],
    ],
  });
  expect(withMissingSettings(first.document, saved, true).added).toEqual([]);
  const changed = renameVmInRules(
    read(first.document.text.replace("percent: 80", "percent: 90")).document,
    "a",
    "new a",
  );
  expect(read(changed.text).config.machines?.apart[0]).toEqual(["b", "new a"]);
  expect(withMissingSettings(changed, saved, true)).toMatchObject({
    added: [],
    kept: ["machines.memory_percent", "machines.group"],
  });
});

import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CLUSTER_CONF, temporaryDirectory } from "@quorate/testing";
import { expect, it, onTestFinished } from "vitest";
import { runProgram } from "./run-program.ts";

it("config check reports all diagnostics at once, including warnings for a refused file", async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const conf = join(directory, "checked.conf");
  const warned = CLUSTER_CONF.replace("expected_votes: 3", "expected_votes: 2");
  writeFileSync(conf, warned);
  const good = await runProgram("config", "check", conf, "--json");
  expect(good.code).toBe(0);
  expect(JSON.parse(good.out)).toMatchObject({ ok: true, diagnostics: [{ severity: "note", line: 7 }] });
  writeFileSync(conf, warned.replace("prio: 99", "prio: high"));
  const refused = await runProgram("config", "check", conf);
  expect(refused.code).toBe(78);
  expect(refused.out).toMatch(
    /checked\.conf:7:\d+: note: .*\n.*checked\.conf:22:9: .*\n.*refused: 1 error\n/,
  );
  const third = "\tnode {\n\t\tring0_addr: 172.31.223.48\n\t\tnodeid: 8\n\t\tprio: 98\n\t}\n";
  expect(warned).toContain(third);
  writeFileSync(conf, warned.replace("expected_votes: 2", "two_node: 1").replace(third, ""));
  const dangerous = await runProgram("config", "check", conf, "--json");
  expect(dangerous.code).toBe(78);
  expect(JSON.parse(dangerous.out)).toMatchObject({
    ok: false,
    diagnostics: [{ severity: "dangerous", line: 7 }, { severity: "warning" }],
    config: { clusterName: "VMmanager" },
  });
});

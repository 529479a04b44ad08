// The guard is not installed here: these tests show that the setup of the pure tests has done that.
import { execFile, spawnSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { chownSync } from "node:fs";
import { connect, createServer } from "node:net";
import { expect, test } from "vitest";
import { takeAttempts } from "../src/purity-guard.ts";

test.each<[string, () => unknown]>([
  ["start a process", () => execFile("true")],
  ["run a process to its end", () => spawnSync("true")],
  ["listen", () => createServer().listen(0, "127.0.0.1")],
  ["connect", () => connect(`${import.meta.filename}.socket`)],
  ["bind a UDP socket", () => createSocket("udp4").bind(0, "127.0.0.1")],
  ["change a file's owner", () => chownSync(import.meta.filename, -1, -1)],
])("a pure test cannot %s", (_what, attempt) => {
  expect(attempt).toThrow("*.integration.test.ts");
  expect(takeAttempts()).toHaveLength(1);
});

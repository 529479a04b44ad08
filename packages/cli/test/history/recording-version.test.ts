import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { QUORATE_VERSION, RECORDING_FORMAT, sealRecording } from "@quorate/runtime";
import { memoryDirectory } from "@quorate/testing";
import { afterAll, expect, it } from "vitest";
import { readRecording } from "../../src/recording/recording-file.ts";

const directory = memoryDirectory("quorate-recording-version-");
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const REFUSAL = expect.objectContaining({ code: "RECORDING_INVALID" });

/** Writes what this version's `quorate record` makes of a service that runs `version`. */
function recordService(version: string, format: number): string {
  const recordedAt = "2026-11-22T12:00:00.000Z";
  const lines = [
    { kind: "service", format, version, build: version, service: "membership", node: 2, recordedAt },
    { kind: "end", steps: 0, decisions: "", state: null },
  ];
  const text = lines.map((line) => `${JSON.stringify(line)}\n`).join("");
  const path = join(directory, "recording.gz");
  writeFileSync(path, sealRecording({ cluster: "test", recordedAt, missing: [] }, [text]));
  return path;
}

it("a service of this build is accepted", () => {
  expect(readRecording(recordService(QUORATE_VERSION, RECORDING_FORMAT), false).services).toHaveLength(1);
});

it("a service of another build is accepted only with --force", () => {
  const path = recordService("1.0.0+20261226.072039.g00000000", RECORDING_FORMAT);
  expect(() => readRecording(path, false)).toThrow(REFUSAL);
  expect(readRecording(path, true).services).toHaveLength(1);
});

it("a service with another format is refused even with --force", () => {
  const path = recordService("0.1.0", 3);
  expect(() => readRecording(path, true)).toThrow(REFUSAL);
});

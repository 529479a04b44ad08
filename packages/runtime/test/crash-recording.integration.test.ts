import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { MAX_CRASH_RECORDINGS, saveCrashRecording } from "../src/recording/crash-recording.ts";
import { crashRecordings, InputRecorder } from "../src/index.ts";

let directory: string;
beforeEach(() => {
  directory = temporaryDirectory();
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

const of = (stateDir: string) => ({ service: "membership", cluster: "C", stateDir });

function stepped(): InputRecorder<{ sum: number }, number> {
  const recorder = new InputRecorder<{ sum: number }, number>({ service: "membership", node: 4 });
  recorder.run({ sum: 0 }, 1, () => ({ state: { sum: 1 } }));
  return recorder;
}

describe("a crash recording", () => {
  it("is not written if the core has taken no step", () => {
    expect(new InputRecorder({ service: "membership", node: 4 }).steps).toBe(0);
    expect(saveCrashRecording(of(directory))).toEqual({ path: null, problem: null });
    expect(readdirSync(directory)).toEqual([]);
  });

  it("is retained only for the first crashes and the newest one of each service", () => {
    stepped();
    const crash = join(directory, "crash");
    mkdirSync(crash);
    const old = (service: string, day: number) => `${service}-2026-01-0${day}T00-00-00-000Z.recording.gz`;
    for (let day = 1; day <= MAX_CRASH_RECORDINGS + 2; day++) {
      for (const service of ["membership", "quorum-evaluator"])
        writeFileSync(join(crash, old(service, day)), "x");
    }
    // This is the leftover of a writer that was killed.
    writeFileSync(join(crash, ".membership.999999999.1.tmp"), "half");
    const { path } = saveCrashRecording(of(directory));
    const left = crashRecordings(directory).filter(({ service }) => service === "membership");
    expect(left.map((one) => one.path)).toEqual([
      ...[1, 2, 3].map((day) => join(crash, old("membership", day))),
      path,
    ]);
    expect(crashRecordings(directory)).toHaveLength(left.length + MAX_CRASH_RECORDINGS + 2);
    expect(readdirSync(crash).filter((name) => name.endsWith(".tmp"))).toEqual([]);
  });

  it("reports a write failure instead of throwing", () => {
    stepped();
    const file = join(directory, "file");
    writeFileSync(file, "");
    const { path, problem } = saveCrashRecording(of(file));
    expect(path).toBeNull();
    expect(problem).toMatch(/ENOTDIR/);
    expect(crashRecordings(file)).toEqual([]);
  });
});

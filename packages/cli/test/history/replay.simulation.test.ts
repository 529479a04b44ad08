/** Records the cores in the simulator the way the services do, and replays the recordings. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { QuorateError } from "@quorate/contracts";
import {
  decodeTagged,
  encodeTagged,
  InputRecorder,
  VM_CORES,
  type VmCore,
  QUORATE_VERSION,
} from "@quorate/runtime";
import { runSeed } from "@quorate/sim";
import { memoryDirectory, mentioning } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { replay } from "../../src/commands/history/recording.ts";
import { recordingBytes } from "../../src/recording/recording-file.ts";
import { runProgram } from "../run-program.ts";

/** This is small, so that a short run fills several segments. */
const SEGMENT_STEPS = 250;
const CORES = [
  ...["membership", "quorum-evaluator", "failover-actuator", "config-distributor"],
  ...["vm-host", "vm-master", "vm-domains"],
];

const directory = memoryDirectory("quorate-replay-");
const path = join(directory, "one.recording.gz");
/** The recordings of each core, one per incarnation, longest first. */
const parts = new Map<string, Uint8Array[]>();
const steps = new Map<string, number>();

function header(cluster = "simulated") {
  return { cluster, recordedAt: "2026-11-22T12:00:00.000Z", missing: [] };
}

beforeAll(async () => {
  const recorders: {
    core: string;
    recorder: Pick<InputRecorder<object, object>, "steps" | "dump" | "forget">;
  }[] = [];
  const recorderOf = <State, Input>(core: string, node: number) => {
    const isOfVms = (VM_CORES as readonly string[]).includes(core);
    const source = isOfVms
      ? { service: "failover-actuator", node, core: core as VmCore }
      : { service: core, node };
    const recorder = new InputRecorder<State, Input>(source, { steps: SEGMENT_STEPS });
    recorders.push({ core, recorder });
    return recorder;
  };
  const short = { faultUs: 10_000_000, healUs: 5_000_000, recorderOf };
  await runSeed({ seed: 1, ...short });
  await runSeed({ seed: 2, ...short, generator: "machines-mixed" });
  const all: Uint8Array[] = [];
  for (const { recorder } of recorders) recorder.forget();
  recorders.sort((one, other) => other.recorder.steps - one.recorder.steps);
  for (const { core, recorder } of recorders) {
    if (recorder.steps === 0) continue;
    const part = await recorder.dump();
    all.push(part);
    parts.set(core, [...(parts.get(core) ?? []), part]);
    steps.set(core, Math.max(steps.get(core) ?? 0, recorder.steps));
  }
  writeFileSync(path, recordingBytes(header(), all));
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

type Line = { kind: string; decided?: Record<string, unknown[]>; state?: object };

/** Writes a recording of one core with one line changed. It uses the first incarnation that has a matching line. */
function changed(core: string, change: (line: Line) => Line | null): string {
  for (const part of parts.get(core) ?? []) {
    const lines = gunzipSync(part).toString("utf8").trimEnd().split("\n");
    const at = lines.findLastIndex((text) => change(decodeTagged(text) as Line) !== null);
    if (at < 0) continue;
    lines[at] = encodeTagged(change(decodeTagged(lines[at] ?? "") as Line));
    const other = join(directory, "changed.recording.gz");
    writeFileSync(other, recordingBytes(header(), [gzipSync(`${lines.join("\n")}\n`)]));
    return other;
  }
  throw new Error(`no life of ${core} has a line to change`);
}

describe("a recording of the simulator's cores", () => {
  it("replays identically for every core, under faults", () => {
    for (const core of CORES) expect(steps.get(core), core).toBeGreaterThan(50);
    const { json, exit, text } = replay(path, false);
    expect(text).not.toContain("NOT EQUAL");
    expect(exit).toBe(0);
    expect(json).toMatchObject({ equal: true });
    // The run was longer than two segments, so older steps were dropped and the replay started from a segment's state.
    expect(Math.max(...steps.values())).toBeLessThanOrEqual(2 * SEGMENT_STEPS);
    expect(Math.max(...steps.values())).toBeGreaterThan(SEGMENT_STEPS);
  });

  it.each([
    ["membership", "effects"],
    ["quorum-evaluator", "effects"],
    ["failover-actuator", "effects"],
    ["config-distributor", "effects"],
    ["vm-host", "effects"],
    ["vm-master", "effects"],
  ])("reveals a core that decides differently: %s", async (core, what) => {
    const other = changed(core, (line) => {
      const list = line.decided?.[what] ?? [];
      return list.length === 0 ? null : { ...line, decided: { ...line.decided, [what]: list.slice(1) } };
    });
    const { code: exit, out } = await runProgram("replay", other);
    expect(exit).toBe(1);
    expect(out).toMatch(/NOT EQUAL at step \d+/);
    expect(out).toContain(core);
    expect(out).toContain(`decision at ${what}`);
    expect(out).toContain("recorded: ");
    expect(out).toContain("input: ");
  });

  it("reveals a different state even if the decisions are equal", async () => {
    const other = changed("config-distributor", (line) =>
      line.kind === "end" ? { ...line, state: { ...line.state, nextAttempt: -1 } } : null,
    );
    const { code: exit, out } = await runProgram("replay", other);
    expect(exit).toBe(1);
    expect(out).toMatch(mentioning("differs", "nextAttempt"));
  });
});

describe("a recording that cannot be used", () => {
  async function refusalError(name: string, bytes: Uint8Array, ...options: string[]): Promise<string> {
    const bad = join(directory, name);
    writeFileSync(bad, bytes);
    const { code: exit, errors: errorText } = await runProgram("replay", bad, ...options);
    expect(exit).toBe(78);
    expect(errorText).toContain("what to do:");
    return errorText;
  }
  const small = () => recordingBytes(header(), [...parts.values()].flat().slice(0, 1));
  const lines = () => gunzipSync(small()).toString("utf8").split("\n");
  const zipped = (edited: string[]) => gzipSync(edited.join("\n"));

  it("is refused with the cause: truncated, edited, not a recording, or missing", async () => {
    const good = small();
    for (const share of [0.1, 0.5, 0.9, 0.999]) {
      expect(await refusalError("cut", good.subarray(0, Math.floor(good.length * share)))).toMatch(
        mentioning("damaged"),
      );
    }
    expect(await refusalError("text", Buffer.from("totem { }"))).toContain("not a recording");
    expect(await refusalError("short", zipped(lines().slice(0, -3)))).toMatch(/line \d+/);
    const edited = lines();
    edited[4] = (edited[4] ?? "").replace(/\d/, "7").replace(/"kind"/, '"kind" ');
    expect(await refusalError("edited", zipped(edited))).toMatch(mentioning("digest"));
    const { code: exit, errors: errorText } = await runProgram("replay", join(directory, "none"));
    expect({ exit, errorText }).toMatchObject({
      exit: 78,
      errorText: expect.stringContaining("cannot be read"),
    });
  });

  it("every single bit flip is refused or changes nothing", () => {
    const tiny = recordingBytes(header(), []);
    const bad = join(directory, "flip");
    for (let bit = 0; bit < tiny.length * 8; bit++) {
      const flipped = Buffer.from(tiny);
      flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      writeFileSync(bad, flipped);
      try {
        // The gzip header has a timestamp and an OS byte, which do not affect the content.
        expect(replay(bad, false).json).toMatchObject({ header: header(), services: [], equal: true });
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        expect(error.code).toBe("RECORDING_INVALID");
      }
    }
  });

  it("of another version is refused, and replayed with --force", async () => {
    const other = join(directory, "other");
    const text = gunzipSync(recordingBytes(header(), [])).toString("utf8");
    expect(text).toContain(`"version":"${QUORATE_VERSION}"`);
    const sealed = await otherVersion(text);
    writeFileSync(other, sealed);
    const { code: exit, errors: errorText } = await runProgram("replay", other);
    expect(exit).toBe(78);
    expect(errorText).toContain("version 9.9.9 recorded it");
    expect((await runProgram("replay", other, "--force")).code).toBe(0);
  });
});

/** Builds the recording with the digest that another version would have written. */
async function otherVersion(text: string): Promise<Uint8Array> {
  const { createHash } = await import("node:crypto");
  const body = `${text.split("\n")[0]}\n`.replace(`"version":"${QUORATE_VERSION}"`, '"version":"9.9.9"');
  const sha256 = createHash("sha256").update(body).digest("hex");
  return gzipSync(`${body}${JSON.stringify({ kind: "seal", lines: 1, sha256 })}\n`);
}

it("a recording lists the services that did not answer", () => {
  const missing = [{ node: 4, service: "membership", why: "It is down." }];
  const bytes = recordingBytes({ ...header(), missing }, []);
  writeFileSync(path, bytes);
  expect(replay(path, false).text).toContain("node 4 membership: not recorded: It is down.");
  expect(readFileSync(path).length).toBe(bytes.length);
});

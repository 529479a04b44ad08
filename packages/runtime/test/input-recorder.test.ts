import { gunzipSync } from "node:zlib";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { decodeTagged, encodeTagged, InputRecorder } from "../src/index.ts";

const leaf = fc.oneof(
  fc.string(),
  fc.double(),
  fc.boolean(),
  fc.bigInt(),
  fc.constantFrom(null, undefined, Number.NaN, Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY, -0),
);
const key = fc.oneof(fc.string(), fc.constantFrom("$map", "$set", "$object", "$bigint", "$", "a"));
const { value } = fc.letrec((tie) => ({
  value: fc.oneof(
    { depthSize: "small", withCrossShrink: true },
    leaf,
    fc.array(tie("value"), { maxLength: 4 }),
    fc.array(fc.tuple(key, tie("value")), { maxLength: 4 }).map((pairs) => new Map(pairs)),
    fc.array(leaf, { maxLength: 4 }).map((items) => new Set(items)),
    fc.dictionary(key, tie("value"), { maxKeys: 4, noNullPrototype: true }),
  ),
}));

describe("tagged JSON", () => {
  it("round-trips values, including those that JSON lacks", async () => {
    await fc.assert(
      fc.property(value, (of) => {
        const text = encodeTagged(of === undefined ? null : of);
        const back = decodeTagged(text);
        expect(back).toEqual(of === undefined ? null : of);
        expect(encodeTagged(back)).toBe(text);
      }),
      { numRuns: 500 },
    );
  });

  it("keeps an undefined member, with which an input resets a field", () => {
    const input = { record: { hold: undefined, vm: "a" } };
    expect(decodeTagged(encodeTagged(input))).toStrictEqual(input);
  });

  it("rejects anything but plain data, and unknown tags", () => {
    expect(() => encodeTagged({ act: () => 1 })).toThrow(TypeError);
    expect(() => encodeTagged({ key: Buffer.from("secret") })).toThrow(TypeError);
    expect(() => decodeTagged('{"$what":1}')).toThrow("$what");
    expect(() => decodeTagged('{"$map":[[1]]}')).toThrow(TypeError);
  });
});

interface Counted {
  readonly sum: number;
  readonly seen: ReadonlyMap<number, number>;
}
const NONE: Counted = { sum: 0, seen: new Map() };
const SOURCE = { service: "test", node: 1 };

function count({ sum, seen }: Counted, add: number) {
  if (add < 0) throw new Error("invariant broken: never less");
  const state: Counted = { sum: sum + add, seen: new Map([...seen, [add, (seen.get(add) ?? 0) + 1]]) };
  return { state, effects: [{ emit: state.sum }] };
}

describe("the recorder", () => {
  async function linesOf(recorder: InputRecorder<Counted, number>) {
    return gunzipSync(await recorder.dump())
      .toString("utf8")
      .trimEnd()
      .split("\n")
      .map((line) => decodeTagged(line) as Record<string, unknown>);
  }

  it("keeps two segments, each with the state before its first step", async () => {
    const recorder = new InputRecorder<Counted, number>(SOURCE, { steps: 10 });
    let state = NONE;
    for (let add = 0; add < 35; add++) ({ state } = recorder.run(state, add, () => count(state, add)));
    expect(recorder.steps).toBe(15);
    const lines = await linesOf(recorder);
    const segments = lines.filter(({ kind }) => kind === "segment");
    expect(segments.map((segment) => (segment["state"] as Counted).sum)).toEqual([190, 435]);
    expect(lines.filter(({ kind }) => kind === "step")[0]).toEqual({
      kind: "step",
      input: 20,
      decided: { effects: [{ emit: 210 }] },
    });
    expect(lines.at(-1)).toMatchObject({ kind: "end", steps: 15, state: { sum: 595, seen: state.seen } });
  });

  it("dumps a snapshot, while further steps reuse the buffer", async () => {
    const recorder = new InputRecorder<Counted, number>(SOURCE, { steps: 100 });
    const take = (adds: number[]) => adds.map((add) => recorder.run(NONE, add, () => count(NONE, add)));
    const before = [...Array(190).keys()];
    take(before);
    const lines = linesOf(recorder);
    take(before.map((add) => add + 1000));
    expect((await lines).flatMap(({ input }) => input ?? [])).toEqual(before);
  });

  it("is bounded in bytes too", () => {
    const recorder = new InputRecorder<object, string>(SOURCE, { bytes: 100_000 });
    const state = {};
    for (let step = 0; step < 1000; step++) recorder.run(state, "x".repeat(1000), () => ({ state }));
    // A segment ends with the batch that fills it.
    expect(recorder.steps).toBeLessThan(2 * (100 + 8));
  });

  it("keeps that bound with steps that are large", () => {
    const recorder = new InputRecorder<object, string>(SOURCE, { bytes: 100_000 });
    const state = {};
    for (let step = 0; step < 100; step++) recorder.run(state, "x".repeat(50_000), () => ({ state }));
    expect(recorder.steps).toBe(4);
  });

  it.each([Buffer.from("secret"), () => 1])(
    "reports that %s cannot be recorded, without disturbing the core",
    async (odd) => {
      const recorder = new InputRecorder<object, unknown>(SOURCE);
      const state = {};
      expect(recorder.run(state, { odd }, () => ({ state, effects: [1] })).effects).toEqual([1]);
      for (let step = 0; step < 20; step++)
        expect(recorder.run(state, "more", () => ({ state, effects: [2] })).effects).toEqual([2]);
      const dump = recorder.dump();
      await expect(dump).rejects.toMatchObject({ code: "RECORDING_INVALID" });
    },
  );

  it("records a step that throws, and rethrows the error", async () => {
    const recorder = new InputRecorder<Counted, number>(SOURCE);
    expect(() => recorder.run(NONE, -1, () => count(NONE, -1))).toThrow("never less");
    const lines = await linesOf(recorder);
    expect(lines[2]).toMatchObject({
      kind: "step",
      input: -1,
      decided: { thrown: expect.stringContaining("never less") },
    });
  });
});

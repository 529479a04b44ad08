import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { until } from "@quorate/testing";
import { afterEach, beforeEach, expect, it } from "vitest";
import { type DiskProbeResult, DiskWatch } from "../src/index.ts";
import { temporaryDirectory } from "./nats-fixture.ts";

let parent: string;
let watch: DiskWatch | undefined;

beforeEach(() => {
  parent = temporaryDirectory();
});
afterEach(() => {
  watch?.stop();
  // A probe that is still in flight may create its file during the removal.
  rmSync(parent, { recursive: true, force: true, maxRetries: 3 });
});

it("reports refused writes at once, and reports the recovery", async () => {
  const directory = join(parent, "state");
  const reported: DiskProbeResult["kind"][] = [];
  watch = new DiskWatch(
    directory,
    () => 60_000,
    ({ kind }) => reported.push(kind),
  );
  await until("it is refused", () => reported.length > 0);
  expect(reported[0]).toBe("refused");
  mkdirSync(directory);
  await until("it is well", () => reported.includes("well"));
});

it("reports a disk as slow if a write exceeds the limit", async () => {
  const reported: DiskProbeResult["kind"][] = [];
  watch = new DiskWatch(
    parent,
    () => 0,
    ({ kind }) => reported.push(kind),
  );
  await until("it is slow", () => reported.includes("slow"));
});

it("counts a disk as saturated from its second slow write, and for a limited time", async () => {
  const saturated: (boolean | undefined)[] = [];
  watch = new DiskWatch(
    parent,
    () => 0,
    () => saturated.push(watch?.isSaturated(60_000)),
  );
  await until("it is saturated", () => saturated.includes(true));
  expect(saturated[0]).toBe(false);
  expect(watch.isSaturated(1)).toBe(false);
});

it("does not blame the disk for a stall of the process itself", async () => {
  const reported: DiskProbeResult["kind"][] = [];
  watch = new DiskWatch(
    parent,
    () => 1500,
    ({ kind }) => reported.push(kind),
  );
  const endMs = performance.now() + 3000;
  while (performance.now() < endMs);
  await until("it has judged", () => reported.length > 0);
  expect(reported[0]).toBe("well");
});

import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { until } from "@quorate/testing";
import { afterEach, beforeEach, expect, it } from "vitest";
import { type DiskAnswer, DiskWatch } from "../src/index.ts";
import { temporaryDirectory } from "./nats-fixture.ts";

let parent: string;
let watch: DiskWatch | undefined;

beforeEach(() => {
  parent = temporaryDirectory();
});
afterEach(() => {
  watch?.stop();
  // A try that is under way may make its file meanwhile.
  rmSync(parent, { recursive: true, force: true, maxRetries: 3 });
});

it("tells at once that writes are refused, and when they are taken again", async () => {
  const directory = join(parent, "state");
  const told: DiskAnswer["kind"][] = [];
  watch = new DiskWatch(
    directory,
    () => 60_000,
    ({ kind }) => told.push(kind),
  );
  await until("it is refused", () => told.length > 0);
  expect(told[0]).toBe("refused");
  mkdirSync(directory);
  await until("it is well", () => told.includes("well"));
});

it("calls a disk slow that takes longer than it may", async () => {
  const told: DiskAnswer["kind"][] = [];
  watch = new DiskWatch(
    parent,
    () => 0,
    ({ kind }) => told.push(kind),
  );
  await until("it is slow", () => told.includes("slow"));
});

it("does not blame the disk for the time in which the process itself stood still", async () => {
  const told: DiskAnswer["kind"][] = [];
  watch = new DiskWatch(
    parent,
    () => 1500,
    ({ kind }) => told.push(kind),
  );
  const endMs = performance.now() + 3000;
  while (performance.now() < endMs);
  await until("it has judged", () => told.length > 0);
  expect(told[0]).toBe("well");
});

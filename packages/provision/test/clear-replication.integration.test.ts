import { spawnSync } from "node:child_process";
import { rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { CLEAR_REPLICATION_MARKER } from "@quorate/contracts";
import { temporaryDirectory } from "@quorate/testing";
import { expect, it, onTestFinished } from "vitest";
import {
  ALLOW_ENCRYPTION_SCRIPT,
  CLEAR_REPLICATION_SCRIPT,
  HOLD_CLEAR_REPLICATION_SCRIPT,
  WITHDRAW_CLEAR_REPLICATION_SCRIPT,
} from "../src/index.ts";

it("a repeated downgrade keeps an earlier run's hold on clear replication, and withdraws only its own request", () => {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const markerAfter = (script: string) => {
    spawnSync("sh", { input: script.replaceAll("/run/quorate", directory) });
    return statSync(join(directory, CLEAR_REPLICATION_MARKER), { throwIfNoEntry: false })?.mtimeMs;
  };
  expect(markerAfter(CLEAR_REPLICATION_SCRIPT)).toBeDefined();
  expect(markerAfter(WITHDRAW_CLEAR_REPLICATION_SCRIPT)).toBeUndefined();
  const heldUntil = markerAfter(HOLD_CLEAR_REPLICATION_SCRIPT);
  expect(heldUntil).toBeGreaterThan(Date.now());
  expect(markerAfter(CLEAR_REPLICATION_SCRIPT)).toBe(heldUntil);
  expect(markerAfter(WITHDRAW_CLEAR_REPLICATION_SCRIPT)).toBe(heldUntil);
  expect(markerAfter(ALLOW_ENCRYPTION_SCRIPT)).toBeUndefined();
});

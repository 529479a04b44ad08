import { rmSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CLEAR_REPLICATION_MARKER } from "@quorate/contracts";
import { temporaryDirectory } from "@quorate/testing";
import { expect, it, onTestFinished } from "vitest";
import { isClearReplicationAsked } from "../../src/vm/upgrade/clear-replication.ts";

it("a request for replication in clear holds until five minutes after its date", () => {
  const runDir = temporaryDirectory();
  onTestFinished(() => rmSync(runDir, { recursive: true }));
  const [marker, date] = [join(runDir, CLEAR_REPLICATION_MARKER), new Date("2026-01-01")];
  writeFileSync(marker, "");
  utimesSync(marker, date, date);
  const isAskedAfter = (minutes: number) =>
    isClearReplicationAsked(runDir, date.getTime() + minutes * 60_000);
  expect([-60, 4, 6].map(isAskedAfter)).toEqual([true, true, false]);
});

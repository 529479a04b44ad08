import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { asRows } from "@quorate/journal-file";
import { decisionOf } from "@quorate/journal-file/test/decision";
import { temporaryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, expect, it } from "vitest";
import { AliveStamp, previousEnd } from "../src/store/unclean-shutdown.ts";

const LAST_MS = Date.UTC(2026, 10, 22);
const [LAST = null] = asRows([decisionOf({ seq: 1, wallMs: LAST_MS })], []);
const BOOT = LAST?.bootId ?? "";
let stateDir: string;

beforeEach(() => {
  stateDir = temporaryDirectory();
});
afterEach(() => rmSync(stateDir, { recursive: true, force: true }));

const factsAfterBoot = () =>
  previousEnd({ last: () => LAST }, { bootId: "next", stateDir, nowMs: LAST_MS + 100_000 })?.facts;

it("a host knows how long it was down, although it had recorded no decision for a while", async () => {
  const stamp = new AliveStamp(stateDir, BOOT);
  for (const ms of [20_000, 30_000, 31_000]) await stamp.renew(ms, LAST_MS + ms);
  expect(factsAfterBoot()).toMatchObject({
    awayMs: 70_000,
    lastAt: new Date(LAST_MS + 30_000).toISOString(),
  });
});

it("claims no time without a stamp of that boot", async () => {
  const untimed = { lastAt: new Date(LAST_MS).toISOString(), lastBoot: BOOT };
  expect(factsAfterBoot()).toEqual(untimed);
  await new AliveStamp(stateDir, "older").renew(0, LAST_MS + 30_000);
  expect(factsAfterBoot()).toEqual(untimed);
  writeFileSync(join(stateDir, "journal.alive"), `${BOOT} 17`);
  expect(factsAfterBoot()).toEqual(untimed);
});

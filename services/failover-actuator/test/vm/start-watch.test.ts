import { rmSync } from "node:fs";
import { mentioning, temporaryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, expect, it } from "vitest";
import { StartWatch } from "../../src/vm/offers/start-watch.ts";

let runDir: string;

beforeEach(() => {
  runDir = temporaryDirectory();
});
afterEach(() => rmSync(runDir, { recursive: true }));

function host() {
  const facts = { full: null as string | null, refusal: null as string | null, tests: 0 };
  const watch = new StartWatch(
    {
      fullDirectory: async () => facts.full,
      testStart: async () => {
        facts.tests += 1;
        return facts.refusal;
      },
    },
    runDir,
  );
  let nowMs = 0;
  const kindsAfter = async (ms: number) => {
    nowMs += ms;
    await watch.refresh(nowMs);
    return watch.refusals.map(({ kind }) => kind);
  };
  return { facts, watch, kindsAfter };
}

it("refuses every VM while a disk is full, until it has room or has started a VM", async () => {
  const { facts, watch, kindsAfter } = host();
  facts.full = "/var/lib/libvirt/qemu";
  expect(await kindsAfter(0)).toEqual(["disk space"]);
  expect(watch.refusals).toMatchObject([{ what: mentioning("/var/lib/libvirt/qemu", "full") }]);
  watch.onStart(true);
  expect(await kindsAfter(60_000)).toEqual([]);
  facts.full = null;
  expect(await kindsAfter(60_000)).toEqual([]);
  facts.full = "/var/lib/libvirt/qemu";
  expect([await kindsAfter(60_000), facts.tests]).toEqual([["disk space"], 0]);
});

it("does not blame the host for a failed start if an empty domain starts", async () => {
  const { facts, watch, kindsAfter } = host();
  watch.onStart(false);
  expect([await kindsAfter(0), await kindsAfter(60_000), facts.tests]).toEqual([[], [], 1]);
});

it("refuses every VM from a failed start on, for as long as an empty domain fails too", async () => {
  const { facts, watch, kindsAfter } = host();
  facts.refusal = "virtlogd is down.";
  expect(await kindsAfter(0)).toEqual([]);
  watch.onStart(false);
  expect([await kindsAfter(1), await kindsAfter(600_000)]).toEqual([
    ["working libvirt"],
    ["working libvirt"],
  ]);
  expect(watch.refusals).toMatchObject([{ remedy: mentioning("virtlogd") }]);
  watch.onStart(true);
  expect(await kindsAfter(60_000)).toEqual([]);
  watch.onStart(false);
  expect(await kindsAfter(1)).toEqual(["working libvirt"]);
  facts.refusal = null;
  expect(await kindsAfter(60_000)).toEqual([]);
});

it("goes on checking a suspect host after a restart, and no other", async () => {
  host().watch.onStart(false);
  const next = host();
  next.facts.refusal = "virtlogd is down.";
  expect(await next.kindsAfter(0)).toEqual(["working libvirt"]);
  next.facts.refusal = null;
  expect(await next.kindsAfter(60_000)).toEqual([]);
  const last = host();
  expect([await last.kindsAfter(0), last.facts.tests]).toEqual([[], 0]);
});

import type { VmDiskLine } from "@quorate/contracts";
import { expect, it } from "vitest";
import { diskProtection, nicProtection, vmLines } from "../src/index.ts";
import { copy, replicated, withReplicated } from "./vm-fixture.ts";

const DISK: VmDiskLine = {
  target: "vda",
  source: "a",
  storage: "s",
  kind: "nbd",
  fencing: "lease",
  isReadOnly: false,
};
const NIC = { mac: "52:54:00:00:00:01", kind: "bridge", source: "vmbr0", isGated: true };

it("calls no device of an unprotected VM protected", () => {
  const verdicts = (unprotected: boolean) =>
    [diskProtection(DISK, { unprotected }), nicProtection(NIC, { unprotected })].map(
      ({ isEnough }) => isEnough,
    );
  expect([verdicts(false), verdicts(true)]).toEqual([
    [true, true],
    [false, false],
  ]);
});

it("calls a replicated disk protected only while both copies are current", () => {
  const isEnough = (second: "current" | "resyncing") => {
    const state = withReplicated([replicated("web", [copy(2, "current"), copy(4, second)])]);
    const line = vmLines(state, state).find(({ replication }) => replication !== undefined);
    return line && diskProtection({ ...DISK, kind: "replicated" }, line).isEnough;
  };
  expect([isEnough("current"), isEnough("resyncing")]).toEqual([true, false]);
});

import type { VmRecord } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { type ImageCommand, planImageCommand } from "../src/domains/image-answers.ts";
import {
  deciderOfStart,
  notPlacedText,
  planToolStart,
  type ToolStart,
} from "../src/domains/start-answers.ts";
import { OURS, recordAt, running } from "./support/host-bench.ts";

const { state, nowUs } = running();
const host = { ...state, config: { ...state.config, followsTools: true } };
const AFTER_LEASE_US = nowUs + 60_000_000;
const storedWith = (change: Partial<VmRecord>) => ({
  node: host.config.node,
  record: { ...recordAt(OURS), ...change },
});
const [RUNNING, STOPPED] = [storedWith({}), storedWith({ wanted: "stopped", released: { to: null } })];

describe("the answer to a tool's start", () => {
  const plain = { end: null, obstacle: null, hasOtherImages: false, hasSavedState: false };
  const plan = (start: Partial<ToolStart>, atUs = nowUs) =>
    planToolStart(host, { stored: STOPPED, purpose: "unknown", ...plain, ...start }, atUs);

  it("is the node's only for a managed VM of this host", () => {
    const all = [STOPPED, { ...STOPPED, node: 99 }, storedWith({ handedBack: { process: null } })];
    expect(all.map((stored) => deciderOfStart(host, stored, nowUs))).toEqual(["node", "hook", "released"]);
    expect(deciderOfStart(state, STOPPED, nowUs)).toBe("hook");
  });

  it.each<[string, Partial<ToolStart>]>([
    ["a restore", { purpose: "restore" }],
    ["a restore right after the save", { purpose: "restore", stored: RUNNING }],
    ["a stopped VM with snapshots", {}],
    ["one that was forced off a moment ago", { stored: RUNNING, end: "destroyed" }],
  ])("never has Quorate boot the VM: %s", (_, start) => {
    expect(plan(start)).toEqual({ refusal: null, onlyByTool: true, requestsStart: true });
    const refused = plan({ ...start, obstacle: "it differs" });
    expect(refused).toMatchObject({ onlyByTool: true, requestsStart: false });
    expect(refused.refusal).toContain("quorate vm start a");
  });

  it("lets Quorate make a plain boot, and restart a running VM whose revert is refused", () => {
    expect(plan({ purpose: "boot", obstacle: "it differs" })).toMatchObject({
      onlyByTool: false,
      requestsStart: true,
    });
    expect(plan({ stored: RUNNING, end: "reverted", obstacle: "it differs" }).onlyByTool).toBe(false);
  });

  it("keeps a running VM from failing over while it is reverted to other images", () => {
    const start = { stored: RUNNING, end: "reverted", hasOtherImages: true } as const;
    expect(plan(start)).toEqual({ refusal: null, onlyByTool: true, requestsStart: true });
  });

  it("requests nothing without a lease", () => {
    expect(plan({ purpose: "boot" }, AFTER_LEASE_US).requestsStart).toBe(false);
  });

  it("says what is kept after a timeout", () => {
    expect(notPlacedText({ vm: "a", purpose: "restore", onlyByTool: true }, null)).toContain(
      "saved state is kept",
    );
  });
});

it.each<[Partial<ImageCommand>, string]>([
  [{}, "hold"],
  [{ needsHold: false }, "pass"],
  [{ needsHold: false, hasProcess: true, stored: storedWith({ storage: "local" }) }, "pass"],
  [{ hold: "idle", stored: storedWith({ hold: { id: "one", node: 1 } }) }, "hold"],
  [{ hold: "busy" }, "another snapshot"],
  [{ hasProcess: true }, "running"],
  [{ stored: { ...STOPPED, node: 99 } }, "this host"],
])("answers libvirt's qemu-img, case %#", (change, answer) => {
  const command = { vm: "a", stored: STOPPED, needsHold: true, hasProcess: false, hold: "none" } as const;
  expect(JSON.stringify(planImageCommand(host, { ...command, ...change }, nowUs))).toContain(answer);
});

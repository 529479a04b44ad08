import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { type ListedVm, planProtect, protectionOutcome } from "../src/commands/protect.ts";
import { planRelease, releaseSentences } from "../src/commands/release.ts";

const WEB = { vm: "web", keeper: 2, state: "running", wanted: "running", unprotected: false };
const listed: ListedVm[] = [
  WEB,
  { ...WEB, vm: "open", unprotected: true },
  { ...WEB, vm: "off", keeper: 4, state: "stopped", wanted: "stopped" },
];

const refusal = (code: string, ...texts: string[]) =>
  expect.objectContaining({ code, message: mentioning(...texts) });

describe("vm protect and vm unprotect", () => {
  const marked = [{ vm: "marked", node: 8 }];
  const chosen = (names: string[] | "all", isWanted: boolean, away: number[] | null = []) =>
    planProtect({ listed, marked, away }, { names, isWanted }).map(({ vm, node }) => `${vm} ${node}`);

  it("take as all VMs those that any host has marked, and those that are not stopped", () => {
    expect(chosen("all", true)).toEqual(["marked 8"]);
    expect(chosen("all", false)).toEqual(["web 2", "open 2"]);
  });

  it("need a master only to unprotect a VM that is protected", () => {
    expect(chosen(["web"], false, [8])).toHaveLength(1);
    expect(() => chosen("all", false, null)).toThrow(refusal("MACHINE_BUSY", "no master"));
    expect(chosen(["open"], false, [8])).toEqual(["open 2"]);
    expect(chosen(["web"], true, null)).toEqual(["web 2"]);
  });

  it("are refused for an unknown VM", () => {
    expect(() => chosen(["web", "nobody"], true)).toThrow(refusal("MACHINE_UNKNOWN", "nobody"));
  });

  it("say of each VM what is known about it if one fails", () => {
    const vms = ["a", "b", "c"].map((vm) => ({ vm, node: 2 }));
    const failures = new Map([
      ["a", { why: "it is being moved" }],
      ["b", { why: "no answer", isUnknown: true }],
    ]);
    expect(() => protectionOutcome(vms, false, failures)).toThrow(
      refusal("MACHINE_BUSY", "a stays protected", "not known whether b", "c on node 2 is unprotected"),
    );
  });
});

describe("vm release", () => {
  const plan = (vm: string, away: number[] | null = [], undo = false) =>
    planRelease({ listed, released: [{ vm: "gone", node: 2 }], away }, { vm, undo });

  it("unprotects only a protected VM that should run, and its undoing protects any other again", () => {
    const changes = (undo: boolean) =>
      ["web", "open", "off", "gone"].filter((vm) => plan(vm, [], undo).changesProtection);
    expect([changes(false), changes(true)]).toEqual([["web"], ["open", "gone"]]);
  });

  it("needs the VM's host, and no other", () => {
    expect(() => plan("off", [8, 4])).toThrow(refusal("MACHINE_BUSY", "Node 4 is away, and off is there"));
    expect(() => plan("gone", [2], true)).toThrow(refusal("MACHINE_BUSY", "gone is there"));
    expect(plan("web", [8]).changesProtection).toBe(true);
    expect([plan("off", [8]), plan("open", [8]), plan("gone", [8], true)].map(({ node }) => node)).toEqual([
      4, 2, 2,
    ]);
  });

  it("is refused for an unknown VM", () => {
    expect(() => plan("nobody")).toThrow(refusal("MACHINE_UNKNOWN", "nobody"));
  });

  it("says what the VM still needs before the release, and when the command is repeated", () => {
    const found = { isRunning: true, dependsOn: ["nfs-client" as const], volumes: [] };
    expect(releaseSentences(plan("web"), found, ["its copies"])).toMatchObject({
      effects: [mentioning("keeps running on node 2"), "its copies", mentioning("NFS client")],
      notes: [mentioning("do not save its memory")],
    });
    expect(releaseSentences(plan("gone"), found, [])).toMatchObject({
      effects: [],
      outcome: [mentioning("released already"), mentioning("NFS client")],
    });
  });
});

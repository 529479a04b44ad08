import { expect, it } from "vitest";
import { linkStateOf, migrationPurposeOf, signalOf } from "../src/incidents/facts.ts";

it.each([
  ["up", { link: "up" }, "vmbr0 has its link again."],
  ["down", { link: "down" }, "vmbr0 is no longer up."],
  ["up", {}, "The link of vmbr0 is up."],
  ["down", {}, "The link of vmbr0 is down."],
  ["missing", {}, "The network interface vmbr0 is missing."],
  ["up", {}, "vmbr0: carrier up."],
])("a link is %s by the facts %j, or else by an earlier release's message: %s", (state, facts, message) => {
  expect(linkStateOf({ code: "CARRIER", facts, message })).toBe(state);
  expect(linkStateOf({ code: "NO_CARRIER", facts, message })).toBeNull();
});

it.each([
  ["SIGKILL", { signal: "SIGKILL", how: "shot" }],
  ["SIGKILL", { how: "killed by SIGKILL" }],
  [null, { how: "exit 1: its helper was killed by SIGKILL" }],
])("a process was killed by %s: %j", (signal, facts) => {
  expect(signalOf({ code: "process_exit", facts, message: "" })).toBe(signal);
});

it.each([
  ["to balance memory", { why: "to balance memory" }, "web moves."],
  ["to balance memory", {}, "web is being live-migrated from node 1 to node 2, to balance memory."],
  ["because it is cut off", {}, "web is moved live from node 1 to node 2, because it is cut off."],
  [
    "to drain it",
    { by: "anna", byHost: "h1", command: "c" },
    "web is being live-migrated from node 1 to node 2, to drain it (anna on h1: c).",
  ],
  [null, {}, "web is being live-migrated from node 1 to node 2."],
])("a migration's purpose is %s: %j %s", (why, facts, message) => {
  expect(migrationPurposeOf({ code: "VM_MOVING", facts, message })).toBe(why);
});

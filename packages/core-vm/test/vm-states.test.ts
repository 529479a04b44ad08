import { readFileSync } from "node:fs";
import type { Reason } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { entryOf } from "../src/master/recognise.ts";
import { changeState, TRANSITIONS } from "../src/master/vm-state.ts";
import { type MasterBench, OLD, record, withRunningVm } from "./support/master-bench.ts";

function changesOf({ recorded }: MasterBench) {
  return recorded.filter(({ code }) => code === "VM_STATE_CHANGED").map(({ facts }) => facts);
}

describe("the state of a VM on the master", () => {
  it("is logged at each change, and not while it lasts", () => {
    const master = withRunningVm({ move: "restart" });
    master.input({ kind: "move", vm: "a", to: 3 });
    master.advance([1, 2, 3]);
    const released = record({ move: "restart", revision: 2, released: { to: null } });
    master.hosts.set(2, { copies: [], records: [released], change: {} });
    master.advance([1, 2, 3]);
    expect(changesOf(master)).toEqual([
      { vm: "a", from: "placed", to: "restarting" },
      { vm: "a", from: "restarting", to: "between-hosts" },
      { vm: "a", from: "between-hosts", to: "placed" },
    ]);
    expect(master.runsAt()).toEqual([3]);
  });

  it("does not change by a transition that is not in the table", () => {
    const entry = entryOf("a", null, OLD);
    const reasons: Reason[] = [];
    expect(() => changeState({ reasons }, entry, { name: "stopping-with-host", owner: 2 })).toThrow(Error);
    expect([entry.state.name, reasons]).toEqual(["unplaced", []]);
  });
});

describe("docs/vm-states.md", () => {
  const page = readFileSync(new URL("../../../docs/vm-states.md", import.meta.url), "utf8");

  it("draws exactly the allowed transitions", () => {
    // Mermaid allows no hyphen in the id of a state.
    const drawn = [...page.matchAll(/^ +(\w+ --> \w+)/gm)].map(([, arrow]) => arrow?.replaceAll("_", "-"));
    const allowed = Object.entries(TRANSITIONS).flatMap(([from, next]) =>
      next.map((to) => `${from} --> ${to}`),
    );
    expect(new Set(drawn)).toEqual(new Set(allowed));
  });

  it("lists each state with the states that may follow it", () => {
    const table = page.split("\n\n").find((block) => block.startsWith("| state |")) ?? "";
    const rows = table.replaceAll("`", "").split("\n").slice(2);
    const listed = rows.map((row) => {
      const cells = row.split("|").map((cell) => cell.trim());
      return [cells[1], cells.at(-2)?.split(", ")];
    });
    expect(Object.fromEntries(listed)).toEqual(TRANSITIONS);
  });
});

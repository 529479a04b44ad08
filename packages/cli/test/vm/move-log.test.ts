import { stateText, vmLines } from "@quorate/queries";
import { describe, expect, it } from "vitest";
import { MoveLog } from "../../src/commands/vm/move-log.ts";
import { known } from "@quorate/queries/test/vm-fixture";

const [web] = vmLines(known(), known()).filter(({ vm }) => vm === "web");
if (web === undefined) throw new Error("the fixture has no VM web");
const line = { ...web, blocked: null };
const failure = { to: 8, why: "REASON", hint: "HINT" };

describe("the log of a command that waits for a move", () => {
  it("prints each failed attempt once, and the same hint only the first time", () => {
    const log = new MoveLog(0);
    const at = (nowMs: number, agoMs: number) =>
      log.lines(line, "running", { ...failure, agoMs }, nowMs).match(/REASON|HINT/g);
    expect([at(1000, 100), at(1250, 340), at(11_000, 50)]).toEqual([["REASON", "HINT"], null, ["REASON"]]);
  });

  it("prints a failure from before the command only if the VM waits", () => {
    const old = { ...failure, agoMs: 5000 };
    expect(new MoveLog(9000).lines(line, "running", old, 10_000)).not.toContain("REASON");
    expect(new MoveLog(9000).lines({ ...line, blocked: "It waits." }, "running", old, 10_000)).toContain(
      "REASON",
    );
  });

  it("prints nothing for the states that a migration passes through at its end", () => {
    const log = new MoveLog(0);
    const at = (state: string, movingTo: number | null) =>
      log.lines({ ...line, state, movingTo }, stateText(state), undefined, 0);
    expect(at("migrating", 8)).not.toBe("");
    expect([at("moved-out", 8), at("ended", 8), at("incoming-complete", null)]).toEqual(["", "", ""]);
  });

  it("prints progress every five seconds", () => {
    const log = new MoveLog(0);
    const sizes = { totalMib: 900, remainingMib: 123, sentMib: 1, sentMibPerS: 1, dirtyMibPerS: 0 };
    const migration = { ...sizes, elapsedMs: 0, round: 1, throttlePercent: 0 };
    const prints = (nowMs: number) =>
      log.lines({ ...line, migration }, "migrating", undefined, nowMs).includes("123");
    expect([0, 250, 4999, 5000].map(prints)).toEqual([true, false, false, true]);
  });
});

import { describe, expect, it } from "vitest";
import { evaluateOperatorFile, type OperatorFileContent } from "../src/index.ts";
import { digestOf, configText, modelTools, refOf } from "./model-config.ts";

const nodes = [{ id: 1, prio: 100 }];
const old = configText(1, nodes, "old");
const running = configText(2, nodes, "running");

function evaluate(content: OperatorFileContent, isCommitted = true) {
  const isKnownDigest = (digest: string) => [old, running].some((text) => digestOf(text) === digest);
  return evaluateOperatorFile(
    { fileName: "cluster.conf", content, ref: refOf(1, running), text: running, isCommitted, isKnownDigest },
    modelTools,
  );
}

describe("the operator's file", () => {
  it("is left alone when it equals the running revision", () => {
    expect(evaluate({ kind: "text", text: running })).toEqual({ write: false, note: null });
  });

  it("is updated after the commit when it is old, missing, or differs only in its version", () => {
    const sameButNumber = configText(1, nodes, "running");
    for (const content of [
      { kind: "missing" as const },
      ...[old, sameButNumber].map((text) => ({ kind: "text" as const, text })),
    ]) {
      expect(evaluate(content)).toEqual({ write: true, note: null });
      expect(evaluate(content, false)).toEqual({ write: false, note: null });
    }
  });

  it("is never overwritten when edited: a valid one is offered for applying, and a broken one is reported", () => {
    const offered = evaluate({ kind: "text", text: configText(1, nodes, "edited") });
    expect(offered).toMatchObject({ write: false, note: { code: "FILE_OFFERED" } });
    expect(offered.note?.message).toContain("quorate config apply cluster.conf");
    const broken = evaluate({ kind: "text", text: "rubbish" });
    expect(broken).toMatchObject({ write: false, note: { code: "FILE_BROKEN" } });
    expect(broken.note?.message).toContain("cluster.conf:1:1");
    expect(evaluate({ kind: "unreadable", message: "EACCES" })).toMatchObject({
      write: false,
      note: { code: "FILE_UNREADABLE" },
    });
  });
});

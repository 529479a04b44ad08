import { receivedCode } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { commitDoubts, versionList } from "@quorate/queries";
import { findVersion } from "../src/commands/config/restore-version.ts";

const refs = (...names: readonly string[]) =>
  names.map((name) => {
    const [term, version, digest = ""] = name.split(".");
    return { ref: { term: Number(term), version: Number(version), digest } };
  });

describe("the history of the configuration", () => {
  it("marks revisions that only a partitioned master stored as never committed", () => {
    // In term 2, versions 5 and 6 never left their master. Term 3 continued from version 4 and reused both numbers.
    const entries = refs("3.6.f", "3.5.e", "3.4.a", "2.6.c", "2.5.b", "2.4.a", "1.4.a");
    const never = "never committed";
    const committed = { term: 3, version: 6, digest: "f" };
    expect(commitDoubts(entries, committed, [])).toEqual([null, null, null, never, never, null, null]);
  });

  it("uses the other nodes' revisions to find those that were superseded during a partition", () => {
    const entries = refs("4.7.g", "3.6.c", "3.5.b");
    const committed = { term: 4, version: 7, digest: "g" };
    expect(commitDoubts(entries, committed, [])).toEqual([null, null, null]);
    const others = refs("4.7.g", "4.6.f", "4.5.b", "3.5.b").map(({ ref }) => ref);
    expect(commitDoubts(entries, committed, others)).toEqual([null, "never committed", null]);
  });

  it("doubts the newest revision until it is known to be committed", () => {
    const [newest, before] = refs("4.9.e", "4.8.d");
    if (newest === undefined || before === undefined) throw new Error("two entries are wanted");
    const doubt = "not known to be committed";
    expect(commitDoubts([newest, before], null, [])).toEqual([doubt, null]);
    expect(commitDoubts([newest, before], before.ref, [])).toEqual([doubt, null]);
    expect(commitDoubts([newest, before], newest.ref, [])).toEqual([null, null]);
  });

  it("finds a revision by number or digest, and prefers a committed one", () => {
    const names = refs("3.6.ffff00", "3.5.eeee00", "3.4.aaaa00", "2.6.cccc00", "2.5.bbbb00");
    const entries = names.map(({ ref }) => ({
      ref,
      storedAt: "",
      from: null,
      reason: { code: receivedCode(""), message: "" },
    }));
    const versions = versionList({ entries, committed: null, elsewhere: [], leftOut: [] });
    const found = (wanted: string) => findVersion(versions, wanted).ref.digest;
    const wanted = ["6", "5", "eeee00", "EEEE00", "cccc00"];
    expect(wanted.map(found)).toEqual(["ffff00", "eeee00", "eeee00", "eeee00", "cccc00"]);
    expect(findVersion(versions, "cccc00").doubt).toBe("never committed");
    for (const absent of ["7", "eeee", "ff00", ""]) expect(() => found(absent)).toThrow(/no version/);
  });
});

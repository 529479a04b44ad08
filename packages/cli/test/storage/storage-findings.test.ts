import type { FenceTestResult, LunBehaviour } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { expect, it } from "vitest";
import { findingLines, findingsOf } from "../../src/commands/storage/test-findings.ts";
import { planTest, type SurveyedHost } from "../../src/commands/storage/test-plan.ts";
import { proveFence, type RunStep } from "../../src/commands/storage/test-proof.ts";

const [ONE = "", TWO = "", SPARE = ""] = ["1", "2", "3"].map((digit) => `naa.${digit.repeat(32)}`);
const USUAL: LunBehaviour = {
  ...{ activePaths: ["/dev/sdb"], standbyPaths: [], unavailablePaths: [] },
  ...{ noPathRetry: 12, hasReservationKey: false, answersAborted: true, timeoutS: 30 },
};
const REQUEST = {
  ...{ own: 1, luns: [ONE, TWO], listed: [], victim: null },
  scratch: { path: "/dev/mapper/spare", luns: [SPARE], volume: "", partition: "" },
};

/** `change` applies to the second LUN. */
function host(node: number, change: Partial<LunBehaviour> = {}): SurveyedHost {
  const luns = [ONE, TWO, SPARE].map((wwid) => ({
    ...{ wwid, ports: ["LIO at 10.0.9.1"], downPaths: [], foreign: null },
    behaviour: { ...USUAL, ...(wwid === TWO ? change : {}) },
  }));
  return { node, luns, isDrained: false, users: [], scratchContent: [] };
}

it("hosts and LUNs that behave alike share their findings", () => {
  expect(findingsOf([ONE, TWO], [host(1), host(2)])).toMatchObject([
    {
      setting: "no_path_retry",
      isWarning: false,
      nodes: [1, 2],
      luns: [ONE, TWO],
      message: mentioning("12"),
    },
    { setting: "tas", isWarning: false, nodes: [1, 2] },
  ]);
});

it.each<[Partial<LunBehaviour>, string, string]>([
  [{ noPathRetry: "queue" }, "no_path_retry", "overrides"],
  [{ noPathRetry: null }, "no_path_retry", "unknown"],
  [{ hasReservationKey: true }, "reservation_key", "reservation_key"],
  [{ unavailablePaths: ["/dev/sdc"] }, "alua", "1 of 2"],
  [{ answersAborted: false, timeoutS: 45 }, "tas", "45 s"],
  [{ answersAborted: null }, "tas", "30 s"],
])("%j is the first finding, a warning that names the host and the LUN", (change, setting, named) => {
  const { findings } = planTest(REQUEST, [host(1), host(2, change)]);
  expect(findings.filter(({ isWarning }) => isWarning)).toMatchObject([{ setting }]);
  expect(findingLines(findings.slice(0, 1), REQUEST.luns).join("\n")).toEqual(
    mentioning("WARNING", "node 2", TWO, named),
  );
});

it("a path on standby is no warning, but a host without an active one is refused", () => {
  const standbyPaths = ["/dev/sdc"];
  expect(planTest(REQUEST, [host(1), host(2, { standbyPaths })]).findings).toContainEqual(
    expect.objectContaining({ setting: "alua", isWarning: false }),
  );
  expect(() => planTest(REQUEST, [host(1), host(2, { standbyPaths, activePaths: [] })])).toThrow(
    expect.objectContaining({ code: "UNSAFE", message: mentioning("node 2", "standby") }),
  );
});

it("an array fails the test if a fenced host keeps its key on a standby port", async () => {
  const array = { isFenced: false, writes: 0 };
  const run: RunStep = async (node, { kind }): Promise<FenceTestResult> => {
    if (kind === "fence") array.isFenced = true;
    if (kind !== "write") return { digest: String(array.writes) };
    if (array.isFenced && node === 2) return { refused: ["/dev/sdb"], standbyWithKey: ["/dev/sdc"] };
    array.writes += 1;
    return { written: ["/dev/sdb"] };
  };
  await expect(proveFence(planTest(REQUEST, [host(1), host(2)]), run)).rejects.toMatchObject({
    code: "UNSAFE",
    message: mentioning("node 2", "/dev/sdc"),
  });
});

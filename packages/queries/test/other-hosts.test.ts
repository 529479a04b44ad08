import { type ErrorCode, QuorateError } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import { expect, it } from "vitest";
import { askOtherHost, recentAnswers } from "../src/status/other-hosts.ts";

it.each<[string, Record<string, ErrorCode>, string[]]>([
  ["a supervisor that restarts is no problem", { supervisor: "BUS_UNREACHABLE" }, []],
  [
    "a missing route is one",
    { supervisor: "BUS_UNREACHABLE", membership: "BUS_UNREACHABLE" },
    ["service_silent"],
  ],
  ["a supervisor that hangs is one", { supervisor: "REQUEST_TIMEOUT" }, ["service_silent"]],
])("of a host that does not answer, %s", async (_, failures, codes) => {
  const request = async (service: string) => {
    const code = failures[service];
    if (code !== undefined) throw new QuorateError(code, "", "");
    return {};
  };
  const { answers, problems } = await askOtherHost({ request } as unknown as Bus, 2);
  expect([answers, problems.map(({ code }) => code)]).toEqual([false, codes]);
});

it("a screen asks a host every few seconds, and waits for it only without a recent answer", async () => {
  const replies: ((code: string) => void)[] = [];
  const request = () =>
    new Promise((resolve) => replies.push((code) => resolve({ problems: [{ code }], gaps: [] })));
  let nowMs = 0;
  const ask = recentAnswers(() => nowMs);
  const shownAt = async (atMs: number) => {
    nowMs = atMs;
    return (await ask({ request } as unknown as Bus, 2)).problems[0]?.code;
  };
  const first = shownAt(0);
  replies[0]?.("first");
  expect([await first, await shownAt(2000), replies.length]).toEqual(["first", "first", 1]);
  expect([await shownAt(4000), await shownAt(5000), replies.length]).toEqual(["first", "first", 2]);
  const late = shownAt(60_000);
  replies[1]?.("second");
  expect([await late, await shownAt(61_000), replies.length]).toEqual(["second", "second", 2]);
});

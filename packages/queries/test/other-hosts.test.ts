import { type ErrorCode, QuorateError } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import { expect, it } from "vitest";
import { askOtherHost } from "../src/status/other-hosts.ts";

it.each<[string, Record<string, ErrorCode>, string[]]>([
  ["an older version is no problem", { supervisor: "BUS_UNREACHABLE" }, []],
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

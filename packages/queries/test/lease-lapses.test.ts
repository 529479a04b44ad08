import { mentioning } from "@quorate/testing";
import { expect, it } from "vitest";
import { lapsesIn } from "../src/lease-lapses.ts";

it("gives each lapse the cause of its own time, and a token unless it was an outage", () => {
  const regained = (wallMs: number, gapMs: number) =>
    ({
      code: "LEASE_REGAINED",
      wallMs,
      message: "",
      facts: { gapMs, tokenMs: 1000, graceMs: 8300 },
    }) as const;
  const lapses = lapsesIn([
    { code: "silent", wallMs: 9900, facts: {}, message: "" },
    regained(10_000, 200),
    { code: "PROCESS_STARVED", wallMs: 10_050, facts: {}, message: "" },
    { code: "silent", wallMs: 40_000, facts: {}, message: "" },
    regained(100_000, 60_000),
    { code: "CARRIER", wallMs: 199_500, facts: {}, message: "The link of vmbr0 is down." },
    { code: "silent", wallMs: 200_500, facts: {}, message: "" },
    regained(202_000, 2000),
  ]);
  expect(lapses).toMatchObject([
    { atMs: 9800, cause: mentioning("CPU"), pausesVms: false, avoidedByTokenMs: 3000 },
    { atMs: 40_000, cause: mentioning("other hosts"), pausesVms: true, avoidedByTokenMs: null },
    { atMs: 200_000, cause: mentioning("link"), avoidedByTokenMs: null },
  ]);
});

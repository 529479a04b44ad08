import { expect, it } from "vitest";
import { lapsesSummary } from "../src/commands/node/lapses.ts";

const lapse = (cause: string, avoidedByTokenMs: number) => ({
  atMs: 0,
  gapMs: 200,
  tokenMs: 1000,
  cause,
  avoidedByTokenMs,
});

it("advises a longer token for a busy host, and not for a fault of the network", () => {
  const [busy, cut] = [lapse("Quorate was busy", 3000), lapse("it did not hear enough other hosts", 10_000)];
  expect(lapsesSummary({ sinceMs: 0, lapses: [cut] })).not.toContain("token");
  expect(lapsesSummary({ sinceMs: 0, lapses: [busy, cut] })).toContain(
    "3000 ms would have avoided 1 of them. Check the network",
  );
});

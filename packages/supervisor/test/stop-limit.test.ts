import { spanMs } from "@quorate/corosync-conf";
import { describe, expect, it } from "vitest";

describe("systemd's stop timeout", () => {
  it.each([
    ["15min\n", 900_000],
    ["1min 30s\n", 90_000],
    ["1h 2min 500ms", 3_720_500],
    ["infinity\n", null],
    ["\n", null],
  ])("is read from %j", (text, ms) => {
    expect(spanMs(text)).toBe(ms);
  });
});

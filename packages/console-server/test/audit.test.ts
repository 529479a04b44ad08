import type { AuditRecord, Reason } from "@quorate/contracts";
import { expect, it, onTestFinished, vi } from "vitest";
import { Audit } from "../src/audit.ts";

const login = (code: AuditRecord["code"], by: string | null, from: string): AuditRecord => ({
  code,
  message: `${by} from ${from}`,
  facts: { by, from },
});

it("counts repeated logins and those from many addresses, and still records other users", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const written: Reason[] = [];
  const audit = new Audit((reason) => void written.push(reason));
  for (let count = 0; count < 1000; count += 1) {
    audit.recordOrCount(login("LOGIN_FAILED", null, `fd00::${count}`));
    audit.recordOrCount(login("CONSOLE_LOGIN", "viewer", "fd00::1"));
  }
  expect(written).toHaveLength(11);
  expect([
    audit.wouldOmit(login("LOGIN_FAILED", null, "::2")),
    audit.wouldOmit(login("LOGIN_FAILED", "anna", "::2")),
  ]).toEqual([true, false]);
  audit.recordOrCount(login("CONSOLE_LOGIN", "anna", "fd00::1"));
  vi.advanceTimersByTime(60_000);
  audit.recordOrCount(login("LOGIN_FAILED", null, "::2"));
  expect(written.slice(11).map(({ facts }) => facts)).toMatchObject([
    { by: "anna" },
    { by: null, count: 990 },
    { by: "viewer", count: 999 },
    { from: "::2" },
  ]);
});

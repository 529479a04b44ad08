import { expect, it } from "vitest";
import { isLoggedOut, logoutOf, LOGOUTS_PER_TOKEN, mergeLogouts } from "../src/index.ts";

it("stays small when one user logs out without end, revives no login, and ends no other user's", () => {
  const logins = Array.from({ length: 1000 }, (_, index) => ({ token: "viewer", untilMs: 10 + 2 * index }));
  const other = { token: "anna", untilMs: 1 };
  const merge = (ended: typeof logins) =>
    ended.reduce((all, login) => mergeLogouts([all, logoutOf(login)], 0), {});
  const all = merge([other, ...logins]);
  expect(merge([...logins.toReversed(), other, other])).toEqual(all);
  expect(Object.values(all).flat()).toHaveLength(LOGOUTS_PER_TOKEN + 1);
  expect([other, ...logins].every((login) => isLoggedOut(all, login))).toBe(true);
  const open = [
    { token: "viewer", untilMs: 2007 },
    { token: "anna", untilMs: 0 },
    { token: null, untilMs: 1 },
  ];
  expect(open.filter((login) => isLoggedOut(all, login))).toEqual([]);
});

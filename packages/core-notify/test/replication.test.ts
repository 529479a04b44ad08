import { expect, it } from "vitest";
import type { Incident } from "../src/index.ts";
import { merged, versionOf } from "../src/replication.ts";

const message = (...doneFor: string[]) => ({ title: "t", lines: [], atMs: 0, doneFor });
const OPEN: Incident = {
  id: "a-1",
  revision: 1,
  isCritical: true,
  vms: [],
  why: null,
  beganAtMs: 0,
  endedAtMs: null,
  items: [],
  receivers: ["mail", "slack"],
  opening: message(),
  closing: null,
};

it("copies of an incident merge in any order to a closed one that waits only for who has nothing", () => {
  const copies = [
    { ...OPEN, revision: 9, opening: message("mail") },
    { ...OPEN, revision: 2, receivers: ["ntfy"], closing: message() },
    { ...OPEN, revision: 2, opening: message("slack"), closing: message("slack") },
  ];
  for (const order of ["012", "021", "102", "120", "201", "210"]) {
    const result = [...order].reduce<readonly Incident[]>(
      (own, at) => merged(own, [copies[Number(at)] ?? OPEN]),
      [],
    );
    expect(result.map(versionOf)).toEqual(["2/mail,ntfy,slack/mail,slack/slack"]);
    expect(merged(result, copies)).toBe(result);
  }
});

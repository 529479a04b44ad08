import { QuorateError, type Verification, type VerificationResult } from "@quorate/contracts";
import { statusOf, vmLines } from "@quorate/queries";
import { copy, replicated, withReplicated } from "@quorate/queries/test/vm-fixture";
import type { Bus } from "@quorate/runtime";
import { CLUSTER_CONF } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import type { Dialogue } from "../../src/commands/replication/dialogue.ts";
import { repairCopies, verifyCopies } from "../../src/commands/replication/verify.ts";
import { diskRows } from "../../src/commands/vm/disk-rows.ts";
import { reply, snapshot } from "../status-fixture.ts";

const CURRENT = [copy(2, "current"), copy(4, "current")];
const EQUAL: VerificationResult = {
  ...{ copies: ["a", "b"], atMs: 0, comparedBytes: 1024 ** 3, differingBytes: 0, zeros: [] },
  ...{ inFlightBytes: 4096, busyBytes: 0, spans: [] },
};
const DIFFERENT: VerificationResult = {
  ...EQUAL,
  differingBytes: 8192,
  zeros: [{ node: 4, bytes: 8192 }],
  spans: [{ volume: 0, offset: 65_536, bytes: 8192 }],
};

/** The host that does the work answers with `ending` after 12 s. */
function cluster(ending: object | null, agrees = true) {
  const [printed, changes]: [string[], string[]] = [[], []];
  let nowMs = 0;
  const request = async (service: string, verb: string, _node: number, body: { isDryRun?: boolean }) => {
    if (service === "config-distributor") return { text: CLUSTER_CONF };
    if (service === "quorum-evaluator") return { quorum: { leader: 2, term: 1, disarmedUntil: null } };
    if (verb === "machines") return withReplicated([replicated("my db", CURRENT)]);
    if (verb !== "replication-verification") {
      if (body.isDryRun !== true) changes.push(verb);
      return { replication: "0a1b2c3d", node: 4, found: DIFFERENT, savedIn: "/images/saved" };
    }
    const progress = { isRepair: false, isWaiting: false, percent: nowMs / 125, remainingMs: 12_000 - nowMs };
    if (nowMs < 12_000) return { progress };
    if (ending === null) throw new QuorateError("REQUEST_TIMEOUT", "No answer.", "Wait.");
    return ending;
  };
  const dialogue: Dialogue = {
    ...{ bus: { request } as unknown as Bus, nodeId: 4, nowMs: () => nowMs },
    print: (lines) => void printed.push(...lines),
    sleep: async (ms) => void (nowMs += ms),
    async confirm(_vm, lines) {
      printed.push(...lines);
      if (!agrees) throw new QuorateError("USAGE", "Nothing was done.", "Answer y.");
    },
  };
  return { dialogue, printed, changes };
}

describe("vm verify", () => {
  it("shows its progress, and succeeds although blocks have changed in flight", async () => {
    const { dialogue, printed } = cluster({ result: EQUAL });
    const { json, exit } = await verifyCopies(dialogue, "my db", { wait: true });
    expect(printed).toContainEqual(expect.stringContaining("(40 %, about 7 s left)"));
    expect([json, exit]).toMatchObject([{ state: "equal", inFlightBytes: 4096 }, 0]);
  });

  it("fails with the place of a lasting difference and both remedies, and repairs nothing", async () => {
    const { dialogue, changes } = cluster({ result: DIFFERENT });
    const { json, text, exit } = await verifyCopies(dialogue, "my db", { wait: true });
    expect([json, exit]).toMatchObject([{ areas: [{ disk: "vda", offset: 65_536, bytes: 8192 }] }, 1]);
    expect(text).toContain("`quorate vm stop 'my db'` and then `quorate vm repair 'my db' --keep 4`");
    expect(text).toMatch(/: quorate vm repair 'my db' --keep 2\n$/);
    expect(changes).toEqual(["machine-verify"]);
  });

  it.each([
    [{ failure: "Input/output error" }, /Input\/output error/],
    [{}, /cancelled/],
    [null, /not known/],
  ])("never calls copies equal without a result (%#)", (ending, message) =>
    expect(verifyCopies(cluster(ending).dialogue, "my db", { wait: true })).rejects.toThrow(message),
  );
});

describe("vm repair", () => {
  it("changes nothing unless the administrator agrees", async () => {
    const { dialogue, changes } = cluster({ result: EQUAL }, false);
    await expect(repairCopies(dialogue, "my db", "2")).rejects.toMatchObject({ code: "USAGE" });
    expect(changes).toEqual([]);
  });

  it("tells where the overwritten blocks are", async () => {
    const { json } = await repairCopies(cluster({ result: EQUAL }).dialogue, "my db", "2");
    expect(json).toMatchObject({ state: "equal", keep: 2, overwritten: 4, savedIn: "/images/saved" });
  });
});

describe("status and vm show", () => {
  const known = (verification?: Verification, copies = CURRENT) =>
    withReplicated([replicated("my db", copies, { verification })]);
  const shown = (own: ReturnType<typeof known>, master = own) => ({
    problems: statusOf(snapshot({ machines: reply({ own, master }, 0) })).degraded,
    rows: vmLines(own, master).flatMap(diskRows).join("\n"),
  });

  it("report copies that differ or could not be compared, with the remedy", () => {
    const { problems, rows } = shown(known({ state: "different", atMs: 0, differingBytes: 8192 }));
    const remedy = expect.stringMatching(/quorate vm repair 'my db' --keep 2$/) as unknown;
    expect(problems).toMatchObject([{ code: "copies_differ", facts: { vm: "my db", remedy } }]);
    expect(rows).toContain("8 KiB");
    expect(shown(known({ state: "new", failure: "I/O error" })).problems).toMatchObject([
      { code: "copies_not_compared" },
    ]);
  });

  it("show unverified copies, but not as a problem", () => {
    const { problems, rows } = shown(known({ state: "unverified" }));
    expect(problems).toEqual([]);
    expect(rows).toContain("unverified");
  });

  it("show the time that a resync still needs", () => {
    const resyncing = copy(4, "resyncing", { percent: 40, remainingMs: 7_500_000 });
    expect(shown(known(undefined, [copy(2, "current"), resyncing])).rows).toContain(
      "(40 %, about 2 h 5 min left)",
    );
  });
});

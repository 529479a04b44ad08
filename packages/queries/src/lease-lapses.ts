/** When this host was without a lease, why, and which token would have avoided it. */
import { CLOCK_RATE_ERROR } from "@quorate/contracts";
import { timingOf } from "@quorate/corosync-conf";
import type { JournalRow } from "@quorate/journal-file";
import { z } from "zod";
import { linkStateOf } from "./incidents/facts.ts";
import { queryJournal } from "./journal-source.ts";

const WEEK_MS = 7 * 86_400_000;
const ROW_LIMIT = 20_000;
const TOKENS_MS = [1000, 2000, 3000, 5000, 10_000, 20_000, 30_000];

const LINK_DOWN = "its network link was down";
const UNHEARD = "it did not hear enough other hosts";

/** By the code of a decision at the time of the lapse. The first that is found counts. */
const CAUSES: Readonly<Record<string, string>> = {
  HOST_WAS_SUSPENDED: "the whole host stalled",
  CARRIER: LINK_DOWN,
  PROCESS_STARVED: "the host was short of CPU time",
  PROCESS_FROZEN: "Quorate was stopped or blocked in the kernel",
  PROCESS_BUSY: "Quorate was busy",
  BUS_AWAY: "its nats-server was down",
  STARTED: "a Quorate process was restarted",
  silent: UNHEARD,
};

export const LeaseLapsesSchema = z.object({
  /** The beginning of the time that was examined. */
  sinceMs: z.number(),
  lapses: z.array(
    z.object({
      atMs: z.number(),
      gapMs: z.number(),
      cause: z.string(),
      /** The token at that time. */
      tokenMs: z.number(),
      /** False if VMs with the cluster's `relocate_after` ran on. Earlier versions omit it. */
      pausesVms: z.boolean().optional(),
      /** Null if the gap was too long for any useful token, or if the link was down. */
      avoidedByTokenMs: z.number().nullable(),
    }),
  ),
});
export type LeaseLapses = z.infer<typeof LeaseLapsesSchema>;

export async function readLeaseLapses(
  where: { stateDir: string; runDir: string },
  nowMs: number,
): Promise<LeaseLapses> {
  const fromMs = nowMs - WEEK_MS;
  const { rows } = await queryJournal(where, {
    fromMs,
    limit: ROW_LIMIT,
    codes: ["LEASE_REGAINED", "node_start", ...Object.keys(CAUSES)],
  });
  const older = await queryJournal(where, { untilMs: fromMs, limit: 1 });
  const isWhole = older.rows.length > 0 && rows.length < ROW_LIMIT;
  return { sinceMs: isWhole ? fromMs : (rows[0]?.wallMs ?? nowMs), lapses: lapsesIn(rows) };
}

type Row = Pick<JournalRow, "code" | "wallMs" | "facts" | "message">;

/** Whether the remedy for a lapse lies in the network, and not in the token. */
export function isNetworkLapse({ cause }: { cause: string }): boolean {
  return cause === LINK_DOWN || cause === UNHEARD;
}

export function lapsesIn(all: readonly Row[]): LeaseLapses["lapses"] {
  const rows = all.filter((row) => linkStateOf(row) !== "up");
  return rows.flatMap(({ code, wallMs, facts }, index) => {
    if (code !== "LEASE_REGAINED") return [];
    const [gapMs, tokenMs] = [Number(facts["gapMs"]), Number(facts["tokenMs"])];
    const atMs = wallMs - gapMs;
    // The disturbance began up to a token before the lapse, and a stalled process may report it just after the end.
    const isNear = (row: Row | undefined) =>
      row !== undefined && row.wallMs >= atMs - tokenMs && row.wallMs <= wallMs + tokenMs;
    const near = new Set<string | undefined>();
    for (const step of [-1, 1]) for (let at = index; isNear(rows[at]); at += step) near.add(rows[at]?.code);
    const [, cause = "no quorum confirmed it in time"] =
      Object.entries(CAUSES).find(([each]) => near.has(each)) ?? [];
    const avoiding =
      cause === LINK_DOWN ? null : TOKENS_MS.find((each) => outlastedMs(each) >= gapMs + tokenMs);
    const pausesVms = gapMs >= Number(facts["graceMs"] ?? 0) * (1 - CLOCK_RATE_ERROR);
    return { atMs, gapMs, cause, tokenMs, pausesVms, avoidedByTokenMs: avoiding ?? null };
  });
}

function outlastedMs(tokenMs: number): number {
  const { leaseMs, leaseNeedMs } = timingOf(tokenMs);
  return leaseMs - leaseNeedMs;
}

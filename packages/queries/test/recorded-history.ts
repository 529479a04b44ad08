/**
 * What release 5d979295 recorded in a lab of three hosts with three VMs, saved by `quorate incident --bundle`. All hosts
 * lose power together. Then they lose it one after another, and node 8 returns late. Then vm1 and vm3 are killed, all
 * hosts lose their quorum, and Quorate's supervisor is killed on all.
 */
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import type { Decision } from "@quorate/contracts";
import { asJournal, type Journal, type PeerLog, type TimeSpan, whyFrom } from "../src/index.ts";

type Recorded = { node: number; decisions: Decision[] }[];

export function readHistory(file: string): Recorded {
  const text = gunzipSync(readFileSync(new URL(file, import.meta.url))).toString();
  return (JSON.parse(text) as { hosts: Recorded }).hosts;
}

const RELEASED = readHistory("history-5d979295.gz");

export const recordedAt = (time: string) => Date.parse(`2026-12-29T${time}Z`);

export const MOMENTS = {
  afterTogether: recordedAt("11:55:30"),
  majorityBack: recordedAt("11:56:35"),
  allBack: recordedAt("11:56:50"),
  afterKills: recordedAt("11:57:08"),
  end: recordedAt("11:58:00"),
};

/** The journals of these hosts as they were at that moment. */
export function recordedUntil(nowMs: number, nodes = [2, 4, 8], hosts = RELEASED): Journal[] {
  return nodes.map((node) => {
    const all = hosts.find((host) => host.node === node)?.decisions ?? [];
    return asJournal({ node, decisions: all.filter(({ wallMs }) => wallMs <= nowMs), problem: null });
  });
}

/** Answers like the hosts, which send the newest `limit` decisions of the span. */
export function logsOf(journals: readonly Journal[], { fromMs, untilMs }: TimeSpan, limit = 3000): PeerLog[] {
  return journals.map(({ node, rows }) => ({
    node,
    decisions: rows.filter(({ wallMs }) => wallMs >= fromMs && wallMs <= untilMs).slice(-limit),
    problem: null,
  }));
}

export function whyOn(own: Journal, all: readonly Journal[], nowMs: number, about?: string, limit?: number) {
  const others = all.filter(({ node }) => node !== own.node);
  const ask = (span: TimeSpan) => Promise.resolve(logsOf(others, span, limit));
  return whyFrom({ ...own, problem: null, config: null, nowMs, ask }, about);
}

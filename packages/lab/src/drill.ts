/**
 * The drill: a lab that serves, its master's host without power, the failover's timeline as it happens, the host
 * back. Figures are taken from outside (observer.ts); what the nodes say of themselves is only shown beside.
 */
import { EventEnvelopeSchema, QuorateError } from "@quorate/contracts";
import { killGroup } from "./command.ts";
import {
  type VmFigures,
  placeGuests,
  readRelocateAfter,
  type Tell,
  watchLostGuests,
} from "./drill-machines.ts";
import { VmWatchers } from "./guest/watchers.ts";
import { InOrder } from "./in-order.ts";
import type { Lab } from "./lab.ts";
import { readCommonVersion } from "./node-status.ts";
import { parseOrNull } from "./or-null.ts";
import { poll } from "./processes.ts";
import { type Answer, Observer } from "./watch/observer.ts";
import type { TallyReport } from "./watch/tally.ts";

export type DrillResult = {
  token_ms: number;
  vip_gap_ms: number;
  service_gap_ms: number;
  dual_ms: number;
  old_master: number;
  new_master: number;
  config_version_before: number;
  config_version_after: number;
  all_nodes_on_new_config: boolean;
  /** With VMs only. */
  relocate_after_ms?: number;
} & Partial<VmFigures>;

/** Generous: they end a drill that hangs. Whether it was fast enough is read from the figures. */
const LIMITS = { serveMs: 90_000, failoverMs: 30_000, configurationMs: 30_000, restoreMs: 60_000 };

/** Runs the drill on a lab that is up. `say` gets one line of text at a time. */
export async function runDrill(lab: Lab, say: (line: string) => void, limits = LIMITS): Promise<DrillResult> {
  const record = lab.record();
  await using observer = await Observer.start(lab);
  await using machines = record.guests > 0 ? await VmWatchers.start(lab) : null;
  using ends = new DisposableStack();
  const ids = record.hosts.map((host) => host.id);
  const vip = record.vips.join(" and ");

  say(`Waiting until a master serves on ${vip} …`);
  const serving = await observer.waitFor((answer) => answer.kind === "http", limits.serveMs);
  if (serving === null) throw stuck("nobody serves", "the hosts' logs are below", observer);
  let oldMaster = serving.host;
  say(`node-${oldMaster} serves.`);
  const survivors = ids.filter((id) => id !== oldMaster);
  const timeline = new Timeline(say);
  const { tell } = timeline;
  ends.defer(timeline.flush);
  ends.defer(followEvents(lab, survivors[0] ?? oldMaster, tell));

  const placed = machines === null ? [] : await placeGuests(lab, machines, oldMaster, survivors);
  for (const { vm, node } of placed) say(`${vm} runs on node-${node} and answers.`);
  const versionBefore = await settle(lab, ids, limits.configurationMs);
  if (versionBefore === null) throw stuck("the nodes do not agree on a configuration", "see below", observer);
  const wait = machines === null ? {} : await readRelocateAfter(lab, oldMaster);
  oldMaster = observer.lastHttp?.host ?? oldMaster;
  say(`All nodes run on configuration ${versionBefore}. Now node-${oldMaster} loses its power.`);

  const lostGuests = machines === null ? null : watchLostGuests(machines, oldMaster, placed, tell);
  const window = observer.observe();
  ends.defer(followAnswers(observer, oldMaster, tell));
  const killing = lab.kill(oldMaster);
  const taken = observer.waitFor(
    (answer) => answer.kind === "http" && answer.host !== oldMaster,
    limits.failoverMs,
  );
  const diedAtMs = await killing;
  timeline.begin(diedAtMs, `node-${oldMaster}: its port left the switch and every process died`);
  const first = await taken;
  if (first === null) throw stuck("no other node took the service over", "see below", observer);
  const newMaster = first.host;
  await lostGuests?.answered(diedAtMs);

  const living = ids.filter((id) => id !== oldMaster);
  const changed = await settle(lab, living, limits.configurationMs, versionBefore);
  if (changed !== null) tell(Date.now(), `configuration ${changed} is on all nodes that run`);
  timeline.flush();
  say(`node-${oldMaster} gets its power back.`);
  await lab.start(oldMaster);
  const versionAfter = await settle(lab, ids, limits.restoreMs, versionBefore);
  if (versionAfter !== null)
    tell(Date.now(), `configuration ${versionAfter} is on all nodes, node-${oldMaster} too`);

  const report = window.report();
  if (observer.failure !== null) throw stuck("the observer failed", observer.failure, observer);
  timeline.flush();
  say(summary(report, newMaster));
  return {
    token_ms: record.tokenMs,
    vip_gap_ms: Math.round(report.silence.icmp.longestMs),
    service_gap_ms: Math.round(report.silence.http.longestMs),
    dual_ms: report.dualMs,
    old_master: oldMaster,
    new_master: newMaster,
    config_version_before: versionBefore,
    config_version_after: versionAfter ?? changed ?? versionBefore,
    all_nodes_on_new_config: versionAfter !== null,
    ...wait,
    ...lostGuests?.end(),
  };
}

/** True when the drill showed what it has to show: another node took over, alone, and all learnt it. */
export function drillSucceeded(result: DrillResult): boolean {
  const { dual_ms, new_master, old_master, all_nodes_on_new_config, double_starts = 0 } = result;
  return dual_ms === 0 && new_master !== old_master && all_nodes_on_new_config && double_starts === 0;
}

/** Asks the nodes until all of `ids` have one committed configuration, a later one than `after`; null if they never do. */
function settle(lab: Lab, ids: readonly number[], limitMs: number, after = -1): Promise<number | null> {
  const look = async () => {
    const version = await readCommonVersion(lab, ids);
    return version !== null && version > after ? version : null;
  };
  return poll(look, limitMs, 250);
}

/** What happened since the death, in its order. What is told before that moment is known waits for it. */
class Timeline {
  readonly #lines: InOrder;
  readonly #early: { atMs: number; text: string }[] = [];
  #diedAtMs = 0;

  constructor(say: (line: string) => void) {
    this.#lines = new InOrder(({ atMs, text }) => {
      say(`${`+${(atMs - this.#diedAtMs).toFixed(0)}`.padStart(7)} ms  ${text}`);
    });
  }

  begin(diedAtMs: number, text: string): void {
    this.#diedAtMs = diedAtMs;
    this.tell(diedAtMs, text);
    for (const line of this.#early) this.tell(line.atMs, line.text);
  }

  readonly tell: Tell = (atMs, text) => {
    if (this.#diedAtMs === 0) this.#early.push({ atMs, text });
    else if (atMs >= this.#diedAtMs) this.#lines.add({ atMs, text });
  };

  readonly flush = () => this.#lines.flush();
}

/** Tells the first of each kind of answer by which a client notices the new holder. */
function followAnswers(observer: Observer, oldMaster: number, tell: Tell): () => void {
  const seen = new Set<string>();
  return observer.listen(({ host, kind, vip, atMs }) => {
    const texts: Partial<Record<Answer["kind"], string>> = {
      "arp-announcement": `announces ${vip}`,
      "arp-reply": `first ARP answer for ${vip}`,
      "icmp-reply": "first ICMP answer",
      "tcp-open": "first TCP connection",
      http: "first HTTP answer of the service",
    };
    const text = `node-${host}: ${texts[kind]}`;
    if (host === oldMaster || !(kind in texts) || seen.has(text)) return;
    seen.add(text);
    tell(atMs, text);
  });
}

/** Events of all nodes as one survivor hears them. They carry the nodes' wall clock, which all hosts here share. */
function followEvents(lab: Lab, id: number, tell: Tell): () => void {
  const child = lab.follow(id, [...lab.record().quorate, "events", "--json"], (line) => {
    const event = parseOrNull(EventEnvelopeSchema, line);
    if (event !== null) tell(Date.parse(event.time), `node-${event.nodeid} says: ${event.data.message}`);
  });
  return () => killGroup(child.pid);
}

function summary(report: TallyReport, newMaster: number): string {
  const { icmp, tcp, arp, http } = report.silence;
  const text = (name: string, ms: number) => `${name} ${ms.toFixed(0)} ms`;
  return [
    `node-${newMaster} took over. Longest silence: ${text("ICMP", icmp.longestMs)}, ${text("TCP", tcp.longestMs)},`,
    `${text("ARP", arp.longestMs)}, ${text("service", http.longestMs)}; two holders for ${report.dualMs} ms;`,
    `the observer itself was late by ${report.latenessMs.toFixed(1)} ms at most.`,
  ].join(" ");
}

function stuck(what: string, hint: string, observer: Observer): QuorateError {
  const failure = observer.failure === null ? "" : ` (observer: ${observer.failure})`;
  return new QuorateError("SERVICE_FAILED", `drill: ${what}${failure}`, hint);
}

/**
 * The failover drill. It cuts the power of the master's host in a serving lab, prints the timeline of the failover, and
 * boots the host again. All figures are measured from outside (observer.ts); the nodes' own events are only displayed.
 */
import { EventEnvelopeSchema, QuorateError } from "@quorate/contracts";
import { killGroup } from "../command.ts";
import { type VmFigures, placeGuests, readRelocateAfter, type Emit, watchLostGuests } from "./vms.ts";
import { VmWatchers } from "../guest/watchers.ts";
import { InOrder } from "./in-order.ts";
import type { Lab } from "../lab.ts";
import { readCommonVersion } from "../cluster/node-status.ts";
import { parseOrNull } from "../or-null.ts";
import { poll } from "../processes.ts";
import { type Answer, Observer } from "../watch/observer.ts";
import type { TallyReport } from "../watch/tally.ts";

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
  /** Present only in a lab with VMs. */
  relocate_after_ms?: number;
  /** Present only with --storage. */
  storage?: string;
  lost_writes?: number;
  late_writes?: number;
} & Partial<VmFigures>;

/** These timeouts only end a drill that hangs. The figures show whether it was fast enough. */
const LIMITS = { serveMs: 90_000, failoverMs: 30_000, configurationMs: 30_000, restoreMs: 60_000 };

/** Runs the drill on a lab that is up. `print` receives one line at a time. */
export async function runDrill(
  lab: Lab,
  print: (line: string) => void,
  limits = LIMITS,
): Promise<DrillResult> {
  const record = lab.record();
  await using observer = await Observer.start(lab);
  await using watchers = record.guests > 0 ? await VmWatchers.start(lab) : null;
  using ends = new DisposableStack();
  const ids = record.hosts.map((host) => host.id);
  const vip = record.vips.join(" and ");

  print(`Waiting until a master serves on ${vip} …`);
  const serving = await observer.waitFor((answer) => answer.kind === "http", limits.serveMs);
  if (serving === null) throw drillError("nobody serves", "the hosts' logs are below", observer);
  let oldMaster = serving.host;
  print(`node-${oldMaster} serves.`);
  const survivors = ids.filter((id) => id !== oldMaster);
  const timeline = new Timeline(print);
  const { emit } = timeline;
  ends.defer(timeline.flush);
  ends.defer(followEvents(lab, survivors[0] ?? oldMaster, emit));

  // Nothing is measured yet, and the probes would take CPU time from the booting guests.
  const resume = watchers === null ? null : observer.pause();
  const placed =
    watchers === null ? [] : await placeGuests(lab, watchers, oldMaster, survivors).finally(resume);
  for (const { vm, node } of placed) print(`${vm} runs on node-${node} and answers.`);
  const versionBefore = await settle(lab, ids, limits.configurationMs);
  if (versionBefore === null)
    throw drillError("the nodes do not agree on a configuration", "see below", observer);
  const wait = watchers === null ? {} : await readRelocateAfter(lab, oldMaster);
  oldMaster = observer.lastHttp?.host ?? oldMaster;
  print(`All nodes run on configuration ${versionBefore}. Now node-${oldMaster} loses its power.`);

  const lostGuests = watchers === null ? null : watchLostGuests(watchers, oldMaster, placed, emit);
  const window = observer.observe();
  ends.defer(followAnswers(observer, oldMaster, emit));
  const killing = lab.kill(oldMaster);
  const taken = observer.waitFor(
    (answer) => answer.kind === "http" && answer.host !== oldMaster,
    limits.failoverMs,
  );
  const diedAtMs = await killing;
  timeline.begin(diedAtMs, `node-${oldMaster}: its port left the switch and every process died`);
  const first = await taken;
  if (first === null) throw drillError("no other node took the service over", "see below", observer);
  const newMaster = first.host;
  await lostGuests?.answered(diedAtMs);

  const runningIds = ids.filter((id) => id !== oldMaster);
  const changed = await settle(lab, runningIds, limits.configurationMs, versionBefore);
  if (changed !== null) emit(Date.now(), `configuration ${changed} is on all nodes that run`);
  timeline.flush();
  print(`node-${oldMaster} gets its power back.`);
  await lab.start(oldMaster);
  const versionAfter = await settle(lab, ids, limits.restoreMs, versionBefore);
  if (versionAfter !== null)
    emit(Date.now(), `configuration ${versionAfter} is on all nodes, node-${oldMaster} too`);

  const report = window.report();
  if (observer.failure !== null) throw drillError("the observer failed", observer.failure, observer);
  timeline.flush();
  print(summary(report, newMaster));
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

/** True if another node took over, nothing was active twice, no write was lost or late, and all nodes have the new configuration. */
export function drillSucceeded(result: DrillResult): boolean {
  const { dual_ms, new_master, old_master, all_nodes_on_new_config, double_starts = 0 } = result;
  const harm = dual_ms + double_starts + (result.lost_writes ?? 0) + (result.late_writes ?? 0);
  return harm === 0 && new_master !== old_master && all_nodes_on_new_config;
}

/**
 * Polls until all of `ids` have committed the same configuration version, newer than `after`. Returns null on timeout.
 */
function settle(lab: Lab, ids: readonly number[], limitMs: number, after = -1): Promise<number | null> {
  const check = async () => {
    const version = await readCommonVersion(lab, ids);
    return version !== null && version > after ? version : null;
  };
  return poll(check, limitMs, 250);
}

/**
 * Prints events in chronological order, relative to the host's death. Events are buffered until the time of death is
 * known.
 */
class Timeline {
  readonly #lines: InOrder;
  readonly #early: { atMs: number; text: string }[] = [];
  #diedAtMs = 0;

  constructor(print: (line: string) => void) {
    this.#lines = new InOrder(({ atMs, text }) => {
      print(`${`+${(atMs - this.#diedAtMs).toFixed(0)}`.padStart(7)} ms  ${text}`);
    });
  }

  begin(diedAtMs: number, text: string): void {
    this.#diedAtMs = diedAtMs;
    this.emit(diedAtMs, text);
    for (const line of this.#early) this.emit(line.atMs, line.text);
  }

  readonly emit: Emit = (atMs, text) => {
    if (this.#diedAtMs === 0) this.#early.push({ atMs, text });
    else if (atMs >= this.#diedAtMs) this.#lines.add({ atMs, text });
  };

  readonly flush = () => this.#lines.flush();
}

/** Emits the first answer of each kind by which a client notices the new holder. */
function followAnswers(observer: Observer, oldMaster: number, emit: Emit): () => void {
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
    emit(atMs, text);
  });
}

/**
 * Emits the events of all nodes as one surviving node receives them. Their timestamps are comparable because all lab
 * hosts share a wall clock.
 */
function followEvents(lab: Lab, id: number, emit: Emit): () => void {
  const child = lab.follow(id, [...lab.record().quorate, "events", "--json"], (line) => {
    const event = parseOrNull(EventEnvelopeSchema, line);
    if (event !== null) emit(Date.parse(event.time), `node-${event.nodeid} says: ${event.data.message}`);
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

function drillError(what: string, hint: string, observer: Observer): QuorateError {
  const failure = observer.failure === null ? "" : ` (observer: ${observer.failure})`;
  return new QuorateError("SERVICE_FAILED", `drill: ${what}${failure}`, hint);
}

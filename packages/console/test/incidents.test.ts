import { HostNames } from "@quorate/contracts/host-names";
import type { JournalRow } from "@quorate/journal-file";
import { decisionOf } from "@quorate/journal-file/test/decision";
import { listedIncidents } from "@quorate/queries";
import { MOMENTS, recordedUntil } from "@quorate/queries/test/recorded-history";
import { describe, expect, it } from "vitest";
import { isWanted, type TimelineFilter } from "../src/timeline/filter.ts";
import { type Incident, incidentsOf, incidentsOfVm, outcomesOf, stepsOf } from "@quorate/queries/incidents";
import { isRoutine, summaryOf } from "../src/timeline/summary.ts";

const HOSTS = new HostNames([2, 4, 8].map((id) => ({ id, name: `h${id}` })));
const PROBE = "tcp://10.0.0.1:22";
let seq = 0;

function row(wallMs: number, node: number, code: string, more: Partial<JournalRow> = {}): JournalRow {
  seq += 1;
  const run = `0123456789abcdef/x/7-${node}`;
  const decision = decisionOf({ run, seq, service: "quorum-evaluator", node, wallMs, code, message: code });
  return { ...decision, id: seq, weight: "important", ...more };
}

const ofVm = (wallMs: number, node: number, code: string, vm: string, facts: JournalRow["facts"] = {}) =>
  row(wallMs, node, code, { facts: { vm, ...facts } });
const silent = (wallMs: number, node: number, peer: number) =>
  row(wallMs, node, "silent", {
    event: "membership.peer_state_changed",
    new: "failed",
    facts: { peer, silentMs: 1000 },
  });
const removed = (wallMs: number, node: number, peer: number) =>
  row(wallMs, node, "NODE_SILENT", { event: "quorum.node_removed", facts: { peer } });
const elected = (wallMs: number, node: number) =>
  row(wallMs, node, "MASTER", { event: "quorum.role_changed", old: "slave", new: "master" });
const restarted = (wallMs: number, node: number, vm: string) => [
  ofVm(wallMs, 4, "VM_PLACED", vm, { node }),
  ofVm(wallMs + 100, node, "VM_STARTED", vm),
  ofVm(wallMs + 1000, node, "VM_REACHABLE", vm),
];
const ready = (bootMs: number, readyMs: number, vm: string, probe: string | null) => [
  ofVm(bootMs, 8, "VM_BOOTING", vm, { probe }),
  ofVm(readyMs, 8, "VM_READY", vm, { probe }),
];

/** The master, node 2, sends its last heartbeat at 9 s. It had db and web. */
const LOSS = [
  silent(10_000, 4, 2),
  silent(10_020, 8, 2),
  elected(10_060, 4),
  removed(10_085, 4, 2),
  ofVm(10_090, 4, "VM_WAITS_FOR_ANSWER", "bystander", { node: 8 }),
  row(10_110, 4, "NODE_FENCED", { event: "quorum.node_fenced", facts: { peer: 2 } }),
  ...["db", "web"].map((vm) => ofVm(10_120, 4, "VM_WAITS_FOR_HOST", vm, { node: 2 })),
  row(10_350, 4, "LEASE", { event: "failover.gate_opened" }),
  row(11_000, 8, "COMMITTED", { event: "config.config_committed", weight: "notable" }),
];
const RESTARTS = [...restarted(40_000, 8, "db"), ...restarted(40_000, 8, "web")];

const timesOf = (incident: Incident | undefined) =>
  incident &&
  Object.fromEntries(stepsOf(incident, outcomesOf(incident.rows)).map(({ name, atMs }) => [name, atMs]));
const stagesOf = ({ kind, rows }: Incident) => [
  kind,
  ...outcomesOf(rows).map(({ vm, stage }) => `${vm} ${stage}`),
];
const titlesOf = (rows: JournalRow[]) =>
  incidentsOf(rows).map((incident) => summaryOf(incident, HOSTS).title);

describe("a failover", () => {
  it("is one incident, timed from the last heartbeat until the probes pass", () => {
    const rows = [
      ...LOSS,
      ...RESTARTS,
      ...ready(40_900, 200_000, "db", PROBE),
      ...ready(41_000, 90_000, "web", PROBE),
    ];
    const incidents = incidentsOf(rows.toReversed());
    expect(incidents.map(stagesOf)).toEqual([["loss", "db ready", "web ready"]]);
    expect(timesOf(incidents[0])).toEqual({
      "silence noticed": 1000,
      "master elected": 1060,
      fenced: 1110,
      "address answers": 1350,
      "VMs assigned": 31_000,
      "VMs started": 32_000,
      "VMs ready": 191_000,
    });
  });

  it("calls no VM ready without a probe that has passed", () => {
    const rows = [
      ...LOSS,
      ...RESTARTS,
      ...ready(41_000, 71_000, "db", null),
      ofVm(41_000, 8, "VM_BOOTING", "web", { probe: PROBE }),
    ];
    const [incident] = incidentsOf(rows);
    expect(incident && stagesOf(incident)).toEqual(["loss", "db started", "web booting"]);
    expect(Object.keys(timesOf(incident) ?? {}).at(-1)).toBe("VMs started");
  });

  it("counts the VMs if only some have come that far", () => {
    expect(timesOf(incidentsOf([...LOSS, ...restarted(40_000, 8, "db")])[0])).toMatchObject({
      "1 of 2 VMs started": 32_000,
    });
  });

  it("is measured when the lost host was not the master, and apart from a loss seconds before", () => {
    const second = [silent(15_000, 4, 8), removed(15_010, 4, 8), ...restarted(15_100, 4, "mail")];
    const incidents = incidentsOf([...LOSS, ...second]);
    expect(incidents.map(stagesOf)).toEqual([
      ["loss", "mail started"],
      ["loss", "db waiting", "web waiting"],
    ]);
    expect(timesOf(incidents[0])).toEqual({
      "silence noticed": 1000,
      "VM assigned": 1100,
      "VM started": 2100,
    });
  });

  it("has the election that is recorded a moment before the silence, also right after a handover", () => {
    const handover = [row(1000, 4, "MOVE_ORDERED"), elected(1030, 2)];
    const incidents = incidentsOf([...handover, elected(5000, 4), silent(5002, 4, 2), removed(5008, 4, 2)]);
    expect(incidents.map(({ kind, rows }) => [kind, rows.length])).toEqual([
      ["loss", 3],
      ["handover", 2],
    ]);
  });

  it("does not take in what an operator or a guest does meanwhile", () => {
    const started = [ofVm(12_050, 8, "VM_ORDERED", "new", { by: "anna" }), ...restarted(12_000, 8, "new")];
    const crashed = [ofVm(13_000, 8, "VM_ENDED", "old"), ...restarted(14_000, 8, "old")];
    expect(incidentsOf([...LOSS, ...started, ...crashed]).map(stagesOf)).toEqual([
      ["vm", "old started"],
      ["vm", "new started"],
      ["loss", "db waiting", "web waiting"],
    ]);
  });

  it("names the host that was cut off, although that host saw the others fall silent", () => {
    const own = [silent(9990, 2, 4), silent(9990, 2, 8)];
    expect(titlesOf([...LOSS, ...own])).toEqual(["h2 fell silent"]);
    expect(titlesOf(own)).toEqual(["h2 lost contact with h4 and h8"]);
  });

  it("appears in the history of its VMs only, without the other VMs", () => {
    expect(incidentsOfVm([...LOSS, ...RESTARTS], "db").map(stagesOf)).toEqual([["loss", "db started"]]);
    expect(incidentsOfVm([...LOSS, ...RESTARTS], "bystander")).toEqual([]);
  });
});

describe("other incidents", () => {
  it("include a handover from the moment at which the master steps down", () => {
    const [handover, ...rest] = incidentsOf([
      row(50_000, 2, "MOVE_ORDERED", { event: "quorum.role_changed", old: "master", new: "slave" }),
      elected(50_030, 4),
      row(50_050, 4, "LEASE", { event: "failover.gate_opened" }),
    ]);
    expect([timesOf(handover), rest]).toEqual([{ "master elected": 30, "address answers": 50 }, []]);
  });

  it("do not make a failure of a host that is slower to start than the others", () => {
    const started = [2, 4].map((node) =>
      row(1000 + node, node, "node_start", { event: "node.node_started" }),
    );
    const unheard = { ...silent(2000, 2, 8), code: "never-heard" as const };
    const incidents = incidentsOf([...started, unheard, elected(3000, 2), removed(4000, 2, 8)]);
    expect(incidents.map((incident) => [incident.kind, timesOf(incident)])).toEqual([["start", {}]]);
  });

  it("put the VMs of one bulk action on one line, and their next order on another", () => {
    const order = (wallMs: number, vm: string, wanted: string) =>
      ofVm(wallMs, 2, "VM_ORDERED", vm, { by: "anna", wanted });
    const incidents = incidentsOf([
      order(1000, "a", "stopped"),
      order(2000, "b", "stopped"),
      order(3000, "a", "running"),
    ]);
    expect(incidents.map(({ rows }) => rows.length)).toEqual([1, 2]);
  });

  it("follow a failed guest until it is ready again", () => {
    const incidents = incidentsOf([
      ofVm(1000, 8, "VM_PROBE_FAILED", "db"),
      ofVm(1100, 4, "VM_GUEST_RESTARTED", "db", { node: 8 }),
      ofVm(1200, 8, "VM_SHUTTING_DOWN", "db"),
      ofVm(61_200, 8, "VM_ENDED_HARD", "db"),
      ...restarted(62_000, 8, "db"),
      ...ready(63_000, 99_000, "db", PROBE),
    ]);
    expect(incidents.map(stagesOf)).toEqual([["vm", "db ready"]]);
  });
});

describe("a recorded history", () => {
  const journals = recordedUntil(MOMENTS.end);
  const rows = journals.flatMap((journal) => journal.rows).filter(({ weight }) => weight !== "detail");

  it("has the incidents of quorate incident, and its words for a blackout", () => {
    const [own, ...others] = journals;
    const listed = own === undefined ? [] : listedIncidents(own, others, 20);
    // The timeline also has the cluster's first start, and the commands that set it up.
    const shown = incidentsOf(rows).slice(0, listed.length).toReversed();
    expect(listed).toMatchObject(
      shown.map(({ hosts, vms, beganMs, endedMs }) => ({
        hosts,
        vms,
        beganAtMs: beganMs,
        endedAtMs: endedMs,
      })),
    );
    for (const [index, incident] of shown.slice(0, 2).entries()) {
      const { title, effect } = summaryOf(incident, HOSTS);
      expect(title).toContain("Blackout");
      expect(effect).toContain(HOSTS.inText(listed[index]?.summary.cause.replace("Blackout: a", "A") ?? "?"));
      expect(stagesOf(incident)).toEqual([
        "blackout",
        ...incident.vms.map(() => expect.stringContaining("ready")),
      ]);
    }
  });

  it("shows both blackouts on a VM's page", () => {
    expect(incidentsOfVm(rows, "vm2").map(({ kind }) => kind)).toEqual([
      "loss",
      "blackout",
      "blackout",
      "vm",
    ]);
  });
});

describe("the timeline's filter", () => {
  const incidents = incidentsOf([
    ...LOSS,
    ofVm(100_000, 8, "VM_ENDED", "db2"),
    row(200_000, 4, "COMMITTED", { weight: "notable", message: "Node 4 has stored a digest." }),
  ]);
  it.each<[string, Partial<TimelineFilter>, string[]]>([
    ["no routine by default", {}, ["vm", "loss"]],
    ["routine on request", { withRoutine: true }, ["routine", "vm", "loss"]],
    ["a VM by its name, not those whose names begin alike", { search: "db", isVm: true }, ["loss"]],
    ["the words of a title, whatever their case", { search: "FELL silent" }, ["loss"]],
    ["a host's name in a decision that has its id", { search: "h4 has stored" }, ["routine"]],
    ["a host that others decided about", { host: "2" }, ["loss"]],
  ])("finds %s", (_what, filter, kinds) => {
    const all = { search: "", isVm: false, host: "", withRoutine: false, ...filter };
    expect(incidents.filter((incident) => isWanted(incident, all, HOSTS)).map(({ kind }) => kind)).toEqual(
      kinds,
    );
  });
});

describe("an incident that is open when the master dies", () => {
  const readable = (rows: JournalRow[], dead: number | null) =>
    incidentsOf(rows.filter(({ node }) => node !== dead))
      .filter(({ kind }) => kind !== "routine")
      .map(({ kind, hosts, vms, endedMs }) => [kind, ...hosts, ...vms, endedMs]);
  const DEATH = [silent(100_000, 4, 2), elected(100_060, 4), removed(100_085, 4, 2)];
  const BACK = row(200_000, 4, "NODE_ADMITTED", { event: "quorum.node_admitted", facts: { peer: 2 } });

  it.each([2, null])("stays one open crash loop, without the journal of host %s", (dead) => {
    const rows = [
      ofVm(1000, 8, "VM_ENDED", "db"),
      ofVm(1100, 2, "VM_CRASH_LOOP", "db"),
      ...DEATH,
      ofVm(100_090, 4, "VM_OWNER_NOT_FENCED", "db", { node: 2 }),
      ofVm(100_100, 4, "VM_WAITS_FOR_ANSWER", "db", { node: 8 }),
      ofVm(100_200, 4, "VM_CRASH_LOOP", "db"),
      BACK,
    ];
    expect(readable(rows, dead)).toEqual([
      ["loss", 2, 200_000],
      ["vm", "db", null],
    ]);
  });

  it("keeps its date in the list of incidents", () => {
    const journal = (node: number, atMs: number) => ({
      node,
      rows: [ofVm(atMs, node, "VM_CRASH_LOOP", "db")],
    });
    expect(listedIncidents(journal(4, 100_200), [journal(2, 1100)], 10)).toMatchObject([{ atMs: 1100 }]);
  });

  it.each([2, null])("stays the open loss of another host, without the journal of host %s", (dead) => {
    const rows = [silent(1000, 2, 8), silent(1000, 4, 8), removed(1100, 2, 8), ...DEATH, BACK];
    expect(readable(rows, dead)).toEqual([
      ["loss", 2, 200_000],
      ["loss", 8, null],
    ]);
  });
});

it("a headline leaves out nft's own output", () => {
  const message =
    "nft failed: Error: No such file or directory\nadd element inet quorate_machines open\n  ^^^^^";
  const [incident = expect.unreachable()] = incidentsOf([row(1000, 2, "TOOL_FAILED", { message })]);
  expect(summaryOf(incident, HOSTS).title).toBe("h2: An nftables command failed");
});

it("the start of an unmanaged VM is routine, names its host, and is no part of another host's loss", () => {
  const start = { ...ofVm(12_000, 8, "VM_FOREIGN", "plain"), message: "plain runs here." };
  const [incident = expect.unreachable(), loss] = incidentsOf([...LOSS, start]);
  expect([isRoutine(incident), summaryOf(incident, HOSTS).title]).toEqual([true, "h8: plain runs here"]);
  expect(loss?.vms).toEqual(["db", "web"]);
});

it("the timeline and `quorate incident` count the same time until a VM was started", () => {
  const rows = [...LOSS, ...RESTARTS].map((each) => ({ ...each, monoUs: each.wallMs * 1000 }));
  const journal = (node: number) => ({ node, rows: rows.filter((each) => each.node === node) });
  const [listed] = listedIncidents(journal(4), [journal(8)], 10);
  expect(listed?.away.find(({ name }) => name === "db")?.ms).toBe(
    timesOf(incidentsOf(rows)[0])?.["VMs started"],
  );
});

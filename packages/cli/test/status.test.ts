import { parseConfiguration, type ServiceReply, type Snapshot, statusOf } from "@quorate/queries";
import { type PeersMessage, type QuorumMessage, receivedCode, type ReportMessage } from "@quorate/contracts";
import { initialState } from "@quorate/core-quorum";
import { describe, expect, it } from "vitest";
import { statusText } from "../src/commands/status/status-text.ts";
import { CLUSTER_CONF } from "@quorate/testing";

const NOW_US = 100_000_000;
const ref = { term: 7, version: 3, digest: "ab".repeat(32) };
const reason = { code: "MASTER" as const, message: "Master of term 7, acknowledged by a quorum." };
const bootId = "0123456789abcdef";

function reply<Value>(value: Value, ageMs: number): ServiceReply<Value> {
  return { value, ageMs, problem: "" };
}
const silent = { value: null, ageMs: null, problem: "Nobody answers." };

const quorum: QuorumMessage = {
  stampUs: NOW_US - 100_000,
  node: 4,
  bootId,
  term: 7,
  role: "master",
  leader: 4,
  masterLeaseEndUs: NOW_US + 930_000,
  nodeLeaseEndUs: NOW_US + 940_000,
  promise: null,
  view: { term: 7, number: 2, members: [2, 4, 8].map((node) => ({ node, bootId })) },
  out: false,
  amnesic: false,
  votes: { total: 3, quorum: 2, present: 3 },
  quorate: "yes",
  fences: [],
  stored: ref,
  committed: ref,
  joint: false,
  disarmedUntil: null,
  readmit: [],
  problems: [],
  reason,
};

const peers: PeersMessage = {
  stampUs: NOW_US - 50_000,
  node: 4,
  bootId,
  incarnation: 5,
  patience: 1,
  peers: [2, 8].map((node) => ({
    node,
    state: "joined" as const,
    sinceUs: NOW_US - 60_000_000,
    lastHeardUs: NOW_US - 40_000,
    bootId,
    incarnation: 3,
    config: ref,
    links: [{ ring: 0, hears: true, heard: true, lossPercent: 0 }],
    reason: { code: receivedCode("HEARD"), message: "Heard in both directions." },
  })),
  networks: [{ device: "vmbr0", addresses: ["172.31.223.100"], ring: 0, sides: [[2, 4, 8]], unknown: [] }],
};

const report: ReportMessage = {
  stampUs: NOW_US - 20_000,
  term: 7,
  generation: 1,
  gate: "open",
  shutConfirmed: null,
  able: { ok: true, code: receivedCode(""), message: "" },
  cleanUnderTerm: 7,
  address: "present",
  service: "ready",
  problems: [],
  guarantees: [
    { name: "kernel gate", inForce: true, detail: "" },
    { name: "hardware watchdog", inForce: false, detail: "Not configured." },
  ],
};

function snapshot(parts: Partial<Snapshot> = {}): Snapshot {
  return {
    nodeId: 4,
    clusterName: "VMmanager",
    stateDir: "/state",
    runDir: "/run",
    nowUs: NOW_US,
    wallClock: new Date("2026-11-22T12:00:00Z"),
    busAnswers: true,
    isRunning: true,
    quorum: reply(quorum, 100),
    peers: reply({ message: peers, counters: {}, problems: [] }, 50),
    report: reply(report, 20),
    distributor: reply({ stored: ref, committed: ref, fileNote: null, text: CLUSTER_CONF, problems: [] }, 0),
    machines: null,
    durable: { value: null, ageMs: null, problem: "" },
    refusedFiles: [],
    stateFreeBytes: 1e9,
    journal: { answers: true, problem: null },
    crashes: [],
    renewal: null,
    config: parseConfiguration(CLUSTER_CONF, "cluster.conf").config,
    configText: CLUSTER_CONF,
    configSource: "config-distributor",
    configAgeMs: 0,
    ...parts,
  };
}

describe("quorate status", () => {
  it("prints a one-sentence summary, then the details", () => {
    expect(statusText(statusOf(snapshot()))).toBe(
      `VMmanager: node 4 (172.31.223.47), this one, is master of term 7 and holds 172.31.223.100, 3 of 3 nodes joined; nothing is degraded.

 VMmanager-cloud node list
 =============================================================
         Id               Ip    Status  Master/Slave  Priority
          2    172.31.223.46    joined             S        99
          4    172.31.223.47    joined             M       100
          8    172.31.223.48    joined             S        98

This node      4, master; view 7.2
Votes          3 of 3 present, 2 needed; quorate: yes; survives the loss of any one host
Leases         master 0.93 s left, node 0.94 s left
Configuration  version 3 (term 7), committed, digest abababababab
Cluster IP     172.31.223.100/24 on vmbr0
               here: present, gate open
Network        vmbr0: nodes 2 4 8 reach each other
Service        ready here (port 1500)
Console        https://172.31.223.100:1500/
Why            Master of term 7, acknowledged by a quorum.
Degraded       nothing
Guarantees     kernel gate: in force
               hardware watchdog: NOT in force (Not configured.)
Age of this    quorum 0.10 s, peers 0.05 s, report 0.02 s, configuration 0.00 s
`,
    );
  });

  it("names the hosts that do not reach each other where the address is served", () => {
    const [network] = peers.networks ?? [];
    if (network === undefined) throw new Error("no network");
    const seen = (sides: number[][], unknown: number[] = []) => {
      const message = { ...peers, networks: [{ ...network, sides, unknown }] };
      const status = statusOf(snapshot({ peers: reply({ message, counters: {}, problems: [] }, 50) }));
      const row = /^Network +(.*)$/m.exec(statusText(status))?.[1];
      return { row, degraded: status.degraded.map(({ message: text }) => text) };
    };
    expect(seen([[4, 8], [2]])).toEqual({
      row: "vmbr0: nodes 4 8 and node 2 do not reach each other",
      degraded: ["On vmbr0, the network of 172.31.223.100, nodes 4 8 and node 2 do not reach each other."],
    });
    expect(seen([[4, 8]], [2])).toEqual({
      row: "vmbr0: nodes 4 8 reach each other; not known of node 2",
      degraded: [],
    });
    expect(seen([], [2, 4, 8]).row).toBe("vmbr0: not known of nodes 2 4 8");
    expect(seen([[4]]).row).toBe("vmbr0: no other host is there");
  });

  it("has the JSON fields that scripts use", () => {
    expect(statusOf(snapshot())).toMatchObject({
      node: { id: 4, address: "172.31.223.47" },
      role: "master",
      leader: 4,
      term: 7,
      configuration: { version: 3, term: 7, digest: ref.digest, committed: true },
      peers: [
        { id: 2, state: "joined", lastHeardMs: 40 },
        { id: 8, state: "joined" },
      ],
      degraded: [],
      guarantees: [{ inForce: true }, { inForce: false }],
      clusterIp: { state: "present", gate: "open" },
      service: { state: "ready", ports: [1500] },
      ages: { quorum: 100, peers: 50, report: 20, configuration: 0 },
    });
  });

  it("shows a node without quorum as suspended, and lists the failed nodes", () => {
    const away = peers.peers.map((peer) => ({
      ...peer,
      state: "failed" as const,
      reason: {
        code: "silent" as const,
        message: `Node ${peer.node} has been silent for longer than the token of 1000 ms.`,
      },
    }));
    const status = statusOf(
      snapshot({
        quorum: reply(
          {
            ...quorum,
            role: "suspended",
            leader: null,
            quorate: "no",
            masterLeaseEndUs: 0,
            nodeLeaseEndUs: 0,
          },
          100,
        ),
        peers: reply({ message: { ...peers, peers: away }, counters: {}, problems: [] }, 50),
      }),
    );
    expect(status.summary).toContain("node 4 has no quorum and is suspended in term 7, 1 of 3 nodes joined");
    expect(status.nodes.map(({ state, letter }) => `${state} ${letter}`)).toEqual([
      "failed -",
      "suspended S",
      "failed -",
    ]);
    expect(status.degraded.map(({ code }) => code)).toEqual(["suspended", "peer_away", "peer_away"]);
    expect(status.degraded[1]?.message).toBe(
      "Node 2 (172.31.223.46) is failed: Node 2 has been silent for longer than the token of 1000 ms.",
    );
    expect(status.leases).toEqual({ masterMs: null, nodeMs: null, promise: null });
  });

  it("shows the state directory's contents and their age when no service answers", () => {
    const config = parseConfiguration(CLUSTER_CONF, "cluster.conf").config;
    const status = statusOf(
      snapshot({
        busAnswers: false,
        quorum: silent,
        peers: silent,
        report: silent,
        distributor: silent,
        durable: reply({ ...initialState(config, ref, 4), term: 9, follows: 2, overTerm: 8 }, 3_600_000),
        configSource: "file",
        configAgeMs: 7_200_000,
        config,
      }),
    );
    expect(status.role).toBe("unknown");
    expect(status.term).toBe(9);
    expect(status.configuration).toMatchObject({ version: 3, committed: false, source: "file" });
    expect(status.degraded.map(({ code }) => code)).toEqual(["bus_down"]);
    expect(statusText(status)).toContain(
      "Age of this    quorum silent, peers silent, report silent, configuration 2 h, state file 60 min",
    );
  });

  it("counts a master whose service does not answer as degraded", () => {
    const starting = snapshot({ report: reply({ ...report, service: "starting" }, 20) });
    expect(statusOf(starting).degraded).toMatchObject([
      { code: "service_not_ready", message: expect.stringContaining("does not answer yet on port 1500") },
    ]);
  });

  it("reports that a master is waiting for its old service to stop", () => {
    const stopping = snapshot({ report: reply({ ...report, service: "stopping" }, 20) });
    expect(statusOf(stopping).degraded).toMatchObject([
      { code: "service_not_ready", message: expect.stringContaining("still being stopped") },
    ]);
  });

  it("reports only that a stopped node does not run, and how to start it", () => {
    const off = { busAnswers: false, isRunning: false, quorum: silent, peers: silent, report: silent };
    const status = statusOf(snapshot({ ...off, distributor: silent }));
    expect(status.summary).toBe("VMmanager: node 4, this one, does not run.");
    expect(status.degraded).toMatchObject([
      { code: "not_running", facts: { remedy: expect.stringContaining("systemctl start quorate") } },
    ]);
  });

  it("reports silent and stale services, disarmed failover, and settings that are not honoured", () => {
    const config = parseConfiguration(CLUSTER_CONF, "cluster.conf").config;
    const status = statusOf(
      snapshot({
        report: silent,
        quorum: reply({ ...quorum, disarmedUntil: "2026-11-22T12:30:00Z" }, 9000),
        config: {
          ...config,
          notHonoured: [
            {
              key: "quorum.wait_for_all",
              line: 1,
              column: 1,
              dangerous: false,
              message: "wait_for_all.",
              hint: "",
            },
          ],
        },
      }),
    );
    expect(status.degraded.map(({ code }) => code)).toEqual([
      "service_old",
      "service_silent",
      "disarmed",
      "not_honoured",
    ]);
    expect(status.disarmedUntil).toBe("2026-11-22T12:30:00Z");
  });

  it("reports a drained node until its drain expires", () => {
    const { config } = parseConfiguration(CLUSTER_CONF, "cluster.conf");
    const drained = (maintenanceUntil: string) => {
      const nodes = config.nodes.map((node) => (node.id === 8 ? { ...node, maintenanceUntil } : node));
      return statusOf(snapshot({ config: { ...config, nodes } })).degraded;
    };
    const [line] = drained("2099-01-01T00:00:00Z").filter(({ code }) => code === "drained");
    expect(line?.message).toContain("Node 8 is drained until 2099-01-01T00:00:00Z");
    expect(drained("2020-01-01T00:00:00Z").filter(({ code }) => code === "drained")).toEqual([]);
  });

  it("reports a ring that is down while another one works", () => {
    const up = { ring: 0, hears: true, heard: true, lossPercent: 0 };
    const links = [
      [up, { ring: 1, hears: false, heard: true, lossPercent: 100 }],
      [up, { ring: 1, hears: true, heard: false, lossPercent: 0 }],
    ];
    const half = peers.peers.map((peer, index) => ({ ...peer, links: links[index] ?? [] }));
    const { config } = parseConfiguration(
      CLUSTER_CONF.replaceAll(
        /ring0_addr: 172\.31\.223\.(\d+)/g,
        "ring0_addr: 172.31.223.$1\n\t\tring1_addr: 10.1.0.$1",
      ),
      "cluster.conf",
    );
    const status = statusOf(
      snapshot({
        config,
        peers: reply({ message: { ...peers, peers: half }, counters: {}, problems: [] }, 50),
      }),
    );
    expect(status.degraded).toEqual([
      {
        code: "link_down",
        message: "Ring 1 to node 2 (10.1.0.46) is down (not heard); ring 0 still works.",
        facts: { node: 2, ring: 1 },
      },
      {
        code: "link_down",
        message: "Ring 1 to node 8 (10.1.0.48) is down (not answered); ring 0 still works.",
        facts: { node: 8, ring: 1 },
      },
    ]);
  });

  it("shows membership's problems and its counters of refused datagrams", () => {
    const taken = { code: "PORT_TAKEN" as const, message: "UDP port 5405 is taken.", facts: { ring: 0 } };
    const counters = { refused_replayed: 3, refused_foreign_key: 0, heartbeats_sent: 9 };
    const status = statusOf(snapshot({ peers: reply({ message: peers, counters, problems: [taken] }, 50) }));
    expect(status.degraded).toEqual([taken]);
    expect(status.refused).toEqual({ refused_replayed: 3 });
    expect(statusOf(snapshot({ peers: silent })).refused).toBeNull();
  });

  it("merges duplicate problems into the one with a remedy, and keeps different ones with the same code", () => {
    const message = "vmbr0 has no link.";
    const known = { code: "NO_CARRIER" as const, message, facts: { remedy: "Check the cable." } };
    const off = { code: "DISARMED" as const, message: "Off.", facts: { remedy: "quorate arm" } };
    const amnesic = { code: "AMNESIC" as const, message: "This node lost its state." };
    const other = { ...known, message: "vmbr1 has no link." };
    const status = statusOf(
      snapshot({
        quorum: reply(
          {
            ...quorum,
            amnesic: true,
            disarmedUntil: "2026-11-22T12:30:00Z",
            problems: [amnesic, { code: "NO_CARRIER", message }],
          },
          100,
        ),
        report: reply({ ...report, problems: [known, other, off] }, 20),
      }),
    );
    expect(status.degraded).toEqual([amnesic, known, other, off]);
  });

  it("describes another master as in charge of the address, because it cannot know whether it holds it", () => {
    const asSlave = reply({ ...quorum, role: "slave" as const, leader: 2 }, 100);
    const { summary } = statusOf(snapshot({ quorum: asSlave }));
    expect(summary).toContain("node 2 (172.31.223.46) is master of term 7 and in charge of 172.31.223.100");
  });

  it("does not claim that a master that cannot serve holds the address", () => {
    const message = "The master, node 4, cannot serve: The network interface vmbr9 does not exist.";
    const problems = [{ code: "MASTER_UNABLE" as const, message }];
    const asSlave = reply({ ...quorum, node: 2, role: "slave" as const, problems }, 100);
    const status = statusOf(snapshot({ nodeId: 2, quorum: asSlave }));
    expect(status.summary).toContain("is master of term 7 but cannot serve 172.31.223.100");
    expect(status.degraded).toEqual(problems);
  });

  it("names a disk that is nearly full, once", () => {
    const { degraded } = statusOf(snapshot({ stateFreeBytes: 4096 }));
    expect(degraded).toMatchObject([
      { code: "DISK_FULL", message: expect.stringContaining("/state has only 4 KB left") },
    ]);
    const problem = { code: "DISK_FULL" as const, message: "The disk refuses it." };
    const own = snapshot({ stateFreeBytes: 0, quorum: reply({ ...quorum, problems: [problem] }, 0) });
    expect(statusOf(own).degraded).toEqual([problem]);
    expect(statusOf(snapshot({ stateFreeBytes: null })).degraded).toEqual([]);
    expect(statusOf(snapshot({ stateFreeBytes: 0 })).degraded).toMatchObject([
      { code: "DISK_FULL", message: expect.stringContaining("cannot vote") },
    ]);
  });

  it("reports crash recordings, one line per service", () => {
    const left = (service: string, name: string) => ({ service, path: `/state/crash/${name}`, atMs: 0 });
    const { degraded } = statusOf(
      snapshot({
        crashes: [left("membership", "m1"), left("membership", "m2"), left("quorum-evaluator", "q")],
      }),
    );
    expect(degraded).toMatchObject([
      { code: "crash_recorded", facts: { service: "membership", path: "/state/crash/m1" } },
      { code: "crash_recorded", facts: { service: "quorum-evaluator" } },
    ]);
    expect(degraded[0]?.message).toContain("2 recordings");
    expect(degraded[0]?.facts?.["remedy"]).toContain("rm /state/crash/m1 /state/crash/m2");
  });

  it("reports the process at which a rolling restart stopped, with the remedy", () => {
    const why = "Its new version does not start, so the old one runs on: exit 1";
    const { degraded } = statusOf(snapshot({ renewal: { process: "journal", why } }));
    expect(degraded).toMatchObject([
      { code: "renewal_ended", facts: { remedy: expect.stringContaining("systemctl restart quorate") } },
    ]);
    expect(degraded[0]?.message).toContain(`journal. ${why}`);
  });

  it("reports a journal that cannot write, and one that does not run", () => {
    const full = snapshot({ journal: { answers: true, problem: "database or disk is full" } });
    expect(statusOf(full).degraded).toMatchObject([
      {
        code: "journal_not_written",
        message: expect.stringContaining("database or disk is full"),
        facts: { remedy: expect.stringContaining("/state") },
      },
    ]);
    const away = { answers: false, problem: "the journal service does not run" };
    expect(statusOf(snapshot({ journal: away })).degraded).toMatchObject([
      { code: "service_silent", facts: { service: "journal" } },
    ]);
    const down = statusOf(snapshot({ journal: away, busAnswers: false })).degraded;
    expect(down.filter(({ facts }) => facts?.["service"] === "journal")).toEqual([]);
  });

  it("names a state file that was refused, and the remedy", () => {
    const path = "/state/evaluator.json.refused";
    const message = "/state/evaluator.json is incomplete.";
    const { degraded } = statusOf(
      snapshot({ refusedFiles: [{ path, code: "STATE_TORN", message, atMs: 0 }] }),
    );
    expect(degraded).toMatchObject([
      { code: "STATE_REFUSED", message: expect.stringContaining(message), facts: { why: "STATE_TORN" } },
    ]);
    expect(degraded[0]?.facts?.["remedy"]).toContain(`rm ${path}`);
  });

  it("shows the node's own state as unknown while its evaluator is silent", () => {
    const own = statusOf(snapshot({ quorum: silent })).nodes.find(({ isLocal }) => isLocal);
    expect(own).toMatchObject({ state: "unknown", letter: "-", isMember: false });
  });
});

/** A healthy cluster of the nodes 2, 4 and 8, as its master, node 4, sees it. */
import { parseConfiguration, type ServiceReply, type Snapshot } from "@quorate/queries";
import { type PeersMessage, type QuorumMessage, receivedCode, type ReportMessage } from "@quorate/contracts";
import { CLUSTER_CONF } from "@quorate/testing";

const NOW_US = 100_000_000;
export const ref = { term: 7, version: 3, digest: "ab".repeat(32) };
const reason = { code: "MASTER" as const, message: "Master of term 7, acknowledged by a quorum." };
const bootId = "0123456789abcdef";

export function reply<Value>(value: Value, ageMs: number): ServiceReply<Value> {
  return { value, ageMs, problem: "" };
}
export const silent = { value: null, ageMs: null, problem: "Nobody answers." };

export const quorum: QuorumMessage = {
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

export const peers: PeersMessage = {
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

export const report: ReportMessage = {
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

export function snapshot(parts: Partial<Snapshot> = {}): Snapshot {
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
    renewalGuarantees: [],
    notifyProblems: [],
    config: parseConfiguration(CLUSTER_CONF, "cluster.conf").config,
    configText: CLUSTER_CONF,
    configSource: "config-distributor",
    configAgeMs: 0,
    ...parts,
  };
}

/** The load generator: a helper that plays all hosts but one, at their addresses and over the real protocols. */
import { readFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import {
  type HostOffer,
  isSameJson,
  type RecordsRef,
  type RecordsSync,
  type ReportWanted,
  requestSubject,
  type ServiceName,
  type VmAssignment,
  type VmReport,
  type VmTopic,
  vmSubject,
} from "../../../packages/contracts/src/index.ts";
import { deltaSince } from "../../../packages/core-config/src/index.ts";
import { readClusterConfig } from "../../../packages/corosync-conf/src/index.ts";
import { waitUntil } from "../../../packages/lab/src/processes.ts";
import { KEY_FILES, monotonicUs } from "../../../packages/runtime/src/index.ts";
import { readClusterKey } from "../../../services/membership/src/wire/key-file.ts";
import {
  type Case,
  configurationOf,
  MASTER,
  measuredNode,
  RELOCATE_AFTER_MS,
  STORAGE_ADDRESS,
  storagePorts,
} from "../cluster.ts";
import { serve } from "../helper.ts";
import { RecordsFollower } from "./follower.ts";
import { type Likeness, PlayedHost, type Publish } from "./host.ts";
import { PlayedMaster } from "./master.ts";
import { Route } from "./route.ts";
import { entryOf, seedOf } from "./seed.ts";
import { PLAYED_VIEW, PlayedVoters } from "./voters.ts";

const DISTRIBUTOR = "config-distributor";
const ACTUATOR = "failover-actuator";
/** These three are as in the config-distributor. */
const NOTICE_MS = 10_000;
const SYNC_MS = 15_000;
const DEFINITIONS_AT_ONCE = 1000;
const RELOCATION_LIMIT_MS = 60_000;

const [caseText = "", keysDir = ""] = process.argv.slice(2);
const cluster = JSON.parse(caseText) as Case;
const realNode = measuredNode(cluster);
const read = readClusterConfig(configurationOf(cluster), "cluster.conf");
if (!read.ok) throw new Error("the benchmark's configuration is invalid");
const { config } = read;
const { clusterName } = config;

const { desired, definitions } = seedOf(cluster);
const table = {
  ref: { term: 0, version: 1, writer: "played" },
  origin: null,
  entries: new Map(desired.map((each) => entryOf(each, 1)).map((entry) => [entry.key, entry])),
};
const tls = {
  cert: readFileSync(join(keysDir, KEY_FILES.certificate)),
  key: readFileSync(join(keysDir, KEY_FILES.key)),
};

const unplayedRequests = new Set<string>();
/** The VMs of a dead host that no host was ordered to start yet, and when the last such order came. */
const relocation = { waiting: new Set<string>(), orderedAtUs: 0 };
let offer: HostOffer | undefined;
let likeness: Likeness | undefined;
let reportedAtUs = 0;

function subjectOf(node: number, topic: VmTopic): string {
  return vmSubject(clusterName, node, topic);
}

function publisher(route: Route, node: number): Publish {
  return (topic, message) => route.publish(subjectOf(node, topic), JSON.stringify(message));
}

function askRealHost<Answer>(route: Route, service: ServiceName, verb: string, body: object) {
  return route.request<Answer>(requestSubject(clusterName, realNode, service, verb), body);
}

/** Returns a function that parses a message only if it differs from the one before. */
function whenChanged(handler: (message: never) => void): (payload: Buffer) => void {
  let last: Buffer | undefined;
  return (payload) => {
    if (last?.equals(payload) === true) return;
    last = Buffer.from(payload);
    handler(JSON.parse(payload.toString()) as never);
  };
}

function noteStartOrders({ orders }: VmAssignment): void {
  for (const { kind, vm } of orders)
    if (kind === "run" && relocation.waiting.delete(vm)) relocation.orderedAtUs = monotonicUs();
}

function serveRequests(route: Route, node: number, follower: RecordsFollower): void {
  const answers: Record<string, (body: never) => object | Promise<object>> = {
    "records-sync": async (sync: RecordsSync) => ({ status: await follower.sync(sync) }),
    "records-get": ({ since }: { since: RecordsRef | null }) => ({ delta: deltaSince(table, since) }),
    "records-read": ({ since }: { since: RecordsRef | null }) => ({
      term: PLAYED_VIEW.term,
      delta: deltaSince(table, since),
    }),
    "records-documents": ({ digests }: { digests: string[] }) => ({
      texts: digests.slice(0, DEFINITIONS_AT_ONCE).flatMap((digest) => definitions.get(digest) ?? []),
    }),
    "machine-definition": ({ digest }: { digest: string }) => ({ xml: definitions.get(digest) }),
    "machine-offer": () => ({ offer }),
    // The master checks that each host has its certificate, so each answers as the master does.
    status: async () => (await askRealHost<object>(route, DISTRIBUTOR, "status", {})) ?? {},
    // A member that is slow to find its master fetches the configuration from any host.
    get: ({ ref }: { ref: object }) => ({
      ref,
      text: configurationOf(cluster),
      reason: { code: "RESTAMPED", message: "The master continues with the configuration unchanged." },
    }),
    inventory: () => ({
      records: desired.flatMap((each) => (each.isConfirmed ? { node: each.node, record: each.record } : [])),
    }),
  };
  const allRequests = requestSubject(clusterName, node, DISTRIBUTOR, "").replace(`${DISTRIBUTOR}.`, ">");
  route.subscribe(allRequests, (payload, subject, reply = "") => {
    const verb = subject.slice(subject.lastIndexOf(".") + 1);
    const answer = answers[verb];
    if (answer === undefined) return void unplayedRequests.add(verb);
    void Promise.resolve(answer(JSON.parse(payload.toString()) as never)).then((fields) =>
      route.publish(reply, JSON.stringify({ ok: true, ...fields })),
    );
  });
}

function play(node: number, address: string) {
  const route = new Route({ clusterName, node, address, port: config.routePort, tls });
  const records = desired.filter((each) => each.node === node).map(({ record }) => record);
  const host = new PlayedHost(node, records, publisher(route, node));
  const follower = new RecordsFollower(table.ref, (verb, since) =>
    askRealHost(route, DISTRIBUTOR, verb, { since }),
  );
  serveRequests(route, node, follower);
  // Every host gets the real one's report, though only the first reads it.
  route.subscribe(subjectOf(realNode, "report"), () => {});
  route.subscribe(subjectOf(realNode, "report-unchanged"), () => {});
  route.subscribe(subjectOf(node, "statement-unchanged"), () => {});
  route.subscribe(subjectOf(node, "report-wanted"), (payload) =>
    host.onReportWanted((JSON.parse(payload.toString()) as ReportWanted).sequence),
  );
  route.subscribe(
    subjectOf(node, "statement"),
    whenChanged((assignment: VmAssignment) => {
      noteStartOrders(assignment);
      host.onAssignment(assignment);
    }),
  );
  route.subscribe(subjectOf(realNode, "records"), (payload) => {
    const { ref } = JSON.parse(payload.toString()) as { ref: RecordsRef };
    void follower.read(ref).then((changed) => changed.forEach((each) => host.onCommand(each)));
  });
  if (realNode !== MASTER) host.onAssignment({ ...PLAYED_VIEW, view: PLAYED_VIEW, orders: [] });
  return { host, route };
}

function playMaster(route: Route): PlayedMaster {
  const { ref } = table;
  const sync: RecordsSync = { term: PLAYED_VIEW.term, from: MASTER, ref, isCommitted: true };
  setInterval(() => route.publish(subjectOf(MASTER, "records"), JSON.stringify({ ref })), NOTICE_MS);
  const syncRealHost = async () => {
    const answer = await askRealHost<{ status: object | null }>(route, DISTRIBUTOR, "records-sync", sync);
    setTimeout(() => void syncRealHost(), (answer?.status ?? null) === null ? 100 : SYNC_MS);
  };
  void syncRealHost();
  return new PlayedMaster(publisher(route, realNode));
}

const played = config.nodes.flatMap(({ id, addresses }) =>
  id === realNode ? [] : play(id, addresses[0] ?? ""),
);
const first = played.find(({ host }) => host.node === MASTER) ?? played[0];
if (first === undefined) throw new Error("there is no host to play");
const master = realNode === MASTER ? null : playMaster(first.route);

async function onRealReport(route: Route, report: VmReport): Promise<void> {
  master?.onReport(report);
  if (report.offer !== offer?.digest)
    offer = (await askRealHost<{ offer: HostOffer }>(route, ACTUATOR, "machine-offer", {}))?.offer ?? offer;
  const { features, processor, watchdogUs } = report;
  const next = { features, processor, watchdogUs, offer: offer?.digest };
  if (isSameJson(next, likeness)) return;
  likeness = next;
  for (const { host } of played) host.resemble(next);
}
first.route.subscribe(
  subjectOf(realNode, "report"),
  (payload) => void onRealReport(first.route, JSON.parse(payload.toString()) as VmReport),
);

const voters = new PlayedVoters({
  config,
  key: readClusterKey(join(keysDir, KEY_FILES.authkey)),
  realNode,
  master: MASTER,
  afterRound() {
    // Reports and assignments are repeated with every second heartbeat.
    if (monotonicUs() - reportedAtUs < config.tokenMs * 450) return;
    reportedAtUs = monotonicUs();
    master?.assign();
    for (const { host } of played) host.report();
  },
});

for (const port of storagePorts(cluster).slice(1))
  createServer((socket) => socket.destroy()).listen(port, STORAGE_ADDRESS);

const functions = {
  unplayedRequests: () => [...unplayedRequests],

  /** Cuts a played host's power. Returns the time from the end of `relocate_after` to the last start order, in ms. */
  async killHost() {
    const victim = played.pop();
    if (victim === undefined || victim.host.runningVms.length === 0)
      throw new Error("no played host has VMs");
    first.route.subscribe(subjectOf(realNode, "statement"), whenChanged(noteStartOrders));
    relocation.waiting = new Set(victim.host.runningVms);
    victim.route.silence();
    const lastHeartbeatUs = voters.kill(victim.host.node);
    if (!(await waitUntil(() => relocation.waiting.size === 0, RELOCATION_LIMIT_MS, 500)))
      throw new Error(
        `${relocation.waiting.size} VMs of node ${victim.host.node} were not started elsewhere`,
      );
    return (relocation.orderedAtUs - lastHeartbeatUs) / 1000 - RELOCATE_AFTER_MS;
  },
};

export type Generator = typeof functions;
serve(functions);

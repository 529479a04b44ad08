/** What the user `reader` receives from real nats-servers, whichever wildcards it subscribes with. */
import { rmSync } from "node:fs";
import {
  EVENT_DOMAINS,
  EVENTS,
  eventSubject,
  LOCAL_TOPICS,
  localSubject,
  notifySubject,
  requestSubject,
  rollingRestartSubject,
  VM_TOPICS,
  vmSubject,
} from "@quorate/contracts";
import { until } from "@quorate/testing";
import { connect } from "nats";
import { expect, it, onTestFinished } from "vitest";
import { renderNatsServerConf } from "../src/bus/nats-server.ts";
import { makeHostKey } from "../src/index.ts";
import { messageIdentity } from "../src/pki/bus-identity.ts";
import { freePort } from "./free-port.ts";
import { makeConfig, NatsFixture, temporaryDirectory } from "./nats-fixture.ts";

const CLUSTER = "VMmanager";
const NODES = [1, 2];
const SECRETS = {
  service: { user: "service", password: "secret-1" },
  reader: { user: "reader", password: "secret-2" },
  route: { user: "route", password: "secret-3" },
};

const EVENT_SUBJECTS = NODES.flatMap((node) =>
  EVENT_DOMAINS.flatMap((domain) =>
    Object.keys(EVENTS[domain]).map((name) => eventSubject(CLUSTER, node, domain, name)),
  ),
);
/** The secrets of a node that was added while this host's node list is outdated. */
const OF_UNLISTED_NODE = [
  vmSubject(CLUSTER, 9, "tunnel"),
  requestSubject(CLUSTER, 9, "failover-actuator", "screen"),
];
const INTERNAL_SUBJECTS = NODES.flatMap((node) => [
  ...LOCAL_TOPICS.map((topic) => localSubject(CLUSTER, node, topic)),
  ...VM_TOPICS.map((topic) => vmSubject(CLUSTER, node, topic)),
  requestSubject(CLUSTER, node, "failover-actuator", "screen"),
  rollingRestartSubject(CLUSTER, node),
  notifySubject(CLUSTER, node),
]);

/** Returns every subscription below `quorate.v1` that matches the subject. */
function patternsOf(subject: string): string[] {
  const expand = ([first, ...rest]: string[]): string[] =>
    first === undefined ? [""] : [".>", ...expand(rest).flatMap((tail) => [`.${first}${tail}`, `.*${tail}`])];
  return expand(subject.split(".").slice(2)).map((tail) => `quorate.v1${tail}`);
}

/** Starts two servers. Readers connect to the first. */
async function startPair() {
  const hosts = NODES.map((nodeId) => {
    const directory = temporaryDirectory();
    onTestFinished(() => rmSync(directory, { recursive: true }));
    return { nodeId, runDir: directory, keysDir: directory };
  });
  const keys = hosts.map(({ keysDir, nodeId }) => [makeHostKey(keysDir, nodeId).name]);
  const plain = makeConfig(await freePort(), ["127.0.0.2", "127.0.0.3"]);
  const config = {
    ...plain,
    nodes: plain.nodes.map((node, index) => ({ ...node, keys: keys[index] ?? [] })),
  };
  const [near, far] = await Promise.all(
    hosts.map(async (host) => {
      const port = await freePort();
      const conf = renderNatsServerConf(
        config,
        host.nodeId,
        SECRETS,
        messageIdentity(host, config, "x"),
        port,
      );
      const server = new NatsFixture(conf);
      onTestFinished(() => server.remove());
      await server.start();
      const login = async (user: "service" | "reader") => {
        const pass = SECRETS[user].password;
        const connection = await connect({ servers: `127.0.0.1:${port}`, user, pass, reconnect: false });
        onTestFinished(() => connection.close());
        return connection;
      };
      return { login, service: await login("service") };
    }),
  );
  if (near === undefined || far === undefined) throw new Error("two nodes");

  // A service listens to everything, so that every message crosses the route, in order.
  const seen = new Set<string>();
  near.service.subscribe(">", { callback: (_error, { subject }) => void seen.add(subject) });
  let marks = 0;
  const publishEverything = async () => {
    for (const { service } of [near, far]) {
      for (const subject of [...INTERNAL_SUBJECTS, ...OF_UNLISTED_NODE, ...EVENT_SUBJECTS])
        service.publish(subject);
      const mark = `mark.${marks++}`;
      await until("the mark arrived", () => {
        service.publish(mark);
        return seen.has(mark);
      });
    }
  };
  await publishEverything();

  /** Each subscription has a connection of its own, because the server filters by connection. */
  const subscribe = async (pattern: string, options: { queue?: string } = {}) => {
    const connection = await near.login("reader");
    const subjects: string[] = [];
    connection.subscribe(pattern, {
      ...options,
      callback: (error, message) => void (error === null && subjects.push(message.subject)),
    });
    await connection.flush();
    return async () => {
      await connection.flush();
      return subjects.splice(0);
    };
  };
  return { publishEverything, subscribe };
}

it.each([{}, { queue: "workers" }])("no wildcard receives an internal message, with %o", async (options) => {
  const { publishEverything, subscribe } = await startPair();
  const samples = [
    localSubject(CLUSTER, 1, "grant"),
    vmSubject(CLUSTER, 2, "tunnel"),
    requestSubject(CLUSTER, 2, "failover-actuator", "screen"),
    rollingRestartSubject(CLUSTER, 1),
    ...OF_UNLISTED_NODE,
  ];
  const readers: { pattern: string; take: () => Promise<string[]> }[] = [];
  for (const pattern of new Set([
    ">",
    "*.v1.>",
    "quorate.>",
    "quorate.*.>",
    ...samples.flatMap(patternsOf),
  ])) {
    const own = options.queue === undefined ? {} : { queue: `${options.queue}-${readers.length}` };
    readers.push({ pattern, take: await subscribe(pattern, own) });
  }
  await publishEverything();
  const leaking = [];
  for (const { pattern, take } of readers) {
    if ((await take()).some((subject) => !EVENT_SUBJECTS.includes(subject))) leaking.push(pattern);
  }
  expect(leaking).toEqual([]);
});

it("a reader gets every event that its subscription matches", async () => {
  const { publishEverything, subscribe } = await startPair();
  const readers = [];
  for (const pattern of patternsOf(eventSubject(CLUSTER, 2, "quorum", "role_changed"))) {
    const events = EVENT_SUBJECTS.filter((subject) => patternsOf(subject).includes(pattern));
    readers.push({ pattern, events, take: await subscribe(pattern) });
  }
  await publishEverything();
  for (const { pattern, events, take } of readers)
    expect(await take(), pattern).toEqual([...events, ...events]);
});

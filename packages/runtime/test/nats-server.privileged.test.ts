import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { eventSubject, localSubject, requestSubject, vmSubject } from "@quorate/contracts";
import { until } from "@quorate/testing";
import { connect, type NatsConnection } from "nats";
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { breakRoute, makeHostKey } from "../src/index.ts";
import { membershipLogin } from "../src/bus/credentials.ts";
import { type NatsServerCredentials, renderNatsServerConf } from "../src/bus/nats-server.ts";
import { type MessageIdentity, messageIdentity } from "../src/pki/bus-identity.ts";
import { freePort } from "./free-port.ts";
import { makeConfig, NatsFixture, temporaryDirectory } from "./nats-fixture.ts";

const secrets: NatsServerCredentials = {
  service: { user: "service", password: "secret-1" },
  reader: { user: "reader", password: "secret-2" },
  route: { user: "route", password: "secret-3" },
};

/** Creates a cluster certificate like that of `quorate init`, but with openssl. */
function makeCertificate(): MessageIdentity {
  const directory = temporaryDirectory();
  directories.push(directory);
  const openssl = (...args: string[]) => execFileSync("openssl", args, { cwd: directory, stdio: "pipe" });
  const newKey = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2"];
  openssl("req", "-x509", ...newKey, "-keyout", "ca.key", "-out", "ca.crt", "-subj", "/CN=authority");
  writeFileSync(
    join(directory, "extensions"),
    "subjectAltName=DNS:localhost\nextendedKeyUsage=serverAuth,clientAuth\n",
  );
  openssl("req", ...newKey.slice(0, 5), "-keyout", "cluster.key", "-out", "cluster.csr", "-subj", "/CN=node");
  const signing = [
    "x509",
    "-req",
    "-in",
    "cluster.csr",
    "-CA",
    "ca.crt",
    "-CAkey",
    "ca.key",
    "-CAcreateserial",
  ];
  openssl(...signing, "-out", "cluster.crt", "-extfile", "extensions", "-days", "2");
  return {
    certificateFile: join(directory, "cluster.crt"),
    keyFile: join(directory, "cluster.key"),
    caFile: join(directory, "ca.crt"),
    pins: null,
    until: null,
  };
}

let servers: NatsFixture[];
const directories: string[] = [];
let clients: NatsConnection[];
let ports: number[];
const addresses = ["127.0.0.2", "127.0.0.3"];

async function client(index: number, who: "service" | "reader" | "membership"): Promise<NatsConnection> {
  const { user, password: pass } = { ...secrets, membership: membershipLogin(secrets.service.password) }[who];
  const connection = await connect({ servers: `nats://127.0.0.1:${ports[index]}`, user, pass });
  clients.push(connection);
  return connection;
}

beforeEach(async () => {
  servers = [];
  clients = [];
  ports = [await freePort(), await freePort()];
});

afterEach(async () => {
  await Promise.all(clients.map((connection) => connection.close()));
  await Promise.all(servers.map((server) => server.remove()));
  for (const directory of directories.splice(0)) rmSync(directory, { recursive: true, force: true });
});

async function startPair(pathsOf: (index: number) => MessageIdentity): Promise<number> {
  const routePort = await freePort();
  const config = makeConfig(routePort, addresses);
  for (const index of [0, 1]) {
    const conf = renderNatsServerConf(config, index + 1, secrets, pathsOf(index), ports[index]);
    const server = new NatsFixture(conf);
    servers.push(server);
    await server.start();
  }
  return routePort;
}

describe("a node's nats-server", () => {
  it("lets membership use its own subjects and answer other nodes, and nothing else", async () => {
    const paths = makeCertificate();
    await startPair(() => paths);
    const [service, far, membership] = await Promise.all([
      client(0, "service"),
      client(1, "service"),
      client(0, "membership"),
    ]);
    const status = requestSubject("VMmanager", 1, "membership", "status");
    const own = [
      localSubject("VMmanager", 1, "heard"),
      eventSubject("VMmanager", 1, "membership", "reach_changed"),
    ];
    const forOwn = localSubject("VMmanager", 1, "ballot");
    const others = [
      localSubject("VMmanager", 1, "grant"),
      localSubject("VMmanager", 2, "heard"),
      eventSubject("VMmanager", 1, "quorum", "role_changed"),
      requestSubject("VMmanager", 1, "quorum-evaluator", "drain"),
      vmSubject("VMmanager", 1, "tunnel"),
      "_INBOX.other",
    ];
    const received: string[] = [];
    for (const subject of [
      forOwn,
      ...others,
      ">",
      "quorate.v1.VMmanager.1.>",
      "quorate.v1.VMmanager.1.local.*",
    ])
      membership.subscribe(subject, {
        callback: (error, message) => void (error ?? received.push(message.subject)),
      });
    membership.subscribe(status, { callback: (_error, message) => void message.respond("well") });
    await expect.poll(async () => (await far.request(status)).string(), { timeout: 20_000 }).toBe("well");

    for (const subject of [...others, forOwn]) service.publish(subject);
    await until("its own message", () => received.includes(forOwn));
    expect(received).toEqual([forOwn]);

    const sent: string[] = [];
    service.subscribe(">", { callback: (_error, message) => void sent.push(message.subject) });
    await service.flush();
    for (const subject of [...others, forOwn, ...own]) membership.publish(subject);
    await until("its own messages", () => own.every((subject) => sent.includes(subject)));
    expect(sent).toEqual(own);
  });

  it("joins its peers by mutual TLS; a stock client reads events of all nodes and nothing else", async () => {
    const paths = makeCertificate();
    await startPair(() => paths);
    const service = await client(0, "service");
    const reader = await client(1, "reader");
    const got: string[] = [];
    const refused: string[] = [];
    void (async () => {
      for await (const status of reader.status()) {
        if (status.type === "error") refused.push(status.error.message);
      }
    })();
    reader.subscribe("quorate.v1.>", { callback: (_error, message) => void got.push(message.subject) });
    await reader.flush();
    const event = eventSubject("VMmanager", 1, "quorum", "role_changed");
    const local = localSubject("VMmanager", 1, "grant");
    const request = requestSubject("VMmanager", 1, "quorum-evaluator", "move");
    await until("the event crossed", () => {
      service.publish(local, "{}");
      service.publish(request, "{}");
      service.publish(event, "{}");
      return got.length > 3;
    });
    expect([...new Set(got)]).toEqual([event]);

    reader.subscribe(localSubject("VMmanager", 2, "grant"), { callback: () => undefined });
    await until("local topic refused", () => refused.some((text) => text.includes("local.grant")));
    let orders = 0;
    service.subscribe(request, { callback: () => void (orders += 1) });
    await service.flush();
    reader.publish(request, "{}");
    reader.publish(event, "{}");
    await until("publishing refused", () => refused.filter((text) => /publish/i.test(text)).length === 2);
    expect(orders).toBe(0);
  });

  it("does not join a server with the certificate of another cluster", async () => {
    const certificates = [makeCertificate(), makeCertificate()];
    await startPair((index) => certificates[index] ?? makeCertificate());
    await until("refused", () =>
      /certificate|unknown authority/i.test(servers.map(({ log }) => log).join("")),
    );
    const [sender, receiver] = [await client(0, "service"), await client(1, "service")];
    let got = 0;
    receiver.subscribe("quorate.v1.x.1.quorum.y", { callback: () => void (got += 1) });
    await receiver.flush();
    sender.publish("quorate.v1.x.1.quorum.y", "{}");
    await sender.flush();
    await receiver.flush();
    expect(got).toBe(0);
  });

  it("reconnects at once after breakRoute", async () => {
    const paths = makeCertificate();
    const routePort = await startPair(() => paths);
    const created = () =>
      servers
        .map(({ log }) => log)
        .join("")
        .split("Route connection created").length - 1;
    await until("joined", () => created() >= 2);
    const before = created();
    // On loopback, the server that dialled has the source address 127.0.0.1, and either server may have dialled.
    const broken = await Promise.all(["127.0.0.1", "127.0.0.3"].map((peer) => breakRoute(peer, routePort)));
    expect(Math.max(...broken)).toBeGreaterThan(0);
    await until("joined again", () => created() > before);
  });

  it("accepts exactly the per-host keys of the node list, across a key rotation", async () => {
    const directory = temporaryDirectory();
    directories.push(directory);
    const routePort = await freePort();
    const hosts = [1, 2].map((nodeId) => ({
      nodeId,
      runDir: mkdtempSync(join(directory, "run-")),
      keysDir: directory,
    }));
    const withKeys = (keys: readonly string[][]) => {
      const config = makeConfig(routePort, addresses);
      return { ...config, nodes: config.nodes.map((node, index) => ({ ...node, keys: keys[index] ?? [] })) };
    };
    const first = hosts.map(({ nodeId }) => makeHostKey(directory, nodeId).name);
    const confOf = (index: number, keys: readonly string[][]) => {
      const host = hosts[index];
      if (host === undefined) throw new Error("two nodes");
      const config = withKeys(keys);
      return renderNatsServerConf(
        config,
        index + 1,
        secrets,
        messageIdentity(host, config, "x"),
        ports[index],
      );
    };
    for (const index of [0, 1]) {
      const server = new NatsFixture(
        confOf(
          index,
          first.map((key) => [key]),
        ),
      );
      servers.push(server);
      await server.start();
    }
    const service = await client(0, "service");
    const receiver = await client(1, "service");
    let got = 0;
    receiver.subscribe("quorate.v1.>", { callback: () => void (got += 1) });
    await receiver.flush();
    const crosses = async (what: string) => {
      const before = got;
      await until(what, () => {
        service.publish("quorate.v1.x.1.quorum.y", "{}");
        return got > before;
      });
    };
    await crosses("joined");
    const second = hosts.map(({ nodeId }) => makeHostKey(directory, nodeId).name);
    const both = second.map((key, index) => [key, first[index] ?? ""]);
    for (const index of [0, 1]) servers[index]?.rewrite(confOf(index, both));
    await crosses("with both");
    for (const index of [0, 1])
      servers[index]?.rewrite(
        confOf(
          index,
          second.map((key) => [key]),
        ),
      );
    await crosses("with the new ones");
    const stranger = makeHostKey(mkdtempSync(join(directory, "other-")), 1).name;
    servers[1]?.rewrite(confOf(1, [[stranger], [second[1] ?? ""]]));
    // A peer whose key is no longer in the list is disconnected at once, and cannot reconnect.
    await until("refused", () => servers[1]?.log.includes("certificate not pinned") === true);
  });

  it("loads a new node list on SIGHUP without losing its clients", async () => {
    const paths = makeCertificate();
    const routePort = await freePort();
    const alone = makeConfig(routePort, addresses.slice(0, 1));
    const server = new NatsFixture(renderNatsServerConf(alone, 1, secrets, paths, ports[0]));
    servers.push(server);
    await server.start();
    const both = makeConfig(routePort, addresses);
    const other = new NatsFixture(
      renderNatsServerConf({ ...both, nodes: both.nodes.slice(1) }, 2, secrets, paths, ports[1]),
    );
    servers.push(other);
    await other.start();
    const sender = await client(1, "service");
    const receiver = await client(0, "service");
    let got = 0;
    receiver.subscribe("quorate.v1.>", { callback: () => void (got += 1) });
    await receiver.flush();
    server.rewrite(renderNatsServerConf(both, 1, secrets, paths, ports[0]));
    const crosses = () => {
      sender.publish("quorate.v1.x.1.quorum.y", "{}");
      return got > 0;
    };
    await until("crossed", crosses, { details: () => `${server.log}\n${other.log}` });
    expect(receiver.isClosed()).toBe(false);
    expect(receiver.stats().inMsgs).toBe(got);
  });
});

it("rewrites the CA when the route password or the cluster's name changes", () => {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const config = makeConfig(1, ["127.0.0.1"]);
  const authority = (clusterName: string, password: string) => {
    const host = { runDir: directory, keysDir: directory, nodeId: 1 };
    return readFileSync(messageIdentity(host, { ...config, clusterName }, password).caFile, "utf8");
  };
  const all = [authority("a", "x"), authority("a", "y"), authority("b", "y"), authority("a", "x")];
  expect(all.map((text) => all.indexOf(text))).toEqual([0, 1, 2, 0]);
});

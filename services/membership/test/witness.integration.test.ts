import { type ChildProcess, spawn } from "node:child_process";

import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { heartbeatSendersOf } from "@quorate/contracts";
import { readClusterConfig } from "@quorate/corosync-conf";
import { createLogger, makeHostKey, writeStateFileSync } from "@quorate/runtime";
import { freePort } from "@quorate/runtime/test/free-port";
import { seededBytes, temporaryDirectory, until } from "@quorate/testing";
import { malformed } from "@quorate/testing/malformed";
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { clusterKeyOf } from "../src/wire/key-file.ts";
import { KeyTable } from "../src/wire/key-table.ts";
import { Opener } from "../src/wire/opener.ts";
import { WitnessOfCluster } from "../src/witness/cluster.ts";
import { WitnessStore } from "../src/witness/store.ts";
import { CLUSTER, heartbeatOf, orThrow, sealerOf } from "./samples.ts";

const MAIN = join(import.meta.dirname, "../src/witness/main.ts");
const WITNESS = 9;
const HOST = 2;
/** The highest possible ring number. */
const RING = 7;
const LIMIT_MS = 30_000;

const directory = temporaryDirectory();
let port: number;
let witness: ChildProcess;

/** Creates a cluster's directory for the witness, and returns the key table of one of its hosts. */
function clusterAt(name: string): KeyTable {
  const own = makeHostKey(join(directory, `host-${name}`), HOST);
  mkdirSync(join(directory, "state", name), { recursive: true });
  const key = makeHostKey(join(directory, "state", name), WITNESS);
  const text = `totem {\nversion: 2\ncluster_name: ${CLUSTER}\ntransport: udpu\n}
nodelist {\nnode {\nnodeid: ${HOST}\nring0_addr: 10.0.0.2\nhost_key: ${own.name}\n}\n}
witness {\naddress: 127.0.0.1\nport: ${port}\nnodeid: ${WITNESS}\nhost_key: ${key.name}\n}\n`;
  const ref = { term: 1, version: 0, digest: "a".repeat(64) };
  writeStateFileSync(join(directory, "state", name, "witness.state"), { node: WITNESS, ref, text });
  const read = readClusterConfig(text, name);
  if (!read.ok) throw new Error(read.diagnostics.map(({ what }) => what).join("\n"));
  const common = clusterKeyOf(seededBytes(128, "common key"));
  return new KeyTable({ self: HOST, common, own: [own], nodes: heartbeatSendersOf(read.config) });
}

beforeAll(async () => {
  port = await freePort();
});
afterAll(() => {
  witness?.kill("SIGKILL");
  rmSync(directory, { recursive: true, force: true });
});

/** Waits for the next datagram that this host can open. */
async function heard(socket: Socket, keys: KeyTable): Promise<number> {
  const opener = new Opener({ clusterName: CLUSTER, keys, self: HOST });
  const signal = AbortSignal.timeout(LIMIT_MS);
  for (;;) {
    const [datagram] = (await once(socket, "message", { signal })) as [Buffer];
    const opened = opener.open(datagram, RING, () => null);
    if (opened.ok) return opened.heartbeat.node;
  }
}

describe("the witness", () => {
  it("serves two clusters of the same name on one port, each with its own key, and no other sender", async () => {
    const clusters = ["one", "two"].map(clusterAt);
    const args = ["--state-dir", join(directory, "state"), "--port", String(port), "--address", "127.0.0.1"];
    witness = spawn(process.execPath, [MAIN, ...args], { stdio: ["ignore", "pipe", "inherit"] });
    const { stdout } = witness;
    if (stdout === null) throw new Error("no output");
    let output = "";
    for await (const part of stdout) {
      output += String(part);
      if (output.includes("The witness listens.")) break;
    }
    const stranger = createSocket("udp4");
    let answers = 0;
    stranger.on("message", () => {
      answers += 1;
    });
    const sockets = clusters.map(() => createSocket("udp4"));
    for (const [index, keys] of clusters.entries()) {
      const heartbeat = heartbeatOf(HOST, 5, { hears: [] });
      const seal = sealerOf(HOST, 5).seal({ heartbeat, keys: keys.note }, [RING]);
      const datagram = orThrow(seal(RING, keys.keyFor(WITNESS), WITNESS));
      const forged = Buffer.from(datagram);
      forged[forged.length - 1] = (forged.at(-1) ?? 0) ^ 1;
      for (const each of [forged, ...(await fc.sample(malformed(datagram), { numRuns: 100 }))])
        await new Promise((resolve) => stranger.send(each, port, "127.0.0.1", resolve));
      const socket = sockets[index];
      if (socket === undefined) throw new Error("no socket");
      const answer = heard(socket, keys);
      socket.send(datagram, port, "127.0.0.1");
      expect(await answer).toBe(WITNESS);
    }
    expect(answers).toBe(0);
    for (const socket of [stranger, ...sockets]) socket.close();
  });

  it("does not answer to port 0, from which somebody has sent a copy of a host's heartbeat", async () => {
    const keys = clusterAt("copied");
    const logger = createLogger({ service: "witness", node: 0, level: "error" });
    const store = new WitnessStore(join(directory, "state", "copied"));
    const ports: number[] = [];
    const known = store.open(logger) ?? expect.unreachable();
    const copied = new WitnessOfCluster(store, known, (_datagram, to) => ports.push(to), logger);
    onTestFinished(() => copied.stop());
    copied.start();
    const seal = sealerOf(HOST, 5).seal({ heartbeat: heartbeatOf(HOST, 5, { hears: [] }), keys: keys.note }, [
      RING,
    ]);
    const datagram = orThrow(seal(RING, keys.keyFor(WITNESS), WITNESS));
    for (const from of [0, 4000])
      copied.take(datagram, { address: "10.0.0.2", family: "IPv4", port: from, size: 0 });
    await until("an answer", () => ports.length > 0);
    expect(ports[0]).toBe(4000);
  });
});

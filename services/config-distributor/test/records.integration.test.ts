import { createHash } from "node:crypto";
import { existsSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type NodeId, receivedCode } from "@quorate/contracts";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { ORIGINAL, TestCluster } from "./fixture.ts";

const SERVICE = "config-distributor";
const digestOf = (text: string) => createHash("sha256").update(text).digest("hex");
const soon = (check: () => Promise<void>) => vi.waitFor(check, { timeout: 15_000 });

let cluster: TestCluster;
beforeEach(async () => {
  cluster = await TestCluster.start([2, 4, 8], ({ stateDir, configFile }) => {
    for (const file of [join(stateDir, "config", "running.conf"), configFile])
      writeFileSync(file, `${ORIGINAL}machines {\n}\n`);
  });
  cluster.elect(4);
  await cluster.converged();
  await untilEmptyAt(4);
});
afterEach(() => cluster.remove());

function untilEmptyAt(node: NodeId): Promise<void> {
  return soon(async () => expect(await committedAt(node)).toEqual([]));
}

function commit(node: NodeId, key: string, text = `text of ${key}`) {
  const writes = [{ key, expected: 0, value: "{}", documents: [digestOf(text)] }];
  const body = { writes, texts: [text], isOptional: false };
  return cluster.node(node).bus.request(SERVICE, "records-commit", node, body, 8000);
}

async function committedAt(node: NodeId) {
  const { delta } = await cluster
    .node(node)
    .bus.request(SERVICE, "records-read", node, { since: null }, 3000);
  return delta?.entries.map(({ key }) => key).sort();
}

async function textsAt(node: NodeId, ...texts: string[]) {
  const body = { digests: texts.map(digestOf) };
  return (await cluster.node(node).bus.request(SERVICE, "records-documents", node, body, 3000)).texts;
}

it("gives a new master the write that it missed, with its text", async () => {
  await cluster.node(8).stop();
  expect(await commit(4, "a")).toMatchObject({ isConflict: false });
  expect(await commit(4, "a")).toMatchObject({ isConflict: true });
  await expect(commit(2, "b")).rejects.toMatchObject({ code: "NOT_MASTER" });
  for (const id of [4, 2]) await cluster.node(id).stop();
  for (const id of [2, 8]) await cluster.node(id).start();
  cluster.elect(8);
  await soon(async () => expect(await committedAt(8)).toEqual(["a"]));
  expect(await textsAt(8, "text of a")).toEqual(["text of a"]);
  expect(statSync(join(cluster.node(8).stateDir, "inventory", "records.db")).mode & 0o777).toBe(0o600);
});

it("restores a damaged file, with more texts than one message holds", async () => {
  const texts = Array.from({ length: 6 }, (_, index) => String(index).repeat(250_000));
  for (const [index, text] of texts.entries()) await commit(4, `k${index}`, text);
  await cluster.node(2).stop();
  const file = join(cluster.node(2).stateDir, "inventory", "records.db");
  writeFileSync(file, "not a database".repeat(500));
  await cluster.node(2).start();
  cluster.elect(2);
  await soon(async () => expect(await committedAt(2)).toHaveLength(6));
  for (const text of texts) expect(await textsAt(2, text)).toHaveLength(1);
  expect(existsSync(`${file}.corrupt`)).toBe(true);
});

it("commits a config barrier when the hosts in the view are no quorum, and no host stores it without the records", async () => {
  await cluster.node(8).stop();
  cluster.part = { view: { term: cluster.term, number: 2, members: [{ node: 4, bootId: null }] } };
  cluster.publishQuorum();
  await commit(4, "a");
  await cluster.converged(2);
  // Without a master only the fetch of the configuration can bring the records.
  cluster.elect(null);
  await cluster.node(8).start();
  await soon(async () => expect((await cluster.node(8).status()).stored.version).toBe(2));
  expect(await textsAt(8, "text of a")).toEqual(["text of a"]);
});

it("changes no votes until a new master has read the records", async () => {
  for (const id of [2, 8]) await cluster.node(id).stop();
  const master = cluster.node(4);
  const { stored: base, text } = await master.status();
  cluster.part = { committed: base };
  await master.stop();
  await master.start();
  await soon(async () => expect((await master.status()).committed).toEqual(base));
  const reason = { code: receivedCode("OPERATOR"), message: "A test." };
  const change = { base, text: text.replace("expected_votes: 3", "expected_votes: 4"), reason };
  const propose = () => master.bus.request(SERVICE, "propose", 4, change, 8000);
  await expect(propose()).rejects.toThrow("until the master has read the VM records");
  for (const id of [2, 8]) await cluster.node(id).start();
  cluster.part = {};
  await propose();
  await cluster.converged(base.version + 1);
});

import { mkdirSync, readFileSync, rmdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type NodeId, receivedCode } from "@quorate/contracts";
import { type ConfDocument, printDocument, readClusterConfig, setHostKeys } from "@quorate/corosync-conf";
import {
  checkClusterKeys,
  keyTableDigest,
  makeHostKey,
  newClusterKeys,
  newSharedCertificate,
  openCertificate,
  readHostKeys,
  sealCertificate,
  storeSharedCertificate,
} from "@quorate/runtime";
import { until } from "@quorate/testing";
import { afterEach, beforeEach, expect, it } from "vitest";
import { ORIGINAL, TestCluster, type TestNode } from "./fixture.ts";

let cluster: TestCluster;
let first: string;

function read(text: string) {
  const result = readClusterConfig(text, "test");
  if (!result.ok) throw new Error(JSON.stringify(result.diagnostics));
  return result;
}

const caOf = (id: NodeId) => readFileSync(join(cluster.node(id).keysDir, "ca.crt"), "utf8");
const newestKey = ({ keysDir, id }: TestNode) => readHostKeys(keysDir, id).at(-1) ?? makeHostKey(keysDir, id);

async function commit(edit: (document: ConfDocument) => ConfDocument): Promise<void> {
  const master = cluster.node(cluster.leader ?? 0);
  const base = await cluster.converged();
  const text = printDocument(edit(read(master.running()).document));
  const reason = { code: receivedCode("operator"), message: "The operator wants it so." };
  await master.bus.request("config-distributor", "propose", master.id, { base, text, reason }, 8000);
  await cluster.converged(base.version + 1);
}

async function rotate(id: NodeId): Promise<void> {
  const node = cluster.node(id);
  const [old, next] = [newestKey(node).name, makeHostKey(node.keysDir, id).name];
  await commit((document) => setHostKeys(document, id, [next, old]));
  await commit((document) => setHostKeys(document, id, [next]));
}

function setMembers(...ids: NodeId[]): void {
  const number = (cluster.part.view?.number ?? 1) + 1;
  cluster.part = { view: { term: 1, number, members: ids.map((node) => ({ node, bootId: null })) } };
}

beforeEach(async () => {
  const files = newClusterKeys(read(ORIGINAL).config);
  cluster = await TestCluster.start([2, 4, 8], ({ keysDir }) => {
    for (const { name, content, mode } of files) {
      rmSync(join(keysDir, name), { force: true });
      writeFileSync(join(keysDir, name), content, { mode });
    }
  });
  first = caOf(4);
  await until("first announcements", () => cluster.nodes.every((node) => node.accepted !== null));
  cluster.elect(4);
  await commit((start) =>
    cluster.nodes.reduce((document, node) => setHostKeys(document, node.id, [newestKey(node).name]), start),
  );
});

afterEach(() => cluster.remove());

it.each([
  ["as a member", 4],
  ["as the master", 8],
])("gives the new certificate to a host that missed a rotation and returns %s", async (_, master) => {
  await cluster.node(8).stop();
  setMembers(2, 4);
  await rotate(2);
  await until("a new certificate", () => caOf(2) !== first && caOf(2) === caOf(4));
  const second = caOf(4);
  expect(caOf(8)).toBe(first);
  await cluster.node(8).start();
  await cluster.converged();
  cluster.elect(master);
  setMembers(2, 4, 8);
  await until("the same on node 8", () => caOf(8) === second);
  expect([caOf(2), caOf(4)]).toEqual([second, second]);
  for (const { keysDir } of cluster.nodes) checkClusterKeys(keysDir);
});

it("remembers across a restart that a replacement is due", async () => {
  // A member that does not answer holds the replacement up.
  await cluster.node(8).stop();
  await rotate(2);
  for (const id of [2, 4]) await cluster.node(id).stop();
  expect(caOf(4)).toBe(first);
  for (const node of cluster.nodes) await node.start();
  await until("a new certificate", () => caOf(4) !== first && caOf(2) === caOf(4) && caOf(8) === caOf(4));
});

it("neither gives the certificate to a retired key, nor takes one from it", async () => {
  const [master, own] = [cluster.node(4), newestKey(cluster.node(2))];
  await rotate(2);
  const { config } = read(master.running());
  const pair = { own, other: newestKey(master).name, table: keyTableDigest(config.nodes) };
  const { sealed } = await master.bus.request("config-distributor", "certificate-get", 4, { node: 2 }, 8000);
  expect(openCertificate(sealed, pair)).toBeNull();
  expect(openCertificate(sealed, { ...pair, own: newestKey(cluster.node(2)) })).not.toBeNull();
  const forged = { node: 2, sealed: sealCertificate(newSharedCertificate(config, 10 ** 12), pair) };
  await expect(
    master.bus.request("config-distributor", "certificate-store", 4, forged, 8000),
  ).rejects.toMatchObject({ code: "CONFIG_STALE" });
});

it("completes a change of the files that was interrupted, when the node starts", async () => {
  const node = cluster.node(8);
  await node.stop();
  const [next, ca] = [newSharedCertificate(read(ORIGINAL).config, 5), join(node.keysDir, "ca.crt")];
  rmSync(ca);
  mkdirSync(ca);
  expect(() => storeSharedCertificate(node.keysDir, next)).toThrow("ca.crt");
  rmdirSync(ca);
  writeFileSync(ca, first);
  checkClusterKeys(node.keysDir);
  expect(caOf(8)).toBe(next.caPem);
});

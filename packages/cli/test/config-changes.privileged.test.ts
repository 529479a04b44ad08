import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { revisionDigest } from "@quorate/corosync-conf";
import { Bus, createLogger, makeHostKey, readBusCredentials } from "@quorate/runtime";
import { CLUSTER_CONF, mentioning, until } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { FakeNode } from "./fake-node.ts";

let node: FakeNode;

beforeAll(async () => {
  node = await FakeNode.start();
});

afterAll(() => node.stop());

describe("commands that change the configuration or the master", () => {
  it("change priorities, arm and disarm, apply a file, each as one version", async () => {
    const prio = await node.quorate("node", "prio", "172.31.223.48", "250");
    expect(prio.out).toMatch(mentioning("committed", "version 2"));
    expect(node.text).toContain("\t\tprio: 250\n");
    const off = await node.quorate("disarm", "--for", "30m", "--json");
    expect(JSON.parse(off.out)).toMatchObject({ changed: true, ref: { version: 3 } });
    expect(node.text).toContain("disarmed_until");
    expect((await node.quorate("arm")).out).toContain("version 4");
    expect(node.text).not.toContain("disarmed_until");
    const before = node.text;
    expect(await node.quorate("config", "apply", node.file)).toMatchObject({
      code: 107,
      errors: mentioning("250 -> 98", "--force"),
    });
    const tried = await node.quorate("config", "apply", node.file, "--force", "--dry-run");
    expect(tried).toMatchObject({ code: 0, out: mentioning("250 -> 98") });
    expect(node.text).toBe(before);
    expect((await node.quorate("config", "apply", node.file, "--force")).out).toMatch(
      mentioning("250 -> 98", "version 5"),
    );
    expect(node.text).toBe(CLUSTER_CONF.replace("config_version: 1", "config_version: 5"));
    expect((await node.quorate("config", "show")).out).toBe(node.text);
  });

  it("warn about a likely mistake in an applied file", async () => {
    const seconds = join(node.directory, "seconds.conf");
    writeFileSync(seconds, `${CLUSTER_CONF}machines {\n\tshutdown_grace: 60\n}\n`);
    const applied = await node.quorate("config", "apply", seconds, "--force");
    expect(applied).toMatchObject({ code: 0, out: mentioning("committed") });
    expect(applied.out).toMatch(mentioning("shutdown_grace", 60, 60_000));
    await node.quorate("config", "apply", node.file, "--force");
  });

  it("refuse a key that only another node knows as revoked, whatever the file's version", async () => {
    const other = new Bus({
      credentials: readBusCredentials(node.runDir),
      clusterName: "VMmanager",
      nodeId: 2,
      name: "other",
      logger: createLogger({ service: "test", node: 2, level: "silent" }),
    });
    onTestFinished(() => other.close());
    await until("the bus", () => other.connected);
    const key = makeHostKey(node.directory, 9).name;
    const ref = { term: 0, version: 0, digest: revisionDigest(key) };
    const reason = { code: "INIT", message: "Written." } as const;
    other.serve("config-distributor", "history", ({ hostKey }) => ({
      entries: [{ ref, storedAt: new Date().toISOString(), from: null, reason }],
      digestsWithKey: hostKey === key ? [ref.digest] : [],
    }));
    await other.request("config-distributor", "history", 2, { limit: 1 }, 10_000);
    const section = `node {\nring0_addr: 172.31.223.49\nnodeid: 9\nprio: 0\nquorum_votes: 0\nhost_key: ${key}\n}`;
    const raised = CLUSTER_CONF.replace("config_version: 1", "config_version: 99");
    const path = join(node.directory, "revoked.conf");
    writeFileSync(path, raised.replace("nodelist {", `$&\n${section}`));
    expect(await node.quorate("config", "apply", path, "--force")).toMatchObject({
      code: 107,
      errors: mentioning("revoked"),
    });
    expect(node.text).not.toContain(key);
  });

  it("refuse to put the cluster address on an interface that this host lacks", async () => {
    const wrong = join(node.directory, "wrong-interface.conf");
    writeFileSync(wrong, CLUSTER_CONF.replace("vmbr0", "vmbr-typo"));
    const before = node.text;
    expect(await node.quorate("config", "apply", wrong)).toMatchObject({
      code: 107,
      errors: mentioning("vmbr-typo"),
    });
    expect(node.text).toBe(before);
  });

  it("move the master and wait until it has moved", async () => {
    const moved = await node.quorate("master", "move", "8", "--json");
    expect(JSON.parse(moved.out)).toMatchObject({ master: 8, term: 1 });
    expect((await node.quorate("master", "move", "8")).out).toContain("already");
    await node.quorate("node", "prio", "2", "0");
    const voter = await node.quorate("master", "move", "2");
    expect(voter).toMatchObject({ code: 107, errors: expect.stringContaining("quorate node prio 2 N") });
    node.leader = 4;
  });

  it("report a missing quorum as such, and not as an election", async () => {
    node.isQuorate = false;
    const refused = await Promise.all(
      [["arm"], ["node", "prio", "2", "7"], ["config", "apply", node.file], ["master", "move", "8"]].map(
        (args) => node.quorate(...args),
      ),
    );
    node.isQuorate = true;
    for (const end of refused) {
      expect(end).toMatchObject({ code: 2, errors: mentioning("no quorum") });
    }
  });

  it("retry an edit under a new master or after a concurrent change, but not a whole file", async () => {
    node.unsettledAnswers = 2;
    node.rivalChanges = 1;
    const edited = await node.quorate("node", "prio", "8", "97");
    expect([edited.code, edited.errors]).toEqual([0, ""]);
    expect(node.text).toMatch(/by somebody else[^]*$/);
    expect(node.text).toContain("prio: 97");
    node.rivalChanges = 1;
    const whole = await node.quorate("config", "apply", node.file, "--force");
    expect(whole).toMatchObject({ code: 1, errors: expect.stringContaining("Too late.") });
  });
});

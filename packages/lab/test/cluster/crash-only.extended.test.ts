/** Tests crash-only recovery on the shipped product: corrupt state files, a full disk, and the replay of decisions. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { beforeAll, beforeEach, describe, expect, it } from "vitest";
import { hostDir } from "../../src/host.ts";
import { DEFAULT_TOPOLOGY, VIP } from "../../src/index.ts";
import { ProductLab } from "../product-lab.ts";
import { FILL_DISK, FREE_DISK, onSmallDisks } from "../support/small-disks.ts";

const TEST_LIMIT_MS = 240_000;

let product: ProductLab;

beforeEach(({ onTestFailed }) => {
  onTestFailed(() => {
    process.stderr.write(`${product.logTails()}\n`);
  });
});

function stateOf(id: number, ...names: string[]): string {
  return join(hostDir(product.lab.record(), id), "state", ...names);
}

/** Flips one bit in the middle of the file. */
function flipBit(path: string): void {
  const bytes = readFileSync(path);
  const at = Math.floor(bytes.length / 2);
  bytes[at] = (bytes[at] ?? 0) ^ 1;
  writeFileSync(path, bytes);
}

function refused(name: string): unknown {
  return expect.objectContaining({ code: "STATE_REFUSED", message: expect.stringContaining(`/${name} `) });
}

describe("corrupt state files", { timeout: TEST_LIMIT_MS }, () => {
  beforeAll(async () => {
    product = await ProductLab.up("crash", DEFAULT_TOPOLOGY);
    await product.converged();
    // Per-host keys are what `quorate up` produces. The other labs use the shared key.
    await product.shell(2, "quorate keys rotate --yes");
    return () => product.down();
  }, TEST_LIMIT_MS);

  it("of the evaluator: the node has no vote until the master re-admits it", async () => {
    const before = await product.converged();
    const [slave = 0] = before.slaves;
    const observed = (await product.observer()).observe();
    await product.lab.kill(slave);
    flipBit(stateOf(slave, "evaluator.json"));
    await product.lab.start(slave);
    const back = await product.until(slave, ({ amnesic, view, quorate, degraded }) => {
      const isNamed = degraded.some(({ code }) => code === "STATE_REFUSED");
      return isNamed && !amnesic && quorate === "yes" && view?.members.includes(slave) === true;
    });
    // The node was re-admitted by a committed config revision that changed nothing else.
    expect(back.configuration.version).toBeGreaterThan(before.version);
    expect(back.degraded).toEqual([refused("evaluator.json")]);
    expect(back.votes).toMatchObject({ total: 3, present: 3 });
    const history = await product.shell(slave, "quorate config log -n 1");
    expect(history).toContain(`had lost their stored votes can vote again: ${slave}`);
    expect(await product.shell(slave, "quorate log --raw -n 400")).toContain("STATE_CORRUPT");
    await product.shell(slave, "rm /var/lib/quorate/evaluator.json.refused");
    const after = await product.converged();
    expect(after.master).toBe(before.master);
    expect(after.term).toBe(before.term);
    expect(observed.report().dualMs).toBe(0);
    observed.close();
    // Its vote counts again: with the other slave gone, it forms the quorum with the master.
    const other = before.slaves.find((id) => id !== slave) ?? 0;
    await product.lab.kill(other);
    await product.until(before.master, ({ view }) => view?.members.includes(other) === false);
    expect(await product.status(before.master)).toMatchObject({ role: "master", quorate: "yes" });
    await product.lab.start(other);
    await product.converged();
  });

  it("of other services: each is refused and reported, and the node recovers without it", async () => {
    const before = await product.converged();
    const [slave = 0] = before.slaves;
    await product.lab.kill(slave);
    const names = ["config/running.conf", "membership.state"];
    for (const name of names) flipBit(stateOf(slave, name));
    await product.lab.start(slave);
    const back = await product.until(
      slave,
      ({ degraded, quorate, configuration }) =>
        quorate === "yes" &&
        configuration.committed &&
        degraded.every(({ code }) => code === "STATE_REFUSED"),
    );
    expect(back.amnesic).toBe(false);
    expect(back.degraded).toHaveLength(2);
    expect(back.degraded).toEqual(expect.arrayContaining(names.map(refused)));
    for (const name of names) rmSync(stateOf(slave, `${name}.refused`));
    const after = await product.converged();
    expect(after.version).toBe(before.version);
  });

  it("in the run directory of a running node: they are repaired for the process that needs them", async () => {
    const { slaves } = await product.converged();
    const [slave = 0] = slaves;
    const files = "cd /run/quorate; sed 's/\"digest\".*//' node.json; cat bus.json";
    const before = await product.shell(slave, files);
    await product.shell(
      slave,
      "cd /run/quorate; truncate -s 20 node.json; truncate -s 0 bus.json reader.json",
    );
    const pid = await product.lab.signalNamed(slave, "membership", "SIGKILL");
    await product.until(
      slave,
      ({ peers, ages }) => ages.peers !== null && peers.every(({ state }) => state === "joined"),
    );
    await product.converged();
    expect(pid).toBeGreaterThan(0);
    expect(await product.shell(slave, files)).toBe(before);
    // The service restarted only once, so no start failed on a broken file.
    const starts = "grep -c '\"started\"' /var/lib/quorate/log/membership.log";
    expect(Number(await product.shell(slave, starts))).toBe(4);
    expect(await product.shell(slave, "tail -n 40 /var/lib/quorate/log/membership.log")).not.toContain(
      "STATE_TORN",
    );
  });

  it("a failover replays identically from a recording that contains no secret", async () => {
    const before = await product.converged();
    await product.lab.kill(before.master);
    const [first = 0] = before.slaves;
    const { leader } = await product.until(first, ({ leader: now }) => now !== null && now !== before.master);
    const master = leader ?? 0;
    await product.until(master, ({ role, service }) => role === "master" && service.state === "ready");
    const made = await product.quorate(master, "record", "--out", "/tmp/one.gz", "--json");
    expect(made).toMatchObject({ code: 0, stderr: "" });
    expect(JSON.parse(made.stdout)).toMatchObject({ services: 4, missing: [] });
    const replayed = await product.quorate(master, "replay", "/tmp/one.gz");
    expect(replayed.stdout).not.toContain("NOT EQUAL");
    expect(replayed.code).toBe(0);
    for (const service of ["membership", "quorum-evaluator", "failover-actuator", "config-distributor"]) {
      expect(replayed.stdout).toMatch(
        new RegExp(`node ${master} ${service}: \\d+ steps, \\d+ reasons?: equal`),
      );
    }
    const text = gunzipSync(
      Buffer.from(await product.shell(master, "base64 -w0 /tmp/one.gz"), "base64"),
    ).toString();
    expect(text).toContain('"ELECTED"');
    const key = Buffer.from(await product.shell(master, "base64 -w0 /etc/quorate/keys/authkey"), "base64");
    const password = await product.shell(master, "cat /etc/quorate/keys/route-password");
    const bus = JSON.parse(await product.shell(master, "cat /run/quorate/bus.json")) as { password: string };
    const secrets = [
      ...(["base64", "hex", "latin1"] as const).map((encoding) => key.subarray(0, 24).toString(encoding)),
      password.trim(),
      bus.password,
    ];
    for (const secret of secrets) expect(text.includes(secret)).toBe(false);
    // A recording of the whole cluster, made from one node, names the node that is down.
    const names = product.ids.map(String);
    const all = await product.quorate(master, "record", "--out", "/tmp/all.gz", "--node", ...names);
    expect(all.code).toBe(0);
    expect(all.stdout).toContain("8 services");
    expect(all.stdout).toContain(`missing: membership of node ${before.master}`);
    expect((await product.quorate(first, "replay", "/tmp/none.gz")).code).toBe(78);
    expect((await product.quorate(master, "replay", "/tmp/all.gz")).code).toBe(0);
    await product.lab.start(before.master);
    await product.converged();
  });
});

describe("a full disk", { timeout: TEST_LIMIT_MS }, () => {
  beforeAll(async () => {
    product = await ProductLab.up("full", DEFAULT_TOPOLOGY, onSmallDisks);
    return () => product.down();
  }, TEST_LIMIT_MS);

  it("on a slave: is reported, stops nothing, and the node catches up once space is freed", async () => {
    const before = await product.converged();
    const [slave = 0] = before.slaves;
    const observed = (await product.observer()).observe();
    await product.shell(slave, FILL_DISK);
    await product.until(slave, ({ degraded }) => degraded.some(({ code }) => code === "DISK_FULL"));
    // A change that the full node cannot store is committed by the others.
    const changed = await product.quorate(before.master, "node", "prio", String(slave), "97");
    expect(changed).toMatchObject({ code: 0 });
    const behind = await product.until(
      before.master,
      ({ configuration }) => (configuration.version ?? 0) > before.version,
    );
    const pids = () => product.shell(slave, "cat /run/quorate/pids/*.pid");
    const running = await pids();
    await product.until(slave, ({ degraded }) => degraded.some(({ code }) => code === "DISK_FULL"));
    expect(await pids()).toBe(running);
    await product.shell(slave, FREE_DISK);
    const after = await product.converged();
    expect(after).toMatchObject({ master: before.master, version: behind.configuration.version });
    expect(await pids()).toBe(running);
    // The node's promises are on disk, so it restarts with its vote.
    await product.lab.killAll(slave, () => false);
    const again = await product.converged();
    expect(again.version).toBe(after.version);
    expect(await product.shell(slave, "ls /var/lib/quorate")).not.toContain("refused");
    expect(observed.report().dualMs).toBe(0);
    observed.close();
  });

  it("on the master: mastership moves to a host with free space, and can return once space is freed", async () => {
    const { master } = await product.converged();
    await product.shell(master, FILL_DISK);
    await product.until(master, ({ degraded }) => degraded.some(({ code }) => code === "DISK_FULL"));
    await product.until(master, ({ role }) => role === "slave");
    await product.shell(master, FREE_DISK);
    const after = await product.converged();
    expect(after.master).not.toBe(master);
    const moved = await product.quorate(after.master, "master", "move", String(master));
    expect(moved.code).toBe(0);
    await product.serves(master, VIP);
  });

  it("that refuses writes: mastership moves, and the address stays when another host is lost", async () => {
    const { master } = await product.converged();
    const observed = (await product.observer()).observe();
    await product.shell(master, "d=/var/lib/quorate; mount --bind $d $d; mount -o remount,bind,ro $d");
    const { leader } = await product.until(master, ({ role, leader: other, degraded }) => {
      const codes = degraded.map(({ code }) => code);
      const isReported = codes.includes("DISK_REFUSED") && codes.includes("VOTES_MISSING");
      return role === "slave" && other !== null && isReported;
    });
    const other = product.ids.find((id) => id !== master && id !== leader) ?? 0;
    await product.lab.partition([other]);
    await product.until(leader ?? 0, ({ view }) => view?.members.includes(other) === false);
    await product.serves(leader ?? 0, VIP);
    await product.shell(master, "umount -l /var/lib/quorate");
    await product.lab.heal();
    expect(await product.converged()).toMatchObject({ master: leader });
    expect(observed.report().dualMs).toBe(0);
    observed.close();
  });
});

/** Tests the shipped product on three hosts, as a client, an operator and an integrator see it. */
import { afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { z } from "zod";
import { runDrill } from "../../src/drill/drill.ts";
import { drillSucceeded } from "../../src/drill/result.ts";
import { DEFAULT_TOPOLOGY, type Observer, VIP, VIP_V6 } from "../../src/index.ts";
import { waitUntil } from "../../src/processes.ts";
import { operateInConsole, watchFailures } from "../support/browser.ts";
import { apiAnswers } from "../support/console-api.ts";
import { startWebhook } from "../support/webhook.ts";
import { holders, LIMIT_MS, ProductLab, StatusSchema, type ConvergedCluster } from "../product-lab.ts";

const TEST_LIMIT_MS = 240_000;

/** The part of `quorate drill --json` that users' scripts rely on. */
const DrillSchema = z.object({
  handOvers: z.array(
    z.object({ from: z.int(), to: z.int(), away: z.array(z.object({ addressMs: z.int().nullable() })) }),
  ),
});

let product: ProductLab;

beforeEach(({ onTestFailed }) => {
  onTestFailed(() => {
    process.stderr.write(`${product.logTails()}\n`);
  });
});

/** The output of the original's `corolistener -l`, exact to the space. */
function nodeList(rows: readonly string[]): string {
  return [
    " VMmanager-cloud node list",
    " =============================================================",
    "         Id               Ip    Status  Master/Slave  Priority",
    ...rows,
    "",
  ].join("\n");
}

describe("the product on the original's file", { timeout: TEST_LIMIT_MS }, () => {
  /**
   * The node that the drill killed. The first master is not predictable, because rank only delays a candidacy and the
   * hosts boot in sequence.
   */
  let killed: number | null = null;

  beforeAll(async () => {
    product = await ProductLab.up("product", DEFAULT_TOPOLOGY);
    return () => product.down();
  }, TEST_LIMIT_MS);

  afterEach(() => product.stopObserver());

  it("survives the drill: one holder at a time, the next configuration on all nodes", async () => {
    const result = await runDrill(product.lab, { print: () => {}, detail: () => {} });
    killed = result.old_master;
    expect(drillSucceeded(result), JSON.stringify(result)).toBe(true);
    expect(result).toMatchObject({
      token_ms: 1000,
      dual_ms: 0,
      config_version_after: result.config_version_before + 1,
      all_nodes_on_new_config: true,
    });
    const { master, version } = await product.converged();
    expect({ master, version }).toEqual({ master: result.new_master, version: result.config_version_after });
  });

  it("moves mastership back on the operator's command", async () => {
    const before = await product.converged();
    const [slave = 0] = before.slaves;
    const target = killed ?? slave;
    const asked = before.slaves.find((id) => id !== target) ?? 0;
    const observer = await product.observer();
    await product.serves(before.master, VIP);
    const hook = await startWebhook(product.lab, asked);
    const observed = observer.observe();
    const moved = await product.quorate(asked, "master", "move", String(target));
    const output = expect.stringMatching(new RegExp(`^Node ${target} is master of term \\d+;`));
    expect(moved).toMatchObject({ code: 0, stdout: output });
    await hook(`Master of term`);
    await product.serves(target, VIP);
    const after = await product.converged();
    expect(after.master).toBe(target);
    expect(after.term).toBeGreaterThan(before.term);
    expect(observed.report().dualMs).toBe(0);
    expect(holders(observed)).toEqual([`${before.master} ${VIP}`, `${target} ${VIP}`].sort());
    observed.close();
  });

  it("drills a handover and back, and measures the same gap as a client", async () => {
    const before = await product.converged();
    const [asked = 0] = before.slaves;
    const observer = await product.observer();
    const observed = observer.observe();
    const done = await product.quorate(asked, "drill", "--yes", "--json");
    expect(done.code, done.stderr).toBe(0);
    const { handOvers } = DrillSchema.parse(JSON.parse(done.stdout));
    expect(handOvers.map(({ from, to }) => [from, to])).toEqual([
      [before.master, expect.any(Number)],
      [handOvers[0]?.to, before.master],
    ]);
    await product.serves(before.master, VIP);
    const { dualMs, silence } = observed.report();
    observed.close();
    expect(dualMs).toBe(0);
    // The drill and the observer measure independently, so they agree only to within their probe intervals.
    const measured = Math.max(
      ...handOvers.flatMap(({ away }) => away.map(({ addressMs }) => addressMs ?? 0)),
    );
    expect(Math.abs(measured - silence.icmp.longestMs)).toBeLessThan(100);
    expect((await product.quorate(asked, "drill", "--list")).stdout).toContain(`seen from node ${asked}:`);
  });

  it("reports its true status on every node", async () => {
    const { master, term, version } = await product.converged();
    for (const id of product.ids) {
      const isMaster = id === master;
      const output = await product.quorate(id, "status", "--json");
      expect(StatusSchema.parse(JSON.parse(output.stdout))).toMatchObject({
        summary: expect.stringContaining(
          `is master of term ${term} and ${isMaster ? "holds" : "in charge of"} ${VIP}`,
        ),
        node: { id },
        role: isMaster ? "master" : "slave",
        leader: master,
        quorate: "yes",
        votes: { total: 3, quorum: 2, present: 3 },
        view: { members: [2, 4, 8] },
        configuration: { version, committed: true },
        peers: product.ids.filter((other) => other !== id).map((other) => ({ id: other, state: "joined" })),
        clusterIp: isMaster ? { state: "present", gate: "open" } : { state: "absent", gate: "shut" },
        service: { state: isMaster ? "ready" : "stopped" },
        degraded: [],
        ages: { quorum: expect.any(Number), peers: expect.any(Number), report: expect.any(Number) },
      });
      const text = await product.quorate(id, "status");
      expect(text.stdout).toMatch(/^OK: /);
      expect(text.stdout.trimEnd().split("\n").length).toBeLessThanOrEqual(10);
    }
  });

  it("prints the original's layouts, also under the names of its tools", async () => {
    const { master } = await product.converged();
    await product.serves(master, VIP);
    const conf = await product.shell(2, "quorate config show");
    const letter = (id: number) => (id === master ? "M" : "S");
    const prio = (id: number) => new RegExp(`nodeid: ${id}\\n\\s*prio: (\\d+)\\n`).exec(conf)?.[1] ?? "";
    // The master took the highest priority, and the node that had it got the master's old one.
    expect(prio(master)).toBe("100");
    expect([2, 4, 8].map(prio).sort()).toEqual(["100", "98", "99"]);
    const list = nodeList([
      `          2    172.31.223.46    joined             ${letter(2)}${prio(2).padStart(10)}`,
      `          4    172.31.223.47    joined             ${letter(4)}${prio(4).padStart(10)}`,
      `          8    172.31.223.48    joined             ${letter(8)}${prio(8).padStart(10)}`,
    ]);
    for (const id of product.ids) expect((await product.quorate(id, "nodes")).stdout).toBe(list);
    await product.shell(
      8,
      'for name in corolistener corosync-quorumtool; do ln -s "$(command -v quorate)" /tmp/$name; done',
    );
    expect(await product.shell(8, "/tmp/corolistener -l")).toBe(list);
    expect(await product.shell(8, "/tmp/corosync-quorumtool -l")).toBe(
      [
        "",
        "Membership information",
        "----------------------",
        "    Nodeid      Votes Name",
        "         2          1 172.31.223.46",
        "         4          1 172.31.223.47",
        "         8          1 172.31.223.48 (local)",
        "",
      ].join("\n"),
    );
    expect(await product.shell(2, "quorate quorum -s")).toMatch(/^Quorate: +Yes$/m);
  });

  it("answers the probes of all four services on every host", async () => {
    const script = `
      const answers = {};
      for (const port of [7401, 7402, 7403, 7404])
        for (const path of ["livez", "readyz", "metrics", "version"]) {
          const answer = await fetch("http://127.0.0.1:" + port + "/" + path);
          answers[port + " " + path] = [answer.status, await answer.text()];
        }
      console.log(JSON.stringify(answers));`;
    const services = ["membership", "quorum-evaluator", "failover-actuator", "config-distributor"];
    for (const id of product.ids) {
      const result = await product.lab.exec(id, ["node", "--input-type=module", "--eval", script]);
      const answers = JSON.parse(result.stdout) as Record<string, [number, string]>;
      for (const [index, service] of services.entries()) {
        const of = (path: string) => answers[`${7401 + index} ${path}`] ?? [0, ""];
        expect(of("livez")[0], `${service} of ${id}`).toBe(200);
        expect(of("readyz"), `${service} of ${id}`).toEqual([200, expect.stringContaining('"ok":true')]);
        expect(of("metrics"), `${service} of ${id}`).toEqual([200, expect.stringMatching(/^quorate_\w+/m)]);
        expect(JSON.parse(of("version")[1])).toMatchObject({ service });
      }
    }
  });

  it("applies an edited file on all nodes, and a stock NATS client receives the events", async () => {
    const before = await product.converged();
    const events = await product.events(8);
    const mark = events.mark();
    await product.shell(
      2,
      "quorate config show > /tmp/next.conf && echo '# edited by hand' >> /tmp/next.conf",
    );
    const applied = await product.quorate(2, "config", "apply", "/tmp/next.conf");
    const version = before.version + 1;
    expect(applied).toMatchObject({
      code: 0,
      stdout: expect.stringContaining(`Committed as version ${version} `),
    });
    for (const id of product.ids) {
      const { subject, event } = await events.next(
        mark,
        `version ${version} committed on ${id}`,
        ({ nodeid, type, data }) =>
          nodeid === id &&
          type === "quorate.v1.config.config_committed" &&
          (data.new as { version: number }).version === version,
      );
      expect(subject).toBe(`quorate.v1.VMmanager.${id}.config.config_committed`);
      expect(event).toMatchObject({
        specversion: "1.0",
        source: expect.stringContaining(`/VMmanager/${id}/`),
      });
    }
    expect((await product.converged()).version).toBe(version);
    const shown = await Promise.all(product.ids.map((id) => product.quorate(id, "config", "show")));
    expect(new Set(shown.map(({ stdout }) => stdout)).size).toBe(1);
    expect(shown[0]?.stdout).toMatch(/\n# edited by hand\n$/);
    expect(shown[0]?.stdout).toContain(`\tconfig_version: ${version}\n`);
  });

  it("undoes nothing that was stored since an applied file was copied", async () => {
    const { master, slaves, version } = await product.converged();
    const [next = 0, other = 0] = slaves;
    await product.shell(other, `quorate config show > /tmp/old.conf; quorate master move ${next}`);
    await product.shell(other, `quorate node drain ${other} --for 1h && quorate disarm --for 1h`);
    const nodesOf = async () =>
      JSON.parse(await product.shell(other, "quorate config show --json")).config.nodes;
    const stored = await nodesOf();
    const apply = () => product.quorate(other, "config", "apply", "/tmp/old.conf");
    expect(await apply()).toMatchObject({ code: 0, stdout: expect.stringContaining("quorate arm") });
    expect(await nodesOf()).toEqual(stored);
    expect(await product.shell(other, "quorate config show")).toContain("disarmed_until");

    await product.shell(next, `quorate node prio ${other} 7`);
    expect(await apply()).toMatchObject({
      code: 107,
      stderr: expect.stringContaining(`node prio ${other} 7`),
    });
    expect(await product.shell(other, `quorate config restore ${version} --force`)).toContain("prio: 7 ->");
    await product.shell(other, `quorate arm && quorate node undrain ${other}`);
    expect((await product.converged()).master).toBe(next);
    await product.shell(other, `quorate master move ${master}`);
    // The new master takes the highest priority a moment later, which the next test would take for its own change.
    const highest = async () =>
      z
        .array(z.object({ id: z.int(), prio: z.int() }))
        .parse(await nodesOf())
        .toSorted((left, right) => right.prio - left.prio)[0]?.id;
    await expect.poll(highest).toBe(master);
  });

  it("rejects a broken file with exit code 78 and its position, and keeps the old configuration", async () => {
    const { version } = await product.converged();
    await product.shell(2, "quorate config show | sed 's/prio: 98/prio: high/' > /tmp/broken.conf");
    const line = (await product.shell(2, "grep -n high /tmp/broken.conf | cut -d: -f1")).trim();
    for (const command of ["apply", "check"]) {
      const refused = await product.quorate(2, "config", command, "/tmp/broken.conf");
      expect(refused.code).toBe(78);
      expect(refused.stdout + refused.stderr).toMatch(new RegExp(`/tmp/broken\\.conf:${line}:\\d+: `));
    }
    expect((await product.converged()).version).toBe(version);
  });

  it("can be operated from a browser, which shows the results without a reload", async () => {
    const { output, flaws } = await operateInConsole(product);
    expect(flaws).toEqual([]);
    expect(output).toContain("It can be switched off without an interruption");
  });

  it("shows a host's death step by step, and a one-way link failure, on an open page", async () => {
    const steps = await watchFailures(product);
    expect(steps).toMatch(/elected[^]*address answers/);
    // The step reads the same if the other slave noticed the silence first and voted for the new master.
    expect(steps).toContain("silence noticed");
    await product.converged();
  });

  it("answers as its OpenAPI document specifies", async () => {
    const { slaves } = await product.converged();
    const answers = await apiAnswers(product, slaves[0] ?? 0);
    expect(answers.filter(([, , problem]) => problem !== null)).toEqual([]);
    expect(answers).toContainEqual(["/status", "200", null]);
    expect(answers).toContainEqual(["/why", "200", null]);
  });

  it("can be operated remotely with a token, wherever the address moves", async () => {
    const { master, slaves } = await product.converged();
    const [from = 0, next = 0] = slaves;
    const show = "quorate config show; printf 'console {\\n\\tport: 7443\\n}\\n'";
    await product.shell(from, `(${show}) > /tmp/console.conf && quorate config apply /tmp/console.conf`);
    const made = await product.quorate(from, "token", "create", "night", "--role", "operator", "--json");
    const { token } = JSON.parse(made.stdout) as { token: string };
    const url = `https://${VIP}:7443/api/v1`;
    const jar = "--cookie /tmp/jar --cookie-jar /tmp/jar";
    const get = `curl -sk --max-time 3 --retry 20 --retry-delay 1 --retry-all-errors ${jar}`;
    const given = (content: object) => `-H 'content-type: application/json' -d '${JSON.stringify(content)}'`;
    const login = await product.shell(from, `${get} ${given({ secret: token })} ${url}/session`);
    expect(JSON.parse(login)).toMatchObject({ by: "night", role: "operator" });
    // The response may be lost, because the address moves to another host.
    const moveRequest = given({ action: "master.move", node: next });
    await product.shell(from, `curl -sk --max-time 3 ${jar} ${moveRequest} ${url}/actions || true`);
    const status = await product.shell(from, `${get} ${url}/status`);
    expect(JSON.parse(status)).toMatchObject({ leader: next, node: { id: next } });
    await product.quorate(from, "master", "move", String(master));
    expect((await product.quorate(from, "token", "revoke", "night")).code).toBe(0);
  });
});

describe("the product on two rings with unicast and a second address, IPv6", {
  timeout: TEST_LIMIT_MS,
}, () => {
  let observer: Observer;
  let start: ConvergedCluster;

  beforeAll(async () => {
    const topology = { nodes: 3, tokenMs: 1000, transport: "udpu", rings: 2, ipv6: true, guests: 0 } as const;
    product = await ProductLab.up("rings", topology);
    return () => product.down();
  }, TEST_LIMIT_MS);

  beforeAll(async () => {
    start = await product.converged();
    observer = await product.observer();
  }, TEST_LIMIT_MS);

  const linkOf = (
    status: { peers: { id: number; links: { ring: number; hears: boolean; heard: boolean }[] }[] },
    id: number,
    ring: number,
  ) => status.peers.find((peer) => peer.id === id)?.links.find((link) => link.ring === ring);

  const REMOVE_RING_1 = `quorate config show > /tmp/two.conf
    sed '/ring1_addr/d' /tmp/two.conf > /tmp/one.conf; quorate config apply /tmp/one.conf`;

  it("serves at both addresses", async () => {
    await Promise.all([product.serves(start.master, VIP), product.serves(start.master, VIP_V6)]);
  });

  it.each([
    { ring: 1, how: "cut" },
    { ring: 0, how: "silent" },
  ])("tolerates ring $ring of a host being $how", async ({ ring, how }) => {
    const before = await product.converged();
    // The addresses are on ring 0, so that ring is failed only on a slave.
    const [slave = 0] = before.slaves;
    const victim = ring === 1 ? before.master : slave;
    const observerNode = ring === 1 ? slave : before.master;
    const observed = observer.observe();
    if (how === "cut") await product.lab.cut(victim, ring);
    else await product.lab.partition([victim], ring);
    const status = await product.until(
      observerNode,
      (output) => linkOf(output, victim, ring)?.hears === false,
    );
    expect(status.peers.find(({ id }) => id === victim)?.state).toBe("joined");
    await product.lab.heal();
    for (const id of [victim, observerNode]) {
      const other = id === victim ? observerNode : victim;
      await product.until(id, (output) => {
        const link = linkOf(output, other, ring);
        return link?.hears === true && link.heard;
      });
    }
    expect(await product.converged()).toEqual(before);
    await product.serves(before.master, VIP);
    expect(holders(observed)).toEqual([`${before.master} ${VIP}`, `${before.master} ${VIP_V6}`].sort());
    observed.close();
  });

  it("serves from another host within two tokens when the master's port under the addresses goes silent", async () => {
    const before = await product.converged();
    const observed = observer.observe();
    const taken = observer.waitFor((seen) => seen.kind === "http" && seen.host !== before.master, LIMIT_MS);
    await product.lab.partition([before.master], 0);
    const next = await taken;
    expect(before.slaves).toContain(next?.host);
    const old = await product.until(before.master, ({ leader }) => leader === next?.host);
    expect(old.degraded.map(({ code }) => code)).toEqual(
      expect.arrayContaining(["NOT_REACHED", "network-parted"]),
    );
    const { dualMs, silence, latenessMs, stalledMs } = observed.report();
    observed.close();
    expect(dualMs).toBe(0);
    expect(silence.icmp.longestMs).toBeLessThan(2000 + latenessMs + (stalledMs ?? 0));
    await product.lab.heal();
    expect((await product.converged()).master).toBe(next?.host);
  });

  it("handles changes and queries over ring 1 alone", async () => {
    const { master, slaves, version } = await product.converged();
    const [slave = 0] = slaves;
    for (const id of product.ids) await product.lab.partition([id], 0);
    await product.until(slave, (output) => linkOf(output, master, 0)?.hears === false);
    const prio = ["node", "prio", String(slave), "42"];
    // The command may fail until the nats-servers have rerouted over ring 1.
    const isTaken = async () => (await product.quorate(slave, ...prio)).code === 0;
    expect(await waitUntil(isTaken, LIMIT_MS, 300)).toBe(true);
    for (const id of product.ids)
      await product.until(id, ({ configuration }) => (configuration.version ?? 0) > version);
    const removal = await product.lab.exec(master, ["sh", "-c", `${REMOVE_RING_1} --json`], LIMIT_MS);
    expect(JSON.parse(removal.stdout)).toMatchObject({ error: { code: "UNSAFE" } });
    await product.lab.heal();
    await product.converged();
  });

  it("keeps its master and its view while ring 1 is removed and added again", async () => {
    const { master } = await product.converged();
    const { view } = await product.until(master, () => true);
    const untilLinks = (count: number) =>
      Promise.all(
        product.ids.map((id) =>
          product.until(id, ({ peers }) => peers.every(({ links }) => links.length === count)),
        ),
      );
    await product.shell(master, REMOVE_RING_1);
    await untilLinks(1);
    await product.converged();
    await product.shell(master, "quorate config apply /tmp/two.conf");
    await untilLinks(2);
    await product.converged();
    expect(await product.status(master)).toMatchObject({ role: "master", view });
  });

  it("readmits a host that boots with its ring 0 cable unplugged", async () => {
    const { master, slaves } = await product.converged();
    const [slave = 0] = slaves;
    await product.lab.cut(slave, 0);
    await product.lab.kill(slave);
    await product.until(master, ({ view }) => view?.members.includes(slave) === false);
    await product.lab.start(slave);
    const status = await product.until(slave, ({ role }) => role === "slave");
    expect(status.degraded.map(({ code }) => code)).toContain("NO_CARRIER");
    expect(status.degraded.map(({ code }) => code)).not.toContain("ADDRESS_MISSING");
    await product.lab.heal();
    await product.converged();
  });

  it("brings both addresses to another host when their host dies", async () => {
    const { master, slaves } = await product.converged();
    const observed = observer.observe();
    const taken = [VIP, VIP_V6].map((vip) =>
      observer.waitFor((seen) => seen.kind === "http" && seen.host !== master && seen.vip === vip, LIMIT_MS),
    );
    await product.lab.kill(master);
    const hosts = (await Promise.all(taken)).map((answer) => answer?.host);
    expect(slaves).toContain(hosts[0]);
    expect(hosts[1]).toBe(hosts[0]);
    const both = [VIP, VIP_V6];
    const isSeen = () => holders(observed).length === 2 * both.length;
    expect(await waitUntil(isSeen, LIMIT_MS)).toBe(true);
    expect(observed.report().dualMs).toBe(0);
    observed.close();
  });
});

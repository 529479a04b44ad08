import { SEED, seriesLength } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { GRACE_MS } from "../src/index.ts";
import { ANNOUNCE_MS } from "../src/timing.ts";
import { finding, World } from "./world.ts";

const PAIR = ["cluster opening", "cluster closing"];
const DOWN = { ok: false, problem: "it is down" } as const;
/** The answer takes a second, and its announcement may be lost and be repeated. */
const SPREAD_S = 1 + ANNOUNCE_MS / 1000;
const waits = (vm: string, cause?: string) => finding(`vm:${vm}`, { graceMs: GRACE_MS, vms: [vm], cause });
const crash = (vm: string, event: string) => finding(`vm:${vm}`, { vms: [vm], event });

function started(size = 3, seed = 1): World {
  const world = new World(size, seed);
  world.run(20);
  return world;
}

/** A cluster with closed incidents that one of its receivers has not accepted. */
function withBacklog(receivers: string[], down: string, count = 1): World {
  const world = started();
  world.writeFile(receivers);
  world.answer = (_, receiver) => (receiver === down ? DOWN : { ok: true });
  for (let index = 0; index < count; index++) {
    world.local.set(1, [crash(`vm${index}`, `a/${index}`)]);
    world.run(100);
  }
  return world;
}

describe("an incident", () => {
  it("is one for a dead master and its VMs, and is closed by whichever host is master then", () => {
    const world = started();
    world.vmsOf.set(3, ["db", "web1", "web2"]);
    world.powerOff(3);
    world.findings = ["db", "web1", "web2"].map((vm) => waits(vm, "host:3"));
    world.run(14);
    expect(world.told).toEqual([]);
    world.findings = [];
    world.run(600);
    expect(world.told).toEqual(["cluster opening"]);
    world.powerOn(3);
    world.master = 3;
    world.run(60);
    const [opening, closing] = world.received;
    expect(world.told).toEqual(PAIR);
    expect(opening?.incident.opening).toMatchObject({
      title: "host:3 is wrong; affected: db, web1, web2",
      lines: expect.arrayContaining(["Cause: because of node:3"]),
    });
    expect(closing).toMatchObject({ id: opening?.id, from: 3 });
  });

  it("takes in the later effects of its cause, and lasts as long as they do", () => {
    const world = started();
    world.powerOff(1);
    world.run(60);
    world.findings = [waits("db", "host:1")];
    world.run(120);
    world.powerOn(1);
    world.run(120);
    expect(world.told).toEqual(["cluster opening"]);
    world.findings = [];
    world.run(30);
    expect(world.told).toEqual(PAIR);
  });

  it("does not hide a second fault, even of a VM that it affected", () => {
    const world = started();
    world.vmsOf.set(1, ["db"]);
    world.powerOff(1);
    world.findings = [waits("db", "host:1")];
    world.run(40);
    world.findings = [];
    world.local.set(2, [crash("db", "a/1")]);
    world.run(60);
    expect(world.told).toEqual(["cluster opening", ...PAIR]);
  });

  it("is not opened by what passes within its grace time, or is planned", () => {
    const world = started();
    world.findings = [waits("db"), finding("host:9", { graceMs: null })];
    world.run(50);
    world.findings.shift();
    world.run(3600);
    expect(world.told).toEqual([]);
  });

  it("does not blame a fault for the VMs that planned work names", () => {
    const world = started();
    world.findings = [
      finding("host:9", { vms: ["web"] }),
      finding("maintenance:s", { isPlanned: true, vms: ["db"] }),
    ];
    world.run(60);
    expect(world.received[0]?.incident.opening.title).toMatch(/affected: web$/);
  });

  it("is told once for an event, although the sender dies before it tells", () => {
    const world = started();
    world.local.set(1, [crash("db", "a/1")]);
    world.run(4);
    world.powerOff(3);
    world.run(60);
    world.powerOn(3);
    world.run(500);
    expect(world.told).toEqual(PAIR);
    expect(world.received[0]?.incident.vms).toEqual(["db"]);
  });

  it("covers a power cut that the host reports only after its return", () => {
    const world = started();
    world.powerOff(1);
    world.run(30);
    world.powerOn(1);
    world.run(40);
    world.local.set(1, [finding("host:1", { event: "a/1", isLate: true })]);
    world.run(60);
    expect(world.told).toEqual(PAIR);
  });

  it("is not closed while its state is unknown", () => {
    const world = started();
    world.local.set(1, [finding("DISK_FULL:1", { seenBy: 1 })]);
    world.run(20);
    world.findings = [finding("storage")];
    world.run(20);
    world.isComplete = false;
    world.run(300);
    world.isComplete = true;
    world.withoutFile.add(1);
    world.run(300);
    expect(world.told).toEqual(["cluster opening", "cluster opening"]);
  });

  it("is told by a host without a quorum too", () => {
    const world = started();
    world.cutOff.add(3);
    world.run(60);
    world.cutOff.clear();
    world.run(60);
    expect(world.received.filter(({ from }) => from === 3).map(({ what }) => what)).toEqual([
      "host opening",
      "host closing",
    ]);
    expect(world.told.filter((what) => what.startsWith("cluster"))).toEqual(PAIR);
  });

  it("is told by another host if the master has no notify file", () => {
    const world = new World();
    world.withoutFile.add(3);
    world.findings = [finding("storage")];
    world.run(60);
    expect(world.received).toMatchObject([{ from: 1 }]);
  });
});

describe("a flood", () => {
  it.each([10, 40, 150, 600])(
    "does not follow from a fault that returns every %i s for six hours",
    (periodS) => {
      const world = started(1);
      while (world.nowS < 6 * 3600) {
        world.findings = [finding("link")];
        world.run(4);
        world.findings = [];
        world.run(periodS - 4);
      }
      world.run(2000);
      expect(world.told.length).toBeLessThanOrEqual(8);
      expect(world.told.at(-1)).toBe("cluster closing");
    },
  );

  it("does not follow from 300 different faults in an hour, each of which is told", () => {
    const world = started(1);
    for (let index = 0; index < 300; index++) {
      world.local.set(1, [crash(`vm${index}`, `a/${index}`)]);
      world.run(12);
    }
    world.run(600);
    expect(world.told.length).toBeLessThan(70);
    expect(new Set(world.received.flatMap(({ incident }) => incident.vms)).size).toBe(300);
  });
});

describe("delivery", () => {
  it("is retried in order, and by another host when the sender has died", () => {
    const world = started();
    world.answer = () => DOWN;
    world.local.set(1, [crash("db", "a/1")]);
    world.run(3600);
    expect(world.attempts.length).toBeLessThan(40);
    world.powerOff(3);
    world.answer = () => ({ ok: true });
    world.run(60);
    expect(world.told).toEqual([...PAIR, "cluster opening"]);
    expect(world.received[0]?.incident.vms).toEqual(["db"]);
  });

  it("waits as long as the receiver asks", () => {
    const world = started();
    world.answer = () => ({ ...DOWN, retryAfterMs: 300_000 });
    world.findings = [finding("storage")];
    world.run(400);
    const [first = 0, second = 0] = world.attempts;
    expect(second - first).toBeGreaterThanOrEqual(300);
  });

  it("is not blocked by messages that always fail, whose closing ones wait", () => {
    const world = started();
    world.answer = ({ vms }) => (vms.includes("good") ? { ok: true } : DOWN);
    for (const vm of ["bad1", "bad2", "bad3"]) {
      world.local.set(1, [crash(vm, `a/${vm}`)]);
      world.run(600);
    }
    world.local.set(1, [crash("good", "a/2")]);
    world.run(150);
    expect(world.told).toEqual(PAIR);
    world.answer = ({ vms }) => (vms.includes("bad1") ? DOWN : { ok: true });
    world.run(600);
    const about = (vm: string) =>
      world.received.flatMap(({ incident, what }) => (incident.vms.includes(vm) ? what : []));
    expect(["bad1", "bad2", "bad3"].map(about)).toEqual([[], PAIR, PAIR]);
  });

  it("goes by age again once a receiver is back", () => {
    const world = withBacklog(["pager"], "pager", 6);
    world.answer = () => ({ ok: true });
    world.run(150);
    const vms = world.received.flatMap(({ incident }) => incident.vms);
    expect(vms).toHaveLength(12);
    expect(vms.slice(1)).toEqual(vms.slice(1).sort());
  });

  it("keeps 100 closed incidents, and says what it drops", () => {
    const world = started(1);
    world.answer = () => DOWN;
    for (let index = 0; index < 105; index++) {
      world.local.set(1, [crash(`vm${index}`, `a/${index}`)]);
      world.run(200);
    }
    expect(world.stateOf(1)?.incidents.cluster).toHaveLength(100);
    expect(world.codes.filter((code) => code === "NOTIFY_DROPPED")).toHaveLength(5);
  });
});

it("hosts with a token each do not repeat a closed incident when they become the sender", () => {
  const world = new World();
  for (const node of world.nodes) world.writeFile([`webhook:${node}`], [node]);
  world.master = 1;
  world.findings = [finding("disk")];
  world.run(60);
  world.master = 2;
  world.findings = [];
  world.run(300);
  const told = [...world.told];
  expect(told.at(-1)).toBe("cluster closing");
  for (const node of [3, 1]) {
    world.master = node;
    world.run(300);
  }
  expect(world.told).toEqual(told);
});

describe("an edit of the receivers", () => {
  it("repeats nothing when a dead one is removed", () => {
    const world = withBacklog(["dead", "pager"], "dead");
    world.writeFile(["pager"]);
    world.run(300);
    world.writeFile(["pager", "new"]);
    world.run(300);
    expect(world.told).toEqual(PAIR);
  });

  it("keeps the messages of one that is down when another is removed", () => {
    const world = withBacklog(["old", "pager"], "pager");
    world.writeFile(["pager"]);
    world.run(300);
    world.answer = () => ({ ok: true });
    world.run(150);
    expect(world.toldTo("pager")).toEqual(PAIR);
  });

  it.each([[[1, 2, 3]], [[3]]])("on the hosts %j gives a corrected one its messages, once", (nodes) => {
    const world = withBacklog(["mistyped", "mail"], "mistyped");
    world.writeFile(["corrected", "mail"], nodes);
    world.run(20);
    expect(world.toldTo("corrected")).toEqual(PAIR);
    world.writeFile(["corrected", "mail"]);
    world.master = 1;
    world.run(300);
    expect([world.toldTo("corrected"), world.toldTo("mail")]).toEqual([PAIR, PAIR]);
  });

  it("gives a new one the open incidents, and not what waits for another", () => {
    const world = withBacklog(["dead"], "dead");
    world.findings = [finding("storage")];
    world.run(30);
    world.writeFile(["dead", "new"]);
    world.run(30);
    world.findings = [];
    world.run(30);
    expect(world.toldTo("new")).toEqual(PAIR);
  });

  it("keeps the closing message for one that only another host has", () => {
    const world = started();
    world.writeFile(["pager"], [3]);
    world.findings = [finding("storage")];
    world.run(30);
    world.master = 1;
    world.findings = [];
    world.run(100);
    world.master = 3;
    world.run(30);
    expect([world.toldTo("pager"), world.toldTo("webhook")]).toEqual([PAIR, PAIR]);
  });
});

describe("under random faults", () => {
  const seeds = Array.from({ length: seriesLength({ short: 25, long: 500 }) }, (_, index) => SEED + index);

  // With seed 226, two hosts become the sender in the same second.
  it.each([...new Set([...seeds, 226])])(
    "seed %i: each fault has one id, which is opened and then closed",
    (seed) => {
      const world = started(3 + (seed % 3), seed);
      world.loss = world.pick([0, 0.1]);
      const disturb = (seconds: number) => {
        for (let left = seconds; left > 0; left -= 10) {
          const dice = world.random();
          if (dice < 0.08) world.restartJournal(world.pick(world.nodes));
          else if (dice < 0.16) world.master = world.pick(world.members);
          else if (dice < 0.2) world.answer = () => DOWN;
          else if (dice < 0.3) world.answer = () => ({ ok: true });
          world.run(10);
        }
      };
      const faults: string[] = [];
      for (const node of world.nodes) {
        const kind = world.pick(["power", "network", "crash"]);
        faults.push(kind === "crash" ? `vm:vm${node}` : `host:${node}`);
        if (world.random() < 0.5) world.master = node;
        if (kind === "power") world.powerOff(node);
        else if (kind === "network") world.cutOff.add(node);
        else world.local.set(node, [crash(`vm${node}`, `a/${node}`)]);
        if (kind === "network") world.interruptions.push({ node, atS: world.nowS });
        disturb(150);
        if (kind === "power") world.powerOn(node);
        world.cutOff.clear();
        disturb(100);
      }
      world.answer = () => ({ ok: true });
      world.run(200);
      const byId = Map.groupBy(world.received, ({ id }) => id);
      for (const messages of byId.values()) {
        const phases = [...new Set(messages.map(({ what }) => what.split(" ")[1]))];
        expect(phases).toEqual(["opening", "closing"]);
        expect(messages.at(-1)?.what).toContain("closing");
        // A message is repeated only if its sender is interrupted before the others know that it was accepted.
        const repeated = messages.filter(({ what }, index) =>
          messages.slice(index + 1).some((later) => later.what === what),
        );
        const unexplained = repeated.filter(
          ({ from, atS }) =>
            !world.interruptions.some(
              (each) => each.node === from && each.atS >= atS && each.atS <= atS + SPREAD_S,
            ),
        );
        expect(unexplained).toEqual([]);
      }
      const causes = [...byId.values()].flatMap(([first]) =>
        first?.what === "cluster opening" ? first.incident.items.map(({ key }) => key) : [],
      );
      expect(causes.sort()).toEqual(faults.sort());
    },
  );
});

import { QuorateError, type ReplicationPlan } from "@quorate/contracts";
import { type Copy, copy, replicated, withReplicated } from "@quorate/queries/test/vm-fixture";
import type { Bus } from "@quorate/runtime";
import { CLUSTER_CONF, mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import type { Dialogue } from "../../src/commands/replication/dialogue.ts";
import { type ReplicateOptions, replicateVms } from "../../src/commands/replication/replicate.ts";
import { unreplicateVms } from "../../src/commands/replication/unreplicate.ts";
import { useCopy } from "../../src/commands/replication/use-copy.ts";
import { replicateAdopted } from "../../src/commands/vm/adopt-replicate.ts";

const DISK = { target: "vda", path: "/images/2.img", copyPath: "/images/4.img", sizeBytes: 10 * 1024 ** 3 };
const PLAN: ReplicationPlan = {
  ...{ action: "replicate", from: 2, to: 4, disks: [DISK] },
  ...{ port: 17_400, resyncMibPerS: 100, needsSwitch: true, switchObstacle: "A backup is running." },
};
const LIVE = { ...PLAN, switchObstacle: undefined };
const STOPPED = { ...LIVE, needsSwitch: false };
const AWAITING = [copy(2, "awaiting-restart"), copy(4, "preparing")];
const COMPLETE = [copy(2, "current"), copy(4, "current")];
const resyncing = (percent: number) => [copy(2, "current"), copy(4, "resyncing", { percent })];

interface Body {
  vm: string;
  isDryRun?: boolean;
  directory?: string;
  to?: number;
  command?: object;
}

/** A cluster whose clock advances only while the command sleeps. */
class Cluster implements Dialogue {
  readonly nodeId = 4;
  readonly printed: string[] = [];
  /** The questions, and the requests that change something. */
  readonly steps: string[] = [];
  readonly restartedAtMs = new Map<string, number>();
  quorum = { leader: 2, term: 1, disarmedUntil: null as string | null };
  refusal: string | null = null;
  agrees = true;
  plan = (_body: Body) => PLAN;
  /** An outcome ends the move at once. */
  move = ({ command }: Body) => {
    this.steps.push(JSON.stringify(command));
    return { effects: [], obstacles: [], notes: [], outcome: ["It has moved."] };
  };
  /** `ms` is the time since the VM's restart was ordered. */
  copies = (ms: number | null): Copy[] => {
    if (ms === null || ms < 3000) return AWAITING;
    return ms < 23_000 ? resyncing((ms - 3000) / 200) : COMPLETE;
  };
  #nowMs = 0;

  readonly bus = {
    nodeId: 4,
    request: async (service: string, verb: string, node: number, body: Body) => {
      if (service === "config-distributor") return { text: CLUSTER_CONF };
      if (service === "quorum-evaluator") return { quorum: this.quorum };
      if (verb === "machines") return this.#machines();
      if (body.isDryRun !== true && verb !== "machine-command")
        this.steps.push(`${verb} ${body.vm} at ${node}${body.to === undefined ? "" : ` to ${body.to}`}`);
      if (verb === "machine-command") return this.move(body);
      if (verb === "machine-restart") this.restartedAtMs.set(body.vm, this.#nowMs);
      if (verb === "machine-use-copy") return { risk: "Writes are lost." };
      if (verb !== "machine-unreplicate") return { plan: this.plan(body) };
      const dropped = { node: 4, paths: ["/images/4.img"], isDeleted: body.vm === "web" };
      return { node: 2, paths: ["/images/2.img"], dropped, isRepeated: body.vm === "plain" };
    },
  } as unknown as Bus;

  #machines() {
    const vms = ["web", "my db", "plain"].map((vm) => {
      const atMs = this.restartedAtMs.get(vm);
      return replicated(vm, this.copies(atMs === undefined ? null : this.#nowMs - atMs));
    });
    const refusedMoves = this.refusal === null ? [] : [{ vm: "web", to: 2, why: this.refusal }];
    return { ...withReplicated(vms), refusedMoves };
  }

  print(lines: readonly string[]): void {
    this.printed.push(...lines);
  }

  async confirm(vm: string, lines: readonly string[]): Promise<void> {
    this.print(lines);
    this.steps.push(`ask ${vm}`);
    if (!this.agrees) throw new QuorateError("USAGE", "No.", "Say yes.");
  }

  nowMs(): number {
    return this.#nowMs;
  }

  async sleep(ms: number): Promise<void> {
    this.#nowMs += ms;
    if (this.#nowMs > 86_400_000) throw new Error("the command waits for ever");
  }

  replicate(names = ["web"], options: Partial<ReplicateOptions> = {}) {
    return replicateVms(this, names, { restart: true, wait: true, ...options });
  }
}

describe("vm replicate of a VM that needs a new process", () => {
  const move = { why: "it has a backing file", sentences: ["Its image is deleted on node 4."] };
  const moveRefusal = { why: "it caches", message: "It has snapshots.", hint: "Delete them." };
  const moving = (realPlan: (body: Body) => ReplicationPlan = () => LIVE) => {
    const cluster = new Cluster();
    cluster.plan = (body) => (body.isDryRun === true ? { ...LIVE, move } : realPlan(body));
    cluster.copies = () => COMPLETE;
    return cluster;
  };

  it("asks once, moves it without a cache, and puts the copy where its disk was", async () => {
    const directories: unknown[] = [];
    const cluster = moving(({ directory }) => (directories.push(directory), LIVE));
    const { text, json } = await cluster.replicate(["web"], { directory: "/there" });
    const withDisks = { directory: "/there", bypassesCache: true };
    const command = JSON.stringify({ kind: "move", vm: "web", to: 2, force: false, withDisks });
    expect(cluster.steps).toEqual(["ask web", command, "machine-replicate web at 4 to 4"]);
    expect(directories).toEqual(["/images"]);
    expect(cluster.printed.join("\n")).toEqual(mentioning(move.why, ...move.sentences));
    expect(text).toContain("quorate vm move web 4");
    expect(json).toMatchObject({ machines: [{ moved: true, restarted: false }] });
  });

  it("does not call it a refusal if the VM has moved, and says how to continue", async () => {
    const cluster = moving(() => {
      throw new QuorateError("UNSAFE", "No space.", "Free some.");
    });
    await expect(cluster.replicate()).rejects.toMatchObject({
      code: "PARTLY_DONE",
      hint: mentioning("quorate vm replicate web --to 4"),
    });
  });

  it("waits for some minutes until the host that the VM has left has deleted its images", async () => {
    const busyFor = (ms: number) => {
      const cluster: Cluster = moving(() => {
        if (cluster.nowMs() < ms) throw new QuorateError("MACHINE_BUSY", "Not deleted.", "Wait.");
        return LIVE;
      });
      return cluster.replicate();
    };
    await expect(busyFor(120_000)).resolves.toMatchObject({ json: { machines: [{ moved: true }] } });
    await expect(busyFor(Infinity)).rejects.toThrow("Not deleted.");
  });

  it("changes nothing in a dry run", async () => {
    const cluster = moving();
    const { json } = await cluster.replicate(["web"], { dryRun: true });
    expect(json).toMatchObject({ preview: { effects: expect.arrayContaining(move.sentences) } });
    expect(cluster.steps).toEqual([]);
  });

  it("says what is at risk and why, if the VM cannot be moved", async () => {
    const cluster = moving();
    cluster.plan = () => ({ ...LIVE, moveRefusal });
    await cluster.replicate();
    expect(cluster.printed.join("\n")).toEqual(mentioning(...Object.values(moveRefusal)));
  });

  it("begins nothing after an adoption if that would need a restart, and goes on with the next VM", async () => {
    const cluster = moving();
    cluster.plan = ({ vm }) => (vm === "web" ? { ...PLAN, moveRefusal } : STOPPED);
    const replication = { kind: "replicate", sentence: "" } as const;
    const steps = ["web", "plain"].map((vm) => ({ vm, kind: "done" as const, domain: null, replication }));
    expect(await replicateAdopted(cluster, steps, undefined)).toMatchObject({
      left: [{ vm: "web", hint: mentioning("Delete them.", "vm replicate web --restart\n") }],
      replicated: [{ vm: "plain", node: 2, to: 4 }],
    });
    expect(cluster.steps).toEqual(["ask plain", "machine-replicate plain at 4 to 4"]);
  });
});

describe("vm replicate", () => {
  it("does not restart a VM that its host switches while it runs, even if it may", async () => {
    const cluster = new Cluster();
    cluster.plan = () => LIVE;
    cluster.copies = () => (cluster.nowMs() < 2000 ? [copy(2, "switching"), copy(4, "preparing")] : COMPLETE);
    const { json } = await cluster.replicate(["web"], { wait: false });
    expect([cluster.restartedAtMs.size, cluster.nowMs()]).toEqual([0, 2000]);
    expect(json).toMatchObject({ machines: [{ restarted: false, awaitsRestart: false }] });
    expect(cluster.printed.join("\n")).toContain("paused once");
  });

  it("restarts a VM whose switch has failed only with --restart, and fails otherwise", async () => {
    const cluster = new Cluster();
    cluster.plan = () => LIVE;
    await expect(cluster.replicate(["web"], { restart: false })).rejects.toMatchObject({
      hint: expect.stringMatching(/quorate vm replicate web --restart$/),
    });
    expect(cluster.restartedAtMs.size).toBe(0);
    expect((await cluster.replicate()).json).toMatchObject({ machines: [{ restarted: true }] });
  });

  it("shows the costs, asks, keeps to the host that it has shown, restarts, and waits for both copies", async () => {
    const cluster = new Cluster();
    const { json } = await cluster.replicate();
    expect(cluster.steps).toEqual(["ask web", "machine-replicate web at 4 to 4", "machine-restart web at 2"]);
    const text = cluster.printed.join("\n");
    for (const part of [
      "10.0 GiB on node 4",
      "102.4 s",
      "17400",
      "ESP",
      "shut down and started again",
      "Ctrl-C",
      "(50 %)",
    ])
      expect(text).toContain(part);
    expect(cluster.printed.filter((line) => line.includes("%"))).toHaveLength(4);
    expect(cluster.nowMs()).toBeGreaterThanOrEqual(23_000);
    expect(json).toMatchObject({ machines: [{ vm: "web", to: 4, restarted: true, confirmedCurrent: true }] });
  });

  it("changes nothing without consent, or if one name is wrong", async () => {
    const cluster = new Cluster();
    await expect(cluster.replicate(["web", "wbe"])).rejects.toMatchObject({ code: "MACHINE_UNKNOWN" });
    cluster.agrees = false;
    await expect(cluster.replicate(["web", "my db"])).rejects.toThrow("Nothing was done to my db.");
    expect(cluster.steps).toEqual(["ask web"]);
  });

  it("restarts a VM only when the one before it runs again, even with --no-wait", async () => {
    const cluster = new Cluster();
    const { json } = await cluster.replicate(["web", "my db"], { wait: false });
    expect([...cluster.restartedAtMs.values(), cluster.nowMs()]).toEqual([0, 3000, 6000]);
    expect(json).toMatchObject({ machines: [{ confirmedCurrent: false }, { confirmedCurrent: false }] });
  });

  it("neither restarts nor waits without --restart, and never restarts a VM that has started since the question", async () => {
    const cluster = new Cluster();
    expect((await cluster.replicate(["my db"], { restart: false })).text).toMatch(
      /next start.*: quorate vm replicate 'my db' --restart\n$/,
    );
    cluster.plan = ({ isDryRun }) => (isDryRun === true ? STOPPED : PLAN);
    await expect(cluster.replicate()).rejects.toThrow("A backup is running.");
    expect([cluster.restartedAtMs.size, cluster.nowMs()]).toEqual([0, 0]);
  });

  it("when repeated, asks only for a restart that is still missing", async () => {
    const cluster = new Cluster();
    cluster.plan = () => ({ ...(cluster.restartedAtMs.size === 0 ? PLAN : STOPPED), action: "none" });
    await cluster.replicate();
    expect(cluster.steps.splice(0)).toContain("machine-restart web at 2");
    await cluster.replicate();
    expect(cluster.steps).toEqual([]);
  });

  it("does not take the two old copies for the end of a move", async () => {
    const cluster = new Cluster();
    cluster.plan = () => ({ ...STOPPED, action: "move", replaces: 4 });
    const old = [copy(2, "current"), copy(4, "current", { paths: ["/old/4.img"] })];
    cluster.copies = () => (cluster.nowMs() < 5000 ? old : COMPLETE);
    await cluster.replicate();
    expect(cluster.nowMs()).toBe(5000);
    expect(cluster.printed.join()).toContain("only one current copy");
  });

  it("fails if the restart is refused, and orders none while the cluster is disarmed", async () => {
    const cluster = new Cluster();
    cluster.quorum.disarmedUntil = "2999-01-01T00:00:00Z";
    await expect(cluster.replicate()).rejects.toMatchObject({
      code: "PARTLY_DONE",
      message: expect.stringContaining("disarmed"),
    });
    expect(cluster.restartedAtMs.size).toBe(0);
    [cluster.quorum.disarmedUntil, cluster.refusal] = [null, "it is not running there"];
    await expect(cluster.replicate()).rejects.toThrow("web was not restarted: it is not running there.");
  });

  it("gives the order once to each new master, and does not wait for ever for the restart", async () => {
    const cluster = new Cluster();
    cluster.copies = (ms) => {
      if (ms !== null) cluster.quorum = { ...cluster.quorum, leader: 8, term: 2 };
      return AWAITING;
    };
    await expect(cluster.replicate()).rejects.toMatchObject({ code: "REQUEST_TIMEOUT" });
    expect(cluster.steps.slice(2)).toEqual(["machine-restart web at 2", "machine-restart web at 8"]);
  });

  it("prints a failure once, and gives up on a copy that only alternates between two states", async () => {
    const cluster = new Cluster();
    const failed = [copy(2, "current"), copy(4, "failed", { failure: "No space left." })];
    cluster.copies = () => (Math.floor(cluster.nowMs() / 60_000) % 2 === 0 ? resyncing(40) : failed);
    await expect(cluster.replicate()).rejects.toMatchObject({ code: "REQUEST_TIMEOUT" });
    expect(cluster.printed.filter((line) => line.includes("No space left."))).toHaveLength(1);
  });

  it("waits for a slow copy as long as it advances", async () => {
    const cluster = new Cluster();
    cluster.copies = () => (cluster.nowMs() < 6_000_000 ? resyncing(cluster.nowMs() / 60_000) : COMPLETE);
    expect((await cluster.replicate()).text).toContain("are current");
  });
});

describe("vm unreplicate", () => {
  it("says which copy is deleted and which is left, and skips a VM that is not replicated", async () => {
    const cluster = new Cluster();
    await unreplicateVms(cluster, ["web", "plain", "my db"]);
    expect(cluster.steps).toEqual([
      ...["ask web", "machine-unreplicate web at 4"],
      ...["ask my db", "machine-unreplicate my db at 4"],
    ]);
    expect(cluster.printed.filter((line) => line.includes("/images/4.img"))).toEqual([
      expect.stringContaining("DELETED"),
      expect.stringContaining("is left there"),
    ]);
  });
});

describe("vm use-copy", () => {
  it("shows the risk, and acts only with consent", async () => {
    const cluster = new Cluster();
    cluster.agrees = false;
    await expect(useCopy(cluster, "web", "4")).rejects.toThrow("No.");
    expect([cluster.steps, cluster.printed.at(-1)]).toEqual([["ask web"], "  Writes are lost."]);
    cluster.agrees = true;
    expect((await useCopy(cluster, "web", "4")).json).toEqual({
      vm: "web",
      node: 4,
      risk: "Writes are lost.",
    });
    expect(cluster.steps.at(-1)).toBe("machine-use-copy web at 4");
  });
});

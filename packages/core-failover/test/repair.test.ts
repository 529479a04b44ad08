import { describe, expect, it } from "vitest";
import { granting, master, VIP, World } from "./world.ts";

function removeAddress(world: World): void {
  world.interface.delete(VIP.address);
  world.input({ kind: "changed", what: "address", address: VIP.address, change: "removed" });
}

/** Another computer has the address and announces it. */
function claimAddress(world: World): void {
  world.foreign = true;
  world.input({ kind: "foreign-claim", address: VIP.address, mac: "02:00:00:00:00:01" });
}

describe("repair", () => {
  it("a failed watch for other computers' claims is no problem once the node is no longer master", () => {
    const world = new World();
    world.run(50_000);
    world.broken.add("watch-claims");
    granting(world, 1_000_000);
    expect(world.report?.problems).toMatchObject([{ code: "TOOL_FAILED" }]);
    world.run(3_000_000);
    world.broken.clear();
    world.run(10_000_000);
    expect(world.report?.problems).toEqual([]);
  });

  it("a failed probe does not stop the takeover, and remains only as a missing guarantee", () => {
    const world = new World();
    world.broken.add("probe-address");
    world.run(50_000);
    granting(world, 1_000_000);
    expect(world.answers(VIP.address)).toBe(true);
    expect(world.report?.problems).toEqual([]);
    expect(world.report?.guarantees).toContainEqual(
      expect.objectContaining({ name: "duplicate probe", inForce: false }),
    );
  });

  it("puts a removed address back without a new probe", () => {
    const world = master();
    const from = world.log.length;
    removeAddress(world);
    world.run(10_000);
    expect(world.answers(VIP.address)).toBe(true);
    expect(world.log.slice(from).some((each) => each.kind === "probe-address")).toBe(false);
    expect(world.log.slice(from).some((each) => each.kind === "announce")).toBe(true);
    expect(world.events.filter((name) => name === "repaired").length).toBe(1);
  });

  it("probes first for a removed address that another computer claims, and takes it when that one is gone", () => {
    const world = master();
    claimAddress(world);
    removeAddress(world);
    granting(world, 500_000);
    expect([...world.interface.keys()]).not.toContain(VIP.address);
    world.foreign = false;
    granting(world, 1_000_000);
    expect(world.answers(VIP.address)).toBe(true);
  });

  it("remembers a claim that arrives while its gate is closed, and probes before it restores a removed address", () => {
    const world = master();
    world.broken.add("renew-gate");
    granting(world, 1_500_000);
    expect(world.isOpen(VIP.address)).toBe(false);
    expect([...world.interface.keys()]).toContain(VIP.address);
    claimAddress(world);
    removeAddress(world);
    granting(world, 500_000);
    expect([...world.interface.keys()]).not.toContain(VIP.address);
  });

  it("probes before it restores an adopted address, because it may have missed an earlier claim", () => {
    const world = master();
    world.restart();
    granting(world, 300_000);
    expect(world.answers(VIP.address)).toBe(true);
    world.foreign = true;
    removeAddress(world);
    granting(world, 500_000);
    expect([...world.interface.keys()]).not.toContain(VIP.address);
  });

  it("announces an address behind a gate that an earlier incarnation opened and may not have announced", () => {
    const world = master();
    // The carrier inspection is disabled, because its result would trigger an announcement too.
    world.broken.add("inspect-carrier");
    world.restart();
    const from = world.log.length;
    granting(world, 300_000);
    expect(world.answers(VIP.address)).toBe(true);
    expect(world.log.slice(from).some((each) => each.kind === "announce")).toBe(true);
  });

  it("reloads flushed tables, and removes the address for as long as that fails", () => {
    const world = master();
    world.tables = false;
    world.open.clear();
    granting(world, 400_000);
    expect(world.tables && world.answers(VIP.address)).toBe(true);
    world.broken.add("load-gate");
    world.tables = false;
    world.open.clear();
    granting(world, 1_500_000);
    expect(world.interface.size).toBe(0);
    expect(world.report?.able).toMatchObject({ ok: false, code: "TOOL_FAILED" });
    expect(world.report?.gate).toBe("unknown");
    world.broken.clear();
    granting(world, 1_500_000);
    expect(world.answers(VIP.address)).toBe(true);
    expect(world.violations).toEqual([]);
  });

  it("writes a deleted lock again and starts a stopped service again", () => {
    const world = master();
    world.disk.delete("lock");
    world.disk.delete("marker");
    world.service = "stopped";
    world.input({ kind: "changed", what: "service" });
    granting(world, 2_500_000);
    expect([...world.disk.keys()].sort()).toEqual(["lock", "marker"]);
    expect(world.report?.service).toBe("ready");
    expect(world.log.filter((each) => each.kind === "relocate").length).toBe(1);
  });

  it("is ineligible after three service failures in a minute, keeps trying, and recovers", () => {
    const world = master();
    for (let failure = 0; failure < 3; failure++) {
      world.service = "failed";
      world.input({ kind: "changed", what: "service" });
      granting(world, 2_000_000);
    }
    expect(world.report?.able).toMatchObject({ ok: false, code: "SERVICE_FAILED" });
    expect(world.service).toBe("running");
    granting(world, 61_000_000);
    expect(world.report?.able.ok).toBe(true);
    expect(world.report?.problems).toEqual([]);
  });

  it("leaves the next mastership to others while its service takes long to stop", () => {
    const world = master();
    const { tokenUs } = world.config;
    world.stopTakesUs = 20 * tokenUs;
    granting(world, tokenUs / 2, { term: 2, role: "slave" });
    expect(world.report).toMatchObject({ service: "stopping", able: { ok: true } });
    granting(world, tokenUs, { term: 2, role: "slave" });
    expect(world.report?.able).toMatchObject({ ok: false, code: "SERVICE_STOPPING" });
    // If it is elected anyway, no other node was eligible, so it does not give the role away.
    granting(world, tokenUs, { term: 3, role: "master" });
    expect(world.report).toMatchObject({ service: "stopping", able: { ok: true } });
    granting(world, 20 * tokenUs, { term: 3, role: "master" });
    expect(world.report).toMatchObject({ service: "ready", able: { ok: true } });
  });

  describe("a service that does not answer after its start", () => {
    const startsOf = (world: World) => world.log.filter((each) => each.kind === "start-service").length;
    const slow = (us: number) => {
      const world = new World();
      world.serviceAnswers = false;
      granting(world, 9_000_000);
      expect(world.report).toMatchObject({ service: "starting", able: { ok: true } });
      granting(world, us);
      return world;
    };

    it("keeps starting beyond start_timeout, which is reported, and serves when it is ready", () => {
      const world = slow(30_000_000);
      expect(world.report).toMatchObject({ service: "starting", able: { ok: false, code: "SERVICE_SLOW" } });
      const problem = world.report?.problems.find(({ code }) => code === "SERVICE_SLOW");
      expect(problem?.message).toMatch(/\b10 s\b/);
      expect(problem?.facts?.["remedy"]).toContain("start_timeout");
      world.serviceAnswers = true;
      granting(world, 1_000_000);
      expect(world.report).toMatchObject({ service: "ready", able: { ok: true }, problems: [] });
      expect(startsOf(world)).toBe(1);
    });

    it("counts as hung after four times start_timeout, and is restarted with twice the time", () => {
      const world = slow(33_000_000);
      expect(startsOf(world)).toBe(2);
      granting(world, 75_000_000);
      expect(startsOf(world)).toBe(2);
      granting(world, 10_000_000);
      expect(startsOf(world)).toBe(3);
    });
  });

  it("reports at once when the carrier or the device is gone", () => {
    const world = master();
    world.carrier = "down";
    world.input({ kind: "changed", what: "link", device: "vmbr0" });
    world.run(2_000);
    expect(world.report?.able).toMatchObject({ ok: false, code: "NO_CARRIER" });
    world.carrier = "missing";
    world.interface.clear();
    world.input({ kind: "changed", what: "link", device: "vmbr0" });
    granting(world, 300_000);
    expect(world.report?.able).toMatchObject({ ok: false, code: "INTERFACE_MISSING" });
    world.carrier = "up";
    world.input({ kind: "changed", what: "link", device: "vmbr0" });
    granting(world, 300_000);
    expect(world.answers(VIP.address)).toBe(true);
  });
});

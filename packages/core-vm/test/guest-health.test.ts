import type { VmOrder, VmRules } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import type { VmHostConfig } from "../src/agent/state.ts";
import { HostBench, OURS, recordAt, run, running } from "./support/host-bench.ts";

const SECOND_US = 1_000_000;
const PROBED = {
  vm: "a",
  probe: { kind: "agent" },
  probeGraceMs: 8000,
  probeTimeoutMs: 3000,
  onFailure: "restart",
} satisfies VmRules;
const NEXT = { term: 1, number: 11 };
const DOWN = { failure: "no answer" };

function configure(bench: HostBench, change: Partial<VmHostConfig>): HostBench {
  bench.input({ kind: "config", config: { ...bench.state.config, ...change } });
  return bench;
}

function starting(change: Partial<VmHostConfig>, orders = [run()]): HostBench {
  const bench = configure(new HostBench(), change);
  bench.probes = { a: DOWN, b: DOWN, c: DOWN };
  bench.run(1_200_000);
  bench.assign(orders);
  bench.run(300_000);
  return bench;
}

function ready(): HostBench {
  const bench = starting({ rules: [PROBED] });
  bench.probes = {};
  bench.run(2 * SECOND_US);
  return bench;
}

const healthOf = (bench: HostBench) => bench.reports.at(-1)?.copies[0]?.health;
const timesOf = (bench: HostBench, code: string) => bench.reasons.filter((each) => each === code).length;

describe("a guest with a probe", () => {
  it("is booting until the probe passes, even for longer than probe_timeout", () => {
    const bench = starting({ rules: [PROBED] });
    bench.run(6 * SECOND_US);
    expect(healthOf(bench)).toEqual({ state: "booting" });
    bench.probes = {};
    bench.run(4 * SECOND_US);
    expect(healthOf(bench)).toEqual({ state: "ready" });
    expect(bench.reasons.filter((code) => /BOOTING|READY|PROBE/.test(code))).toEqual([
      "VM_BOOTING",
      "VM_READY",
    ]);
  });

  it("has failed only after probe_timeout without a pass", () => {
    const bench = ready();
    for (const probes of [{ a: DOWN }, {}, { a: DOWN }]) {
      bench.probes = probes;
      bench.run(2.5 * SECOND_US);
    }
    expect(healthOf(bench)).toEqual({ state: "failing", why: "no answer" });
    bench.run(5 * SECOND_US);
    expect(healthOf(bench)).toEqual({ state: "failed", why: "no answer" });
    expect(timesOf(bench, "VM_PROBE_FAILED")).toBe(1);
  });

  it("is exempt from a restart if that probe has never passed", () => {
    const bench = ready();
    configure(bench, { rules: [{ ...PROBED, probe: { kind: "tcp", host: "typo", port: 1 } }] });
    bench.probes = { a: DOWN };
    bench.run(20 * SECOND_US);
    expect(healthOf(bench)).toMatchObject({ state: "failed", exemption: expect.any(String) });
  });

  it("is not exempt on another host, or after a restart of Quorate, once the probe has passed", () => {
    const [record = recordAt(OURS)] = ready().reports.at(-1)?.records ?? [];
    const other = starting({ rules: [PROBED] }, [
      { kind: "run", vm: "a", placement: NEXT, record, waitUs: 0 },
    ]);
    const restarted = configure(new HostBench([record], 2), { rules: [PROBED] });
    Object.assign(restarted, { copies: [{ vm: "a", state: "running" }], probes: { a: DOWN } });
    restarted.run(1_200_000);
    restarted.assign([run()]);
    for (const bench of [other, restarted]) {
      bench.run(10 * SECOND_US);
      expect(healthOf(bench)).toEqual({ state: "failed", why: "no answer" });
    }
  });

  it.each([true, false])(
    "that a host has never reached is exempt after one restart there, if unreachable is %s",
    (isUnreachable) => {
      const record = { ...recordAt(OURS), passedProbe: "agent" };
      const bench = starting({ rules: [PROBED] }, [
        { kind: "run", vm: "a", placement: OURS, record, waitUs: 0 },
      ]);
      bench.probes = { a: { ...DOWN, isUnreachable } };
      bench.run(12 * SECOND_US);
      expect([healthOf(bench)?.state, healthOf(bench)?.exemption]).toEqual(["failed", undefined]);
      for (let times = 0; times < 3; times += 1) {
        bench.assign([{ kind: "run", vm: "a", placement: NEXT, record, waitUs: 0 }]);
        bench.run(4 * SECOND_US);
      }
      expect([healthOf(bench)?.state, healthOf(bench)?.exemption]).toEqual([
        "failed",
        expect.stringContaining("route"),
      ]);
    },
  );

  it("is exempt while it is suspended, which its host reports", () => {
    const bench = ready();
    Object.assign(bench, {
      copies: [{ vm: "a", state: "running", condition: "suspended" }],
      probes: { a: DOWN },
    });
    bench.input({ kind: "changed" });
    bench.run(6 * SECOND_US);
    expect(bench.reports.at(-1)?.copies).toMatchObject([
      {
        state: "running",
        condition: "suspended",
        health: { state: "failed", exemption: expect.any(String) },
      },
    ]);
  });

  it("is exempt during a backup, and for a probe_timeout after it", () => {
    const bench = ready();
    bench.probes = { a: { ...DOWN, exemption: "a job" } };
    bench.run(10 * SECOND_US);
    bench.probes = { a: DOWN };
    bench.run(1.5 * SECOND_US);
    expect(healthOf(bench)).toMatchObject({ state: "failed", exemption: "a job" });
    bench.run(3 * SECOND_US);
    expect(healthOf(bench)).toEqual({ state: "failed", why: "no answer" });
  });

  it.each([
    { kind: "storage", gone: ["san"] },
    { kind: "network", gone: ["br0"], cutOff: { a: ["br0"] } },
  ] as const)("is exempt while its host has lost its $kind", (input) => {
    const bench = ready();
    bench.probes = { a: DOWN };
    bench.input(input);
    bench.run(6 * SECOND_US);
    expect(healthOf(bench)).toMatchObject({ state: "failed", exemption: expect.any(String) });
  });

  it("is not probed while it is paused, and that time does not count", () => {
    const bench = ready();
    bench.probes = { a: DOWN };
    bench.run(2 * SECOND_US);
    for (const instance of [{ state: "paused", held: true }, { state: "running" }] as const) {
      bench.copies = [{ vm: "a", ...instance }];
      bench.input({ kind: "changed" });
      bench.run(instance.state === "paused" ? 20 * SECOND_US : 2 * SECOND_US);
    }
    expect(healthOf(bench)?.state).toBe("failing");
    expect(timesOf(bench, "VM_PROBE_FAILED")).toBe(0);
  });

  it("does not fail while its host has no lease, even if it cannot be paused", () => {
    const bench = ready();
    bench.probes = { a: DOWN };
    bench.failing.add("pause-instance");
    bench.run(20 * SECOND_US, "none");
    expect(timesOf(bench, "VM_PROBE_FAILED")).toBe(0);
  });

  it("gets probe_grace again when it reboots", () => {
    const bench = ready();
    bench.probes = { a: DOWN };
    bench.input({ kind: "guest", vm: "a", what: "reboot" });
    bench.run(7 * SECOND_US);
    expect(healthOf(bench)).toEqual({ state: "booting" });
    bench.run(3 * SECOND_US);
    expect(healthOf(bench)).toEqual({ state: "failed", why: "no answer" });
  });

  it("fails in a reboot loop", () => {
    const bench = ready();
    bench.probes = { a: DOWN };
    for (let times = 0; times < 8; times += 1) {
      bench.input({ kind: "guest", vm: "a", what: "reboot" });
      bench.run(5 * SECOND_US);
    }
    expect(healthOf(bench)).toEqual({ state: "failed", why: "no answer" });
  });

  it("gets probe_grace for a reboot long after one from which it never became ready", () => {
    const bench = ready();
    bench.probes = { a: DOWN };
    for (const seconds of [30, 7]) {
      bench.input({ kind: "guest", vm: "a", what: "reboot" });
      bench.run(seconds * SECOND_US);
    }
    expect(healthOf(bench)).toEqual({ state: "booting" });
  });

  it("is not ready after a pause until its network is connected again", () => {
    const bench = ready();
    bench.run(1_200_000, "none");
    bench.reports = [];
    bench.held.add("resume-instance");
    bench.run(200_000);
    bench.assign([run()]);
    bench.run(300_000);
    bench.held.clear();
    bench.held.add("renew-gates");
    bench.answerAll();
    expect([bench.reports.at(-1)?.copies[0]?.state, healthOf(bench)]).toEqual(["running", undefined]);
    bench.held.clear();
    bench.run(100_000);
    expect(healthOf(bench)).toEqual({ state: "ready" });
  });

  it("has no health before its first probe if it was already running", () => {
    const bench = running();
    bench.held.add("probe-guest");
    configure(bench, { rules: [PROBED] }).run(SECOND_US);
    expect(healthOf(bench)).toBeUndefined();
    bench.held.clear();
    bench.run(100_000);
    expect(healthOf(bench)).toEqual({ state: "ready" });
  });
});

describe("a guest without a probe", () => {
  it("is ready after ready_after", () => {
    const bench = starting({ readyAfterMs: 60_000, rules: [{ vm: "a", readyAfterMs: 2000 }] });
    bench.run(1.5 * SECOND_US);
    expect(healthOf(bench)).toEqual({ state: "booting" });
    bench.run(SECOND_US);
    expect(healthOf(bench)).toEqual({ state: "ready" });
  });

  it("has its resets by libvirt counted", () => {
    const bench = running();
    for (const what of ["panic-reset", "reboot", "watchdog-reset"] as const)
      bench.input({ kind: "guest", vm: "a", what });
    expect(bench.reports.at(-1)?.copies).toMatchObject([{ resets: 2 }]);
    expect(timesOf(bench, "VM_GUEST_RESET")).toBe(2);
  });

  it.each([
    ["shut-down", "stay-off", "stopped"],
    ["shut-down", "restart", "running"],
    ["host-shutdown", "stay-off", "running"],
    ["hung", "stay-off", "running"],
    ["died", "stay-off", "running"],
  ] as const)("that ends by %s with on_shutdown %s is to be %s", (how, onShutdown, wanted) => {
    const bench = configure(running(), { rules: [{ vm: "a", onShutdown }] });
    Object.assign(bench, { copies: [], ends: { a: how } });
    bench.input({ kind: "changed" });
    bench.run(2 * SECOND_US);
    expect(bench.reports.at(-1)?.records).toMatchObject([{ wanted, released: { to: null } }]);
  });

  it.each([
    ["stay-off", 1],
    ["restart", 0],
  ] as const)("with on_shutdown %s is made to reboot in place %i times", (onShutdown, times) => {
    const bench = configure(running(), { rules: [{ vm: "a", onShutdown }] });
    bench.run(6 * SECOND_US);
    expect(bench.kinds().filter((kind) => kind === "reboot-in-place")).toHaveLength(times);
  });

  it("does not stay off while its end may have been a reboot", () => {
    const bench = running();
    bench.failing.add("reboot-in-place");
    configure(bench, { rules: [{ vm: "a", onShutdown: "stay-off" }] });
    Object.assign(bench, { copies: [], ends: { a: "shut-down" } });
    bench.input({ kind: "changed" });
    bench.run(2 * SECOND_US);
    expect(bench.reports.at(-1)?.records).toMatchObject([{ wanted: "running", released: { to: null } }]);
    expect(bench.state.failedSteps).toEqual({});
  });

  it("does not stay off if the master had ordered the shutdown", () => {
    const bench = configure(running(), { rules: [{ vm: "a", onShutdown: "stay-off" }] });
    bench.failing.add("shutdown-instance");
    bench.assign([{ kind: "stop", vm: "a", placement: OURS }]);
    Object.assign(bench, { copies: [], ends: { a: "shut-down" } });
    bench.input({ kind: "changed" });
    bench.run(6 * SECOND_US);
    expect(bench.reports.at(-1)?.records).toMatchObject([{ wanted: "running", released: { to: null } }]);
  });
});

describe("starts_per_node", () => {
  const orders = Object.entries({ a: 1, b: 3, c: 2 }).map(
    ([vm, prio]): VmOrder => ({
      kind: "run",
      vm,
      placement: OURS,
      record: { ...recordAt(OURS), vm, prio },
      waitUs: 0,
    }),
  );
  const rules = ["a", "b", "c"].map((vm) => ({ ...PROBED, vm }));
  const started = (bench: HostBench) =>
    bench.done.flatMap((step) => (step.kind === "start-instance" ? step.vm : []));

  it("starts the next VM, by priority, when one is ready or has used up its probe_grace", () => {
    const bench = starting({ startsPerNode: 1, rules }, orders);
    bench.run(3 * SECOND_US);
    expect(started(bench)).toEqual(["b"]);
    expect(bench.reports.at(-1)?.copies).toMatchObject([
      { queued: true },
      { state: "running" },
      { queued: true },
    ]);
    delete bench.probes["b"];
    bench.run(7 * SECOND_US);
    expect(started(bench)).toEqual(["b", "c"]);
    bench.run(4 * SECOND_US);
    expect(started(bench)).toEqual(["b", "c", "a"]);
    expect(timesOf(bench, "VM_START_QUEUED")).toBe(2);
  });

  it("lets a libvirt tool's start pass", () => {
    const bench = starting({ startsPerNode: 1, rules, followsTools: true }, orders);
    bench.input({ kind: "tool-start", vm: "a" });
    bench.run(SECOND_US);
    expect(started(bench)).toEqual(["b", "a"]);
  });

  it("is not held up by a guest that keeps rebooting", () => {
    const bench = starting({ startsPerNode: 1, rules }, orders);
    bench.run(5 * SECOND_US);
    bench.input({ kind: "guest", vm: "b", what: "reboot" });
    bench.run(5 * SECOND_US);
    expect(started(bench)).toEqual(["b", "c"]);
  });

  it("is not held up by a VM that cannot be prepared", () => {
    const stuck = orders.map((order) =>
      order.kind === "run" && order.vm === "b"
        ? { ...order, record: { ...order.record, fencedByStorage: true } }
        : order,
    );
    const bench = starting({ startsPerNode: 1 }, stuck);
    bench.run(6 * SECOND_US);
    expect(started(bench)).toEqual(["c", "a"]);
  });
});

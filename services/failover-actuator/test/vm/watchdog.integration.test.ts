import { existsSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { mentioning, until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { configFor, definitionOf, type VmHost, VmSite } from "./support/vm-site.ts";

const TIMEOUT_MS = 2000;
const CONFIG = configFor([4], {
  watchdog: { device: "/dev/watchdog", timeoutMs: TIMEOUT_MS, softdog: false },
});
/** A definition whose NIC is attached directly to the host's, and so cannot be gated. */
const UNGATED = definitionOf("vm1", 1).replace(
  "<interface type='bridge'><source bridge='vmbr0'/>",
  "<interface type='direct'><source dev='eth0'/>",
);

let site: VmSite;
beforeEach(async () => {
  site = new VmSite();
  await site.start();
});
afterEach(() => site.remove());

async function running(config = CONFIG): Promise<VmHost> {
  const host = await site.host(4, config);
  host.publishQuorum({});
  await host.define("vm1", 1, UNGATED);
  await until("vm1 runs", () => host.state("vm1") === "running");
  return host;
}

describe("a host's watchdog", () => {
  it("is armed when the VM starts, fed while there is a lease, and disarmed when the VM has stopped", async () => {
    const host = await running();
    const { watchdog } = host;
    expect(watchdog).toMatchObject({ isArmed: true, timeoutMs: TIMEOUT_MS });
    // On a busy computer the short lease may lapse for a moment.
    await expect
      .poll(async () => (await host.ask()).watchdog)
      .toEqual({ timeoutMs: TIMEOUT_MS, state: "armed" });
    expect(host.components.vmLoop.host.vms["vm1"]?.saved).toMatchObject({ watchdogUs: TIMEOUT_MS * 1000 });
    const { feeds } = watchdog;
    await until("it is fed again", () => watchdog.feeds > feeds + 1);
    await host.setDesired("vm1", "stopped");
    await until("it is disarmed", () => !watchdog.isArmed);
  });

  it("is not relied on once it is disarmed, even if the disk does not take that note", async () => {
    // No feed may come in time to notice it.
    const watchdog = { device: "/dev/watchdog", timeoutMs: 300_000, softdog: false };
    const host = await running(configFor([4], { watchdog }));
    const file = join(host.stateDir, "machines/watchdog.state");
    // A file cannot be renamed onto a directory.
    rmSync(file);
    mkdirSync(file);
    await host.setDesired("vm1", "stopped");
    await until("it is disarmed", () => !host.watchdog.isArmed);
    await host.setDesired("vm1", "running");
    const { vmLoop } = host.components;
    await until(
      "the start is decided",
      () => host.state("vm1") === "running" || vmLoop.master.blocked["vm1"]?.code === "VM_FAILED",
    );
    expect(host.state("vm1")).not.toBe("running");
  });

  it("has a reserve, so that it can be armed again on a full disk", async () => {
    const host = await running();
    expect(existsSync(join(host.stateDir, "machines/watchdog.state.spare0"))).toBe(true);
  });

  it("stays armed across a restart of the process, which adopts it only with a lease", async () => {
    const host = await running();
    const { watchdog } = host;
    host.publishQuorum(null);
    await host.restart();
    expect(watchdog).toMatchObject({ isArmed: true, holder: null });
    const { feeds } = watchdog;
    host.publishQuorum({});
    await until("it is fed again", () => watchdog.holder !== null && watchdog.feeds > feeds);
    expect(watchdog.isArmed).toBe(true);
  });

  it("is no longer fed when the lease expires, which is logged before it fires", async () => {
    const host = await running();
    const { watchdog } = host;
    host.publishQuorum(null);
    await until("it is said", () => host.logged.some((line) => line.includes("WATCHDOG_STARVES")));
    expect((await host.ask()).watchdog).toMatchObject({ state: "starving" });
    const { feeds } = watchdog;
    await until("the machine is suspended", () => host.state("vm1") === "paused");
    expect(watchdog).toMatchObject({ isArmed: true, feeds });
    host.publishQuorum({});
    await until("it is fed again", () => watchdog.feeds > feeds);
  });

  it("is adopted although its section was deleted meanwhile", async () => {
    const host = await running();
    const { watchdog } = host;
    const { watchdog: _, ...config } = CONFIG;
    host.publishQuorum(null);
    host.config = config;
    await host.restart();
    host.publishQuorum({});
    await until("it is held again", () => watchdog.holder !== null);
    const { feeds } = watchdog;
    await until("it is fed again", () => watchdog.feeds > feeds + 1);
    await host.setDesired("vm1", "stopped");
    await until("it is disarmed", () => !watchdog.isArmed);
  });

  it("that was left armed but is not needed is disarmed by the next process, even without a lease", async () => {
    const host = await running();
    const { watchdog } = host;
    await host.setDesired("vm1", "stopped");
    await until("it is disarmed", () => !watchdog.isArmed);
    host.publishQuorum(null);
    watchdog.isArmed = true;
    await host.restart();
    await until("it is disarmed again", () => !watchdog.isArmed);
  });

  it("that cannot be disarmed when VM management is disabled is retried until it can", async () => {
    const host = await running();
    const { watchdog } = host;
    watchdog.ignoresDisarm = true;
    const { machines: _, ...config } = CONFIG;
    await host.controller.configure(config);
    expect(watchdog.isArmed).toBe(true);
    watchdog.ignoresDisarm = false;
    await until("it is disarmed", () => !watchdog.isArmed);
  });

  it("that is lost stops the VM, and the master knows why", async () => {
    const host = await running();
    host.watchdog.isMissing = true;
    await until("it is ended", () => host.state("vm1") !== "running");
    await until("it is told", () => host.logged.some((line) => line.includes("WATCHDOG_LOST")));
    const why = () => host.components.vmLoop.master.blocked["vm1"];
    await until("it waits", () => why()?.code === "VM_FAILED");
    expect(why()?.message).toMatch(mentioning("watchdog", "none"));
  });

  it("is disarmed when VM management is disabled, and the VM keeps running", async () => {
    const host = await running();
    const { machines: _, ...config } = CONFIG;
    await host.controller.configure(config);
    expect(host.watchdog.isArmed).toBe(false);
    expect(host.state("vm1")).toBe("running");
  });

  it("that is missing is reported, and the VM runs without relying on it", async () => {
    const host = await site.host(4, CONFIG);
    host.watchdog.isMissing = true;
    host.publishQuorum({});
    await host.define("vm1", 1, UNGATED);
    await until("vm1 runs", () => host.state("vm1") === "running");
    expect(host.components.vmLoop.host.vms["vm1"]?.saved?.watchdogUs).toBeUndefined();
    const { problems } = await host.ask();
    expect(problems).toMatchObject([{ code: "WATCHDOG_MISSING" }]);
    expect((await host.ask()).watchdog).toEqual({ timeoutMs: TIMEOUT_MS, state: "missing" });
  });
});

import { existsSync, rmSync, writeFileSync } from "node:fs";
import { createFenceAgent } from "@quorate/host";
import { AgentFixture } from "@quorate/host/test/fence-agent";
import { monotonicUs } from "@quorate/runtime";
import { mentioning, temporaryDirectory, until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { switchOff } from "../../src/vm/fencing/switch-off.ts";
import { failHostWithUngatedVm } from "./support/failed-host.ts";
import { VmSite } from "./support/vm-site.ts";

let site: VmSite;
let fixture: AgentFixture;
beforeEach(async () => {
  site = new VmSite();
  await site.start();
  // The agent is not in the site's directory, which may be on a noexec tmpfs.
  const directory = temporaryDirectory();
  fixture = new AgentFixture(directory);
  return () => rmSync(directory, { recursive: true, force: true });
});
afterEach(() => site.remove());

const { signal } = new AbortController();
const always = { limitMs: 300, signal, isWanted: () => true };
const device = (parameters: Record<string, string> = {}) =>
  createFenceAgent({ nowUs: monotonicUs }, fixture.config(2, parameters));
const actions = () => fixture.calls().map((call) => call.split(" ")[0]);

describe("a host that is switched off", () => {
  it("has its power state checked before and after", async () => {
    await switchOff(device(), always);
    expect(actions()).toEqual(["status", "off", "status"]);
    await switchOff(device(), always);
    expect(actions().slice(3)).toEqual(["status"]);
  });

  it("is left on if fencing is no longer wanted by then", async () => {
    const asked = switchOff(device(), { ...always, isWanted: () => false });
    await expect(asked).rejects.toMatchObject({ code: "POWER_STILL_ON" });
    expect(actions()).toEqual(["status"]);
    expect(existsSync(fixture.plug)).toBe(true);
  });

  it("does not count as off if the device merely accepts the command, or does not answer", async () => {
    await expect(switchOff(device({ trouble: "stuck" }), always)).rejects.toThrow(
      mentioning("accepted", "ms"),
    );
    await expect(switchOff(device({ trouble: "deaf" }), always)).rejects.toMatchObject({
      code: "TOOL_FAILED",
    });
    expect(actions().filter((action) => action === "off")).toHaveLength(1);
  });
});

describe("the master", () => {
  it("switches off the host that a VM waits for, and starts the VM", async () => {
    const config = { powerDevices: [fixture.config(2)] };
    const { four } = await failHostWithUngatedVm(site, config, "VM_WAITS_FOR_DEVICE");
    await until("it runs on the other node", () => four.state("vm1") === "running");
    expect(existsSync(fixture.plug)).toBe(false);
    expect(actions()).toEqual(["status", "off", "status"]);
    const log = () => four.logged.join("\n");
    await until("it is told", () => log().includes("HOST_OFF_PROVED"));
    expect(log()).toContain("HOST_OFF_ORDERED");
    expect(log()).not.toContain("hunter2");
    expect((await four.ask()).offProofs).toMatchObject([{ node: 2, witness: "device" }]);
  });

  it("reports a device's failure both in advance and when it is needed, and keeps retrying", async () => {
    const config = {
      powerDevices: [
        fixture.config(2, { trouble: "deaf" }),
        { ...fixture.config(4), agent: "fence_nowhere" },
      ],
    };
    const { four } = await failHostWithUngatedVm(site, config, "VM_WAITS_FOR_DEVICE");
    await until("it is told", () => four.logged.join("\n").includes("HOST_OFF_FAILED"));
    const { offAttempts, problems, blocked } = await four.ask();
    expect(offAttempts).toMatchObject([
      { node: 2, failures: 1, why: expect.stringContaining("cannot log in") },
    ]);
    expect(problems).toMatchObject([{ code: "TOOL_MISSING", facts: { subject: "power-device/4" } }]);
    await until(
      "it is said",
      () => four.components.vmLoop.master.blocked["vm1"]?.message.includes("cannot log in") === true,
    );
    expect(blocked.map(({ vm }) => vm)).toEqual(["vm1"]);
    // The agent is repaired in place, so the next attempt succeeds.
    writeFileSync(fixture.agent, "#!/bin/sh\necho Status: OFF\nexit 2\n");
    await until("it runs on the other node", () => four.state("vm1") === "running");
  });
});

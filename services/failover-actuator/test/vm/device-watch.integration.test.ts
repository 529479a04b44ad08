import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { PowerDeviceConfig } from "@quorate/contracts";
import { createFenceAgent } from "@quorate/host";
import { AgentFixture } from "@quorate/host/test/fence-agent";
import { monotonicUs } from "@quorate/runtime";
import { temporaryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { DeviceWatch } from "../../src/vm/fencing/device-watch.ts";

const { signal } = new AbortController();
let directory: string;
let fixture: AgentFixture;
let nowMs: number;
let devices: PowerDeviceConfig[];
let watch: DeviceWatch;
beforeEach(() => {
  directory = temporaryDirectory();
  fixture = new AgentFixture(directory);
  nowMs = 1000;
  devices = [fixture.config(2), fixture.config(8)];
  watch = new DeviceWatch({
    devices: () => devices,
    driver: (device) => createFenceAgent({ nowUs: monotonicUs }, device),
    nowMs: () => nowMs,
  });
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

async function pollFor(minutes: number): Promise<void> {
  for (let count = 0; count < minutes * 2; count += 1) {
    nowMs += 30_000;
    await watch.poll(signal);
  }
}

const problems = () => devices.map((device) => watch.problemOf(device)?.message ?? null);

describe("power devices", () => {
  it("are queried at the start, and then once in five minutes per querying host", async () => {
    await pollFor(1);
    expect(fixture.calls()).toHaveLength(2);
    await pollFor(60);
    expect(fixture.calls()).toHaveLength(2 + 12);
    expect(fixture.calls().every((call) => call.startsWith("status "))).toBe(true);
    expect(problems()).toEqual([null, null]);
  });

  it("report why they do not answer, until they do", async () => {
    // This mimics Debian's fence_ipmilan without ipmitool: the agent exists, but fails.
    const program = `#!/bin/sh\necho "ERROR: Ipmitool not found or not accessible" >&2\nexit 1\n`;
    const repaired = new AgentFixture(join(directory), "repaired");
    writeFileSync(fixture.agent, program);
    await pollFor(1);
    expect(problems()).toEqual([
      expect.stringContaining("Ipmitool not found"),
      expect.stringContaining("Ipmitool not found"),
    ]);
    devices = [repaired.config(2), fixture.config(8)];
    expect(problems()).toEqual([null, expect.stringContaining("Ipmitool not found")]);
    fixture = new AgentFixture(directory);
    await pollFor(2);
    expect(problems()).toEqual([null, null]);
  });
});

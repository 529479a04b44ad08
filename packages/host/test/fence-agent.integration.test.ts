import { chmodSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { mentioning, temporaryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { createFenceAgent, fenceAgentProblem } from "../src/index.ts";
import { monotonicNowUs } from "../src/tools/host-context.ts";
import { AgentFixture } from "./fence-agent.ts";

let directory: string;
let fixture: AgentFixture;
const { signal } = new AbortController();
beforeEach(() => {
  directory = temporaryDirectory();
  fixture = new AgentFixture(directory);
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

const device = (parameters: Record<string, string> = {}, timeoutMs?: number) =>
  createFenceAgent({ nowUs: monotonicNowUs }, fixture.config(2, parameters, timeoutMs));

describe("a fence agent", () => {
  it.each([
    ["a shell that does not understand it", "#!/bin/sh\ncase x in\n"],
    ["a name that was never set", "#!/bin/sh\nset -u\necho $nothing\n"],
    ["Perl that misses a file", "#!/usr/bin/perl\nopen(F, '<', '/nowhere') or die 'no configuration';\n"],
  ])("that crashes with exit code 2 (%s) does not report the host as off", async (_what, program) => {
    writeFileSync(fixture.agent, program);
    await expect(device().isOff(signal)).rejects.toMatchObject({ code: "TOOL_FAILED" });
  });

  it("reports the power state and switches the host off, with all parameters on standard input", async () => {
    expect(await device().isOff(signal)).toBe(false);
    await device().switchOff(signal);
    expect(await device().isOff(signal)).toBe(true);
    expect(fixture.calls()).toEqual(["status 0 hunter2=x", "off 0 hunter2=x", "status 0 hunter2=x"]);
  });

  it("that fails reports no power state, and its output is shown without the secrets", async () => {
    const asked = device({ trouble: "deaf" }).isOff(signal);
    await expect(asked).rejects.toMatchObject({ code: "TOOL_FAILED" });
    await expect(asked).rejects.toThrow("cannot log in with …");
    await expect(device({ trouble: "deaf" }).switchOff(signal)).rejects.toMatchObject({
      code: "TOOL_FAILED",
    });
  });

  it("that hangs is killed with its children, on a timeout or an abort", async () => {
    await expect(device({ trouble: "slow" }, 200).isOff(signal)).rejects.toThrow(mentioning("200 ms"));
    const stopping = new AbortController();
    const asked = device({ trouble: "slow" }).isOff(stopping.signal);
    setTimeout(() => stopping.abort(), 100);
    await expect(asked).rejects.toThrow("interrupted");
  });

  it.each<[string, string, () => void]>([
    ["that others may read", "644", () => chmodSync(fixture.secretsFile, 0o644)],
    ["that is not there", "ENOENT", () => rmSync(fixture.secretsFile)],
    [
      "that is a symbolic link",
      "ELOOP",
      () => {
        rmSync(fixture.secretsFile);
        symlinkSync(fixture.agent, fixture.secretsFile);
      },
    ],
    ["with a broken line", "secrets:2", () => writeFileSync(fixture.secretsFile, "a=b\nhunter2\n")],
    ["with an action", "secrets:1", () => writeFileSync(fixture.secretsFile, "action=on\n")],
  ])("refuses a secrets file %s, and reports that in advance", async (_, expectedText, spoil) => {
    expect(fenceAgentProblem(fixture.config(2))).toBeNull();
    spoil();
    const problem = fenceAgentProblem(fixture.config(2));
    expect(problem).toMatchObject({ code: "SECRETS_INVALID" });
    expect(problem?.message).toContain(expectedText);
    expect(problem?.message).not.toContain("hunter2");
    await expect(device().isOff(signal)).rejects.toMatchObject({ code: "SECRETS_INVALID" });
    expect(fixture.calls()).toEqual([]);
  });

  it("that is not installed is reported in advance", () => {
    expect(fenceAgentProblem({ ...fixture.config(2), agent: "fence_nowhere" })).toMatchObject({
      code: "TOOL_MISSING",
      hint: expect.stringContaining("fence-agents"),
    });
  });
});

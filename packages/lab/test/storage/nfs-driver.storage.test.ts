/** Runs the scenarios of packages/host/test/nfs/nfs-guest.ts on one host with Debian's kernel. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type SingleHost, startSingleHost } from "../../src/emulated/single-host.ts";
import { ROOT } from "../stand-in-plan.ts";
import { runNfsScenario, setUpScenarios } from "./driver-scenarios.ts";

let single: SingleHost;

beforeAll(async () => {
  single = await startSingleHost(ROOT);
  await setUpScenarios(single.host, "nfs");
});

afterAll(() => single.stop());

async function expectToPass(scenario: string, version: string): Promise<void> {
  const { code, output } = await runNfsScenario(single.host, scenario, version);
  expect(code, output).toBe(0);
}

describe.each(["3", "4.2"])("a VM on NFS %s", (version) => {
  it.each([
    ["starts elsewhere despite its locks, and no old write lands after a heal or a new mount", "failover"],
    ["does overwrite the new owner's data if its client is not released", "unfenced"],
    ["writes nothing after a flush of nftables, until it is this host's again", "flushed"],
    ["loses nothing behind a closed gate, or when the server or the firewall restarts", "outages"],
    ["runs on an export with root_squash, with a backing image, an ISO image and a snapshot", "squashed"],
    ["writes snapshots and merges them through its own mount only", "snapshots"],
    ["keeps its locks while the target of a live migration mounts, and a start evicts both", "migration"],
    ["leaves the server before the source of its live migration has exited", "leaving"],
    ["keeps its access while a host prepares to adopt it", "adoption"],
    ["is released and starts again after a crash at any step", "crashes"],
  ])("%s", (_what, scenario) => expectToPass(scenario, version));
});

describe("on NFS 4.2", () => {
  it("a VM goes on after the server has forgotten its locks", () => expectToPass("expiry", "4.2"));

  it("a VM counts as stalled during the server's grace period, although its connection works", () =>
    expectToPass("stalls", "4.2"));

  it("a VM starts although its gate reopens during the mount", () => expectToPass("reopening", "4.2"));

  it("a mount that waits for the closed gate is aborted, and nothing is left", () =>
    expectToPass("aborted", "4.2"));

  it("so is a program that has the image open, and cannot close it", () =>
    expectToPass("abortedRead", "4.2"));

  it("a VM does not start through a symbolic link to another mount", () => expectToPass("links", "4.2"));

  it("a new process removes unused clients, and names a firewall that stalls one", () =>
    expectToPass("successor", "4.2"));

  it("50 VMs on one export each have a connection", () => expectToPass("many", "4.2"));
});

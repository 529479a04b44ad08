/** One failover on NFS and one on a SAN, by the drivers alone. This is the part of the storage tests that fits into CI. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type SingleHost, startSingleHost } from "../../src/emulated/single-host.ts";
import { ROOT } from "../stand-in-plan.ts";
import { runNfsScenario, runSanScenario, setUpScenarios } from "./driver-scenarios.ts";

// The host's kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("with Debian's own kernel", () => {
  let single: SingleHost;

  beforeAll(async () => {
    single = await startSingleHost(ROOT);
  });
  afterAll(() => single?.stop());

  it("a VM on NFS starts elsewhere despite its locks, and no old write lands after a heal", async () => {
    await setUpScenarios(single.host, "nfs");
    const { code, output } = await runNfsScenario(single.host, "failover", "4.2");
    expect(code, output).toBe(0);
  });

  it("a fenced VM on NFS writes nothing after a flush of nftables", async () => {
    const { code, output } = await runNfsScenario(single.host, "flushed", "4.2");
    expect(code, output).toBe(0);
  });

  it("no delayed write lands on a SAN after its host is fenced, although one does after a bare preempt", async () => {
    await setUpScenarios(single.host, "san");
    expect(await runSanScenario(single.host, "lateWrite")).toEqual({
      withoutReset: { wasHeld: true, landedLate: true },
      fenced: { wasHeld: true, landedLate: false },
    });
  });
});

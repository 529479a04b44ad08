/** Leases are renewed on hosts whose CPUs, disk and memory are all exhausted. QUORATE_TEST_MINUTES sets for how long. */
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { z } from "zod";
import { question } from "../../src/cluster/query.ts";
import { recentLogs, startCluster } from "../../src/emulated/cluster.ts";
import { type EmulatedHost, LIMIT_MS } from "../../src/emulated/emulated-host.ts";
import { hostOf, startWriters, survive } from "../../src/emulated/failover.ts";
import { startOverload, stopOverload } from "../../src/emulated/overload.ts";
import { printProgress as print } from "../../src/emulated/progress.ts";
import { StorageBed } from "../../src/emulated/storage-bed.ts";
import { NBD } from "../../src/emulated/storage-kinds.ts";
import type { WriterVm } from "../../src/emulated/writer-vm.ts";
import { ROOT } from "../stand-in-plan.ts";

const LENGTH_MS = 60_000 * z.coerce.number().positive().default(1).parse(process.env["QUORATE_TEST_MINUTES"]);

const StatusSchema = z.object({ guarantees: z.array(z.object({ name: z.string(), inForce: z.boolean() })) });

async function guaranteesInForce(host: EmulatedHost): Promise<string[]> {
  const { guarantees } = StatusSchema.parse(JSON.parse(await host.run(question("status").join(" "))));
  return guarantees.filter(({ inForce }) => inForce).map(({ name }) => name);
}

/** The log lines about an expired lease of the master or of a VM's host. */
async function lapses(host: EmulatedHost): Promise<string[]> {
  const { stdout } = await host.try("grep -ah LEASE_LAPSED /var/lib/quorate/log/*.log*");
  return stdout.split("\n").toSorted();
}

// The hosts' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("overloaded hosts", () => {
  let bed: StorageBed;
  let vms: WriterVm[];

  beforeAll(async () => {
    bed = await StorageBed.build(ROOT);
    await startCluster(bed, print, "witness", { hasRealTime: true });
    vms = await startWriters(bed, [NBD], { hasAppArmor: false }, print);
  });
  afterAll(() => bed?.[Symbol.asyncDispose]());
  beforeEach(({ onTestFailed }) => onTestFailed(async () => print(await recentLogs(bed))));

  it("lose no lease and pause no VM, with the console open", {
    timeout: LENGTH_MS + 3 * LIMIT_MS,
  }, async () => {
    const events: string[] = [];
    const watching = new Set<string>();
    for (const host of bed.hosts) {
      await expect
        .poll(() => guaranteesInForce(host), { timeout: LIMIT_MS, interval: 2000 })
        .toEqual(expect.arrayContaining(["real-time scheduling", "protected memory"]));
      host.follow("exec virsh --quiet event --loop --event lifecycle", (line) => events.push(line));
      host.follow("exec curl -sN http://127.0.0.1:7405/api/v1/stream", () => watching.add(host.name));
    }
    await expect.poll(() => watching.size, { timeout: LIMIT_MS }).toBe(bed.hosts.length);
    const before = await Promise.all(bed.hosts.map(lapses));
    const run = async () => {
      const owner = hostOf(vms);
      await Promise.all(bed.hosts.map(startOverload));
      print("The hosts are overloaded.");
      await sleep(LENGTH_MS);
      await Promise.all(bed.hosts.map(stopOverload));
      return owner;
    };
    await survive(bed, vms, { name: "the overload", run });
    expect(await Promise.all(bed.hosts.map(lapses))).toEqual(before);
    expect(events).toEqual([]);
  });
});

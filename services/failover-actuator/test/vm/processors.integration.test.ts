import type { Processor, VmRecord, VmReport } from "@quorate/contracts";
import { hostProcessor, vmNumber, prepareDefinition, runningCpu } from "@quorate/host";
import { createFakeHypervisor, FakeVms } from "@quorate/host/fakes";
import { temporaryDirectory, until } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { Migrations, type MigrationsOptions } from "../../src/vm/migration/migrations.ts";
import { Processors, type ProcessorsOptions } from "../../src/vm/migration/processors.ts";
import { definitionOf, uuidOf } from "./support/vm-site.ts";

const PLAIN = definitionOf("vm1", 1);
const PASSTHROUGH = PLAIN.replace("<devices>", "<cpu mode='host-passthrough'/><devices>");
const OWN = await hostProcessor();

/** Node 8 either reports its processor, names it only on request (as a released version does), or does not answer. */
type Peer = { reports: Processor } | { answers: string } | "silent";

async function hostWith(xml: string, peer: Peer) {
  const [here, there] = [new FakeVms(), new FakeVms()];
  here.others.set("there", there);
  const hypervisor = createFakeHypervisor(here);
  await hypervisor.start("vm1", prepareDefinition(xml, { number: vmNumber(uuidOf(1)) }));
  const request = async () => {
    if (peer === "silent" || !("answers" in peer)) throw new Error("no answer");
    return { domains: [], processor: peer.answers };
  };
  const known = { xml };
  const report =
    peer !== "silent" && "reports" in peer ? ({ processor: peer.reports } as VmReport) : undefined;
  const options = {
    bus: { nodeId: 4, request },
    hypervisor,
    runDir: temporaryDirectory(),
    storage: { leave: async () => {} },
    definitions: { peek: () => known, find: async () => known },
    tunnels: { open: async () => null, cancel: () => {} },
    targetOf: () => ({ address: "there", port: 1 }),
    reportOf: () => report,
    reports: () => ({ 8: report }),
    recordOf: () => null,
    bandwidthMibPerS: () => undefined,
    logReason: () => {},
    isEncrypted: () => false,
    numberToAwait: () => undefined,
    progressed: () => {},
  };
  const processors = new Processors(options as unknown as ProcessorsOptions);
  const migrations = new Migrations({ ...options, processors } as unknown as MigrationsOptions);
  return { migrations, processors, there, resources: here.resources };
}

const isAccepted = (act: Promise<void>) =>
  act.then(
    () => true,
    (error: { code?: string }) => (error.code === "MIGRATION_REFUSED" ? false : error),
  );

describe("a host compares processors itself, whatever the master has ordered", () => {
  const older: [string, Peer, boolean][] = [
    [PASSTHROUGH, { answers: OWN.name }, true],
    [PASSTHROUGH, { answers: "another" }, false],
    [PASSTHROUGH, "silent", false],
    [PLAIN, "silent", true],
  ];

  it("as the source", async () => {
    const placement = { term: 1, number: 1 };
    const newer: typeof older = [
      [PASSTHROUGH, { reports: OWN }, true],
      [PASSTHROUGH, { reports: { name: "another" } }, false],
    ];
    for (const [xml, peer, isSent] of [...newer, ...older]) {
      const { migrations, there } = await hostWith(xml, peer);
      const sent = await isAccepted(
        migrations.send({ kind: "migrate-instance", vm: "vm1", to: 8, placement, target: placement }),
      );
      expect([sent, there.guests.has("vm1")], JSON.stringify(peer)).toEqual([isSent, isSent]);
    }
  });

  it("as the target of an older source", async () => {
    for (const [xml, peer, isReceived] of older) {
      const { processors } = await hostWith(xml, peer);
      const record = { vm: "vm1", definition: "digest" } as VmRecord;
      expect(await isAccepted(processors.checkArrival(record, 8)), JSON.stringify(peer)).toBe(isReceived);
    }
  });
});

describe("a host reports", () => {
  const records = [{ vm: "vm1", definition: "digest", released: null }];
  const running = { records, copies: [{ vm: "vm1", state: "running" }], memoryMib: 1024 } as VmReport;

  it("the features of a host-model guest that it lists itself, for as long as the guest runs", async () => {
    const xml = PLAIN.replace("<devices>", "<cpu mode='host-model'><model>EPYC</model></cpu><devices>");
    const { processors, resources } = await hostWith(xml, "silent");
    resources.cpus.set("", "avx avx2 sse").set(runningCpu(xml) ?? "?", "avx sse topoext");
    await until("libvirt has answered", () => processors.reported(running).hostModels !== undefined);
    expect(processors.reported(running)).toEqual({
      processor: { ...OWN, guestFlags: "avx avx2 sse" },
      hostModels: [{ guestFlags: "avx sse", vms: ["vm1"] }],
    });
    expect(processors.reported({ ...running, copies: [] }).hostModels).toBeUndefined();
  });

  it("a released peer's kernel flag that no guest sees", async () => {
    const { processors } = await hostWith(PLAIN, {
      reports: { ...OWN, name: "older", flags: "tdx_host_platform" },
    });
    await until("the processor is read", () => processors.reported(running).processor !== undefined);
    expect(processors.reported(running).processor?.flags?.split(" ")).toContain("tdx_host_platform");
  });
});

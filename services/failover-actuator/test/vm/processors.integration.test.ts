import type { Processor, VmReport } from "@quorate/contracts";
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

/** Node 8 either reports its processor or has not reported yet. */
type Peer = { reports: Processor } | "silent";

async function hostWith(xml: string, peer: Peer) {
  const [here, there] = [new FakeVms(), new FakeVms()];
  here.others.set("there", there);
  const hypervisor = createFakeHypervisor(here);
  await hypervisor.start("vm1", prepareDefinition(xml, { number: vmNumber(uuidOf(1)) }));
  const known = { xml };
  const report = peer === "silent" ? undefined : ({ processor: peer.reports } as VmReport);
  const options = {
    hypervisor,
    runDir: temporaryDirectory(),
    storage: { leave: async () => {} },
    definitions: { peek: () => known },
    tunnels: {
      open: async () => ({ path: "/tunnel", relay: null, port: 1, close: async () => {} }),
      cancel: () => {},
    },
    addressOf: () => "there",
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

it.each<[string, Peer, boolean]>([
  [PASSTHROUGH, { reports: OWN }, true],
  [PASSTHROUGH, { reports: { name: "another" } }, false],
  [PASSTHROUGH, "silent", false],
  [PLAIN, "silent", true],
])(
  "the source compares processors itself, whatever the master has ordered (%#)",
  async (xml, peer, isSent) => {
    const placement = { term: 1, number: 1 };
    const { migrations, there } = await hostWith(xml, peer);
    const sent = await isAccepted(
      migrations.send({ kind: "migrate-instance", vm: "vm1", to: 8, placement, target: placement }),
    );
    expect([sent, there.guests.has("vm1")]).toEqual([isSent, isSent]);
  },
);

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
});

/** Answers the requests of `quorate storage test`. */
import { QuorateError } from "@quorate/contracts";
import type { DiskUser, StorageConfig } from "@quorate/host";
import type { Bus, BusSubscription } from "@quorate/runtime";
import { discover } from "../commands/discover.ts";
import type { VmComponents } from "../components.ts";

export function serveFenceTest(bus: Bus, components: VmComponents): BusSubscription[] {
  const service = "failover-actuator";
  const { storage } = components;
  return [
    bus.serve(service, "storage-find", async ({ name, mustBeActive }) => ({
      place: await storage.host.fenceTest().find(name, mustBeActive),
    })),
    bus.serve(service, "storage-survey", async ({ luns, scratch }) => ({
      survey: await storage.host.fenceTest().survey(luns, scratch, await diskUsers(components)),
    })),
    bus.serve(service, "storage-test-step", async ({ scratch, step }) => {
      refuseListed(components.definitions.storageConfig, scratch.luns);
      return { result: await storage.host.fenceTest().run(scratch, step) };
    }),
  ];
}

/** The command checks this too, but another one may have listed the LUN since. The test would undo its fences. */
function refuseListed(config: StorageConfig, luns: readonly string[]): void {
  const listed = luns.find((lun) => config.luns?.includes(lun) === true);
  if (listed === undefined) return;
  throw new QuorateError(
    "UNSAFE",
    `The LUN ${listed} is fenced by reservations already.`,
    "Use a scratch LUN.",
  );
}

/** The domains of this host's libvirt, and every managed VM, since a stopped one may start anywhere. */
async function diskUsers(components: VmComponents): Promise<DiskUser[]> {
  const { inventory, definitions, vmLoop, otherNodes } = components;
  const users = (await discover(components)).domains.map(
    ({ name, state, meaning }): DiskUser => ({
      ...{ kind: "unmanaged-vm", name, isActive: state !== "off" },
      paths: meaning?.disks.map(({ source }) => source) ?? [],
    }),
  );
  for (const { record } of inventory.all()) {
    if (record.wanted === "undefined") continue;
    const paths: string[] = [];
    for (const digest of new Set([record.definition, record.started?.definition ?? record.definition])) {
      const { parsed } = await definitions.find(digest, otherNodes());
      paths.push(...(parsed?.disks ?? []).flatMap(({ images }) => images.map(({ source }) => source)));
    }
    users.push({
      kind: "vm",
      name: record.vm,
      isActive: vmLoop.host.vms[record.vm]?.instance != null,
      paths,
    });
  }
  return users;
}

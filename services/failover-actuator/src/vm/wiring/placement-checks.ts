import type { NodeId, PlacementName, VmsConfig } from "@quorate/contracts";
import type { VmsLoop } from "@quorate/core-vm";
import { ScriptInstaller } from "@quorate/host/resources";
import { FirmwareSync } from "../firmware/firmware-sync.ts";
import { OfferWatch } from "../offers/offer-watch.ts";
import { askOffer } from "../offers/request-offer.ts";
import { GuardWatch } from "../outside/guard-watch.ts";
import { DefinitionImages } from "../watchers/definition-images.ts";
import type { Basics, VmSubsystemOptions } from "./basics.ts";
import type { HostParts } from "./host.ts";
import type { RecordParts } from "./records.ts";

/** What finds out, for every VM of the cluster, where it can start, and keeps libvirt from starting it elsewhere. */
export interface PlacementChecks {
  readonly firmware: FirmwareSync;
  readonly guard: GuardWatch;
  readonly offers: OfferWatch;
  /** Returns a definition without caching it, or null if no host has it. */
  readonly definitionText: (digest: string, recordHolder: NodeId) => Promise<string | null>;
  readonly images: DefinitionImages;
}

export function createPlacementChecks(
  { context, bus, drivers }: Pick<VmSubsystemOptions, "context" | "bus" | "drivers">,
  {
    firmwareUnsavedUntil,
    settings,
  }: { firmwareUnsavedUntil: PlacementName; settings: { machines: VmsConfig } },
  { config, logReason, logFailure }: Pick<Basics, "config" | "logReason" | "logFailure">,
  host: Pick<HostParts, "hypervisor" | "store" | "replicas" | "definitions" | "ruleset">,
  vmLoop: VmsLoop,
  { records }: Pick<RecordParts, "records">,
): PlacementChecks {
  const { hypervisor, store, replicas, definitions, ruleset } = host;
  const { inventory } = vmLoop;
  const definition = async (digest: string, recordHolder: NodeId): Promise<string | null> =>
    definitions.peek(digest)?.xml ??
    (await store.readDefinition(digest)) ??
    (await records.definition(digest)) ??
    (await replicas.definition(digest, null)) ??
    (await replicas.definition(digest, recordHolder));

  const firmware: FirmwareSync = new FirmwareSync({
    bus,
    vmLoop,
    config,
    stateDir: context.stateDir,
    logReason,
    unsavedUntil: firmwareUnsavedUntil,
    disk: drivers.firmwareDisk(),
    definitions: () => offers.firmware,
    logFailure: (error) => logFailure(error, "UEFI variables or TPM state could not be saved"),
  });
  const guard = new GuardWatch({
    guard: drivers.startGuard(),
    scripts: new ScriptInstaller({
      guard: drivers.startGuard(),
      wrapper: drivers.qemuImgWrapper(),
      test: drivers.daemonTest(settings.machines),
      logReason,
      logFailure: (error) => logFailure(error, "the start guard is not installed"),
    }),
    vmLoop,
    inventory,
    records,
    definitions,
    definition,
    config,
    loadGates: async () => {
      try {
        ruleset.require();
        await ruleset.load();
        return true;
      } catch (error) {
        logFailure(error, "the packet filter for VMs is not loaded");
        return false;
      }
    },
    logFailure: (error) => logFailure(error, "the start guard is not up to date"),
  });
  const offers = new OfferWatch({
    vmLoop,
    inventory,
    definitions,
    definition,
    firmware,
    resources: hypervisor.resources,
    runDir: context.runDir,
    ask: (node, xml) => askOffer(bus, node, xml),
    logFailure: (error) => logFailure(error, "the hosts' offers are not known"),
  });
  const images = new DefinitionImages({
    vmLoop,
    inventory,
    definitions,
    logFailure: (error) => logFailure(error, "the disks of the VMs' definitions are not known"),
  });
  return { firmware, guard, offers, images, definitionText: definition };
}

export function startPlacementChecks({ offers, guard, images, firmware }: PlacementChecks): void {
  offers.start();
  guard.start();
  images.start();
  firmware.start();
}

/** Leaves the guard running, because a start that is in flight needs it. */
export function stopPlacementChecks({ offers, images, firmware }: PlacementChecks): void {
  offers.close();
  images.close();
  firmware.close();
}

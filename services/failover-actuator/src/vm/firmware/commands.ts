/** Serves the firmware state (UEFI variables and TPM state) to other hosts and to operators' commands. */
import type { FirmwareContent } from "@quorate/contracts";
import type { Bus, BusSubscription } from "@quorate/runtime";
import type { FirmwareSync } from "./firmware-sync.ts";
import { contentFor } from "./rules.ts";

export function serveFirmware(bus: Bus, firmware: FirmwareSync): BusSubscription[] {
  const service = "failover-actuator";
  return [
    bus.serve(service, "machine-firmware", async ({ uuid, after }) => ({
      state: await firmware.stateAfter(uuid, after),
    })),
    bus.serve(service, "machine-firmware-index", async () => {
      await firmware.store.load();
      return { index: firmware.index };
    }),
    bus.serve(service, "machine-firmware-changed", ({ node, revision }) => {
      firmware.onRevision(node, revision);
      return {};
    }),
  ];
}

/** Returns a VM's firmware files for a backup, or undefined if it has none. Throws QuorateError. */
export async function exportFirmware(
  firmware: FirmwareSync,
  xml: string,
  which: "newest" | "stored",
): Promise<FirmwareContent[] | undefined> {
  const files = firmware.of(xml);
  if (files === null) return undefined;
  const state =
    which === "newest" ? (await firmware.collect(files)).state : await firmware.stateAfter(files.uuid, null);
  return state?.files;
}

/** Whether a rename may give the VM another file of UEFI variables: they are stored, or do not exist yet. */
export async function canMoveVariables(firmware: FirmwareSync, xml: string): Promise<boolean> {
  const files = firmware.of(xml);
  const nvram = files?.files.find(({ kind }) => kind === "nvram");
  if (files === null || nvram === undefined) return false;
  const { state, isCertain } = await firmware.collect(files);
  return state === null ? isCertain : contentFor(nvram, state.files)?.slot === nvram.slot;
}

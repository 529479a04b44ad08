/** Answers the requests for replicated disks. */
import { type Issuer, QuorateError, quotedForShell, type VmId } from "@quorate/contracts";
import type { Bus, BusSubscription } from "@quorate/runtime";
import { masterTerm } from "../commands/confirm-off.ts";
import type { VmComponents } from "../components.ts";
import { replicate } from "./replicate.ts";
import { unreplicate } from "./unreplicate.ts";
import { useCopy } from "./use-copy.ts";

export function serveReplication(bus: Bus, components: VmComponents): BusSubscription[] {
  const service = "failover-actuator";
  const { drbd } = components.replicated;
  return [
    bus.serve(service, "machine-replicate", (request) => replicate(bus, components, request)),
    bus.serve(service, "machine-unreplicate", (request) => unreplicate(components, request)),
    bus.serve(service, "machine-use-copy", (request) => useCopy(components, request)),
    bus.serve(service, "machine-restart", (request) => restart(components, request)),
    bus.serve(service, "replication-survey", async ({ directory, disks }) => {
      const [lacks, freeBytes] = await Promise.all([drbd.lacks(), drbd.freeBytesIn(directory)]);
      const sizes = lacks.length > 0 ? [] : await Promise.all(disks.map((disk) => drbd.sizeOf(disk)));
      return { lacks, freeBytes, sizes };
    }),
  ];
}

function restart(components: VmComponents, { vm, by }: { vm: VmId; by?: Issuer | undefined }) {
  masterTerm(components);
  const state = components.vmLoop.relocator.masterState?.table[vm]?.state;
  if (state?.name === "restarting") return {};
  if (state?.name !== "placed")
    throw new QuorateError(
      "MACHINE_BUSY",
      `${vm} cannot be restarted now.`,
      `See: quorate vm show ${quotedForShell(vm)}`,
    );
  components.vmLoop.toMaster({ kind: "move", vm, to: state.owner, isRestart: true, by });
  return {};
}

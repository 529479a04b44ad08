import type { Hypervisor } from "@quorate/host";
import type { Bus, BusSubscription } from "@quorate/runtime";
import { HostScreens } from "./host-screens.ts";

/** Serves the screens of this host's VMs to the consoles of all hosts. */
export function serveScreens(bus: Bus, hypervisor: Pick<Hypervisor, "live">): BusSubscription[] {
  const service = "failover-actuator";
  const screens = new HostScreens(bus.nodeId, hypervisor);
  return [
    bus.serve(service, "screen-open", async ({ vm }) => ({ id: await screens.open(vm) })),
    bus.serve(service, "screen-read", async ({ id }) => ({
      data: (await screens.read(id))?.toString("base64") ?? null,
    })),
    bus.serve(service, "screen-write", async ({ id, data }) => {
      await screens.write(id, Buffer.from(data, "base64"));
      return {};
    }),
    bus.serve(service, "screen-close", ({ id }) => {
      screens.close(id);
      return {};
    }),
    { unsubscribe: () => screens.closeAll() },
  ];
}

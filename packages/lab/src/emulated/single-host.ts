/** One emulated host on a network of its own, for a test or a person who needs only a kernel with storage drivers. */
import { holdSwitchAndDisks } from "../debian/debian-hosts.ts";
import { requireRoot } from "../lab.ts";
import { signalProcess } from "../processes.ts";
import { ipBatch } from "../switch.ts";
import { EmulatedHost, type EmulatedHostPlan } from "./emulated-host.ts";

const PORT = { name: "h2", mac: "02:00:00:00:00:02", bridge: "br0", address: "172.31.223.46" };

export type SingleHost = { host: EmulatedHost; stop(): Promise<void> };

export async function startSingleHost(
  root: string,
  disks: Pick<EmulatedHostPlan, "imageDisk"> = {},
): Promise<SingleHost> {
  requireRoot();
  const resources = await holdSwitchAndDisks();
  await ipBatch(resources.holder.pid, ["link set lo up", `link add ${PORT.bridge} up type bridge`]);
  const host = new EmulatedHost({ id: 2, name: "node-2", port: PORT, root, ...disks }, resources);
  const stop = async () => {
    await host.cutPower();
    signalProcess(resources.holder, "SIGKILL");
  };
  try {
    await host.boot();
  } catch (error) {
    await stop();
    throw error;
  }
  return { host, stop };
}

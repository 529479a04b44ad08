/** A scenario of nfs-guest.ts: nftables is flushed beside a quiet guest, and nobody answers the gate monitor. */
import { equal, ok } from "node:assert/strict";
import { storageLinkName } from "../../src/definition/vm-number.ts";
import { GateMonitor, type MonitoredState } from "../../src/gate-monitor/gate-monitor.ts";
import { define, destroy, disk, first, guestIo, holds, sh, start, until } from "./world.ts";

export async function flushed(path: string): Promise<void> {
  const vm = await define(disk(path));
  await start(vm);
  let states: Map<number, MonitoredState> | null = null;
  const monitor = new GateMonitor(first.context, "/run/world");
  await monitor.connect({ states: () => states, onMissingGate: () => {} });
  // A monitor that a failure left behind would isolate the VMs of all later scenarios.
  await using ending = new AsyncDisposableStack();
  ending.defer(() => monitor.end());
  equal(await sh("systemctl is-active quorate-gate-monitor"), "active\n");
  // A firewall with a NAT chain keeps the client's translation alive.
  const reload =
    "nft 'flush ruleset; table ip own { chain nat { type nat hook postrouting priority 0; masquerade; }; }'";
  const isIsolated = async () => (await sh("ip -brief link")).includes("quorate-drop");
  const isLinkUp = async () => (await sh("ip -brief link show up")).includes(storageLinkName(vm.number));
  await until("the monitor to know the gate", async () =>
    (await sh("cat /run/world/gate-monitor/state || true")).includes(String(vm.user)),
  );
  await first.closeGate(vm);
  await until("the isolation", async () => !(await isLinkUp()));
  await sh(reload);
  await guestIo(vm, "aio_write -P 2 0 256k");
  await until("TCP to repeat the write in vain", async () =>
    /backoff:[3-9]/.test(await sh(`nsenter --net=/run/quorate-storage/${vm.number}.net ss -Hti`)),
  );
  ok(await holds(path, 1));
  states = new Map([[vm.number, "owned"]]);
  await until("the isolation to end", async () => !(await isIsolated()));
  await sh("nft delete table ip own");
  await first.open(vm);
  await first.storage.reconnect(vm);
  await guestIo(vm, "aio_flush");
  ok(await holds(path, 2));
  // Under emulation the monitor takes the whole CPU while a gate is closed, and the release runs at low priority.
  await ending.disposeAsync();
  await destroy(vm);
}

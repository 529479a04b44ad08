/** The faults and the operators' commands of a random run. Each fault ends by itself. */
import { withEnd } from "../../../src/replication/records.ts";
import type { Host } from "./host.ts";
import type { World } from "./world.ts";

/** Returns the function that ends the fault, if it lasts. */
type Fault = (world: World, host: Host) => (() => void) | void;

const reboot: Fault = (world, host) => {
  host.powerOff();
  return () => world.powerOn(host);
};

const unlink: Fault = (world, host) => {
  world.unlinked.add(host);
  host.drbd.link?.cut();
  return () => world.unlinked.delete(host);
};

const isolate: Fault = (_world, host) => {
  host.isIsolated = true;
  host.rejoin();
  return () => {
    host.isIsolated = false;
    host.rejoin();
  };
};

export const FAULTS: Record<string, Fault> = {
  reboot,
  unlink,
  isolate,
  partition(world, host) {
    const ends = [unlink(world, host), isolate(world, host)];
    return () => {
      for (const end of ends) end?.();
    };
  },
  resetConnection: (_world, host) => host.drbd.link?.cut(),
  crash(_world, host) {
    host.crash();
    return () => host.start();
  },
  restart(_world, host) {
    host.crash();
    host.start();
  },
  freeze(_world, host) {
    if (host.state !== null) host.frozen ??= [];
    host.sendReport();
    return () => host.thaw();
  },
  blackout(world) {
    for (const host of world.hosts) {
      host.powerOff();
      world.sim.after(world.sim.betweenUs(500, 10_000), () => world.powerOn(host));
    }
  },
  shutDownHost(world, host) {
    host.shutDown();
    return () => world.powerOn(host);
  },
  shutDownCluster(world) {
    const { sim, vm, hosts } = world;
    vm.isWanted = false;
    vm.stop();
    for (const host of hosts) {
      sim.runFor(sim.betweenUs(1, 300));
      host.shutDown();
      sim.after(sim.betweenUs(500, 10_000), () => world.powerOn(host));
    }
    vm.isWanted = true;
  },
  storeOutage({ store }) {
    store.outages += 1;
    return () => {
      store.outages -= 1;
    };
  },
  failDisk(world, host) {
    world.failDisk(host);
    return () => {
      host.drbd.isDiskBroken = false;
    };
  },
  failFlush({ sim }, { drbd }) {
    drbd.failingFlush = sim.pick(drbd.volumes) ?? null;
    return () => {
      Object.assign(drbd, { failingFlush: null, isDiskBroken: false });
    };
  },
  loseMetadata(world, host) {
    if (world.sim.chance(0.85)) return;
    const end = reboot(world, host);
    host.drbd.meta = null;
    return end;
  },
  disconnectPolitely: (_world, host) => host.drbd.disconnectPolitely(),
  connectByHand: (_world, host) => host.drbd.connectByHand(),
  restartVm: ({ vm }) => vm.stop(),
  stopVm({ vm }) {
    vm.isWanted = false;
    vm.stop();
    return () => {
      vm.isWanted = true;
    };
  },
  migrate: ({ vm }) => vm.migrate(),
  migrateWithFault(world, host) {
    world.vm.migrate();
    world.sim.runFor(world.sim.betweenUs(50, 2500));
    return world.sim.pick(Object.values(FAULTS))?.(world, host);
  },
  replace(world, host) {
    const keep = world.copyOf(host);
    if (keep === undefined || host.report?.isUsable !== true || world.store.latest.end !== undefined) return;
    world.replace(keep, world.sim.pick([null, ...world.hosts.filter((other) => other !== host)]) ?? null);
  },
  end(world) {
    if (world.sim.chance(0.1) && world.store.latest.end === undefined) world.change(withEnd);
  },
};

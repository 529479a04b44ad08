/** Events on the storage test bed that must cost no VM its memory. */
import { setTimeout as sleep } from "node:timers/promises";
import { TOKEN_MS } from "./cluster.ts";
import type { EmulatedHost } from "./emulated-host.ts";
import { CUT, type HostFault, killService, POWER_CUT, withQuickReadmission } from "./faults.ts";
import { SLOWDOWN } from "./slow-time.ts";
import type { StorageBed } from "./storage-bed.ts";
import type { WriterVm } from "./writer-vm.ts";

export type Disturbance = {
  readonly name: string;
  /** `host` runs the VMs. Resolves, with the host that should run them afterwards, when the disturbance has ended. */
  run(bed: StorageBed, host: EmulatedHost, vms: readonly WriterVm[]): Promise<EmulatedHost>;
};

export const tokens = (count: number) => sleep(count * TOKEN_MS * SLOWDOWN);

const STORAGE_BLIP: Disturbance = {
  name: "storage-blip",
  async run(bed, host) {
    await bed.disconnect(host, ["storage"]);
    await tokens(1);
    await bed.reconnect(host);
    return host;
  },
};

/** Every lease expires, and no side has the votes to start the VMs elsewhere. */
export const LOST_QUORUM: Disturbance = {
  name: "lost-quorum",
  async run(bed, host) {
    for (const each of bed.hosts) await bed.disconnect(each, ["cluster"]);
    await tokens(2.5);
    await Promise.all(bed.hosts.map((each) => bed.reconnect(each)));
    return host;
  },
};

const SERVER_RESTART: Disturbance = {
  name: "server-restart",
  async run(bed, host, vms) {
    for (const script of new Set(vms.flatMap(({ storage }) => storage.restartServer ?? [])))
      await bed.server.run(script);
    return host;
  },
};

export const KILL_ACTUATOR: Disturbance = {
  name: "kill-actuator",
  async run(_, host) {
    await killService(host, "failover-actuator");
    await tokens(1);
    return host;
  },
};

/** The other host fails, and returns once the replicated disks go on with one copy. */
function peerFailure(fault: HostFault): Disturbance {
  return {
    name: `peer-${fault.name}`,
    async run(bed, host, vms) {
      const peer = bed.other(host);
      await fault.begin(bed, peer);
      await tokens(1);
      const sinceMs = Date.now();
      await Promise.all(vms.map((vm) => vm.untilWrites(host, sinceMs)));
      await fault.end(bed, peer, vms);
      return host;
    },
  };
}

export const PEER_POWER_CUT = peerFailure(POWER_CUT);
/** To the VMs' host, this is the death of its peer, and it ends sooner than a power cut. */
export const PEER_CUT = peerFailure(withQuickReadmission(CUT));

export const MIGRATION: Disturbance = {
  name: "migration",
  async run(bed, host, vms) {
    const target = bed.other(host);
    for (const { name } of vms) await host.run(`quorate vm move ${name} ${target.id}`);
    return target;
  },
};

export const DISTURBANCES = [
  STORAGE_BLIP,
  LOST_QUORUM,
  SERVER_RESTART,
  KILL_ACTUATOR,
  PEER_POWER_CUT,
  PEER_CUT,
  MIGRATION,
];

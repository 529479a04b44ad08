/** The ways in which a host of the storage test bed fails, and how each ends. */
import type { EmulatedHost } from "./emulated-host.ts";
import type { StorageBed } from "./storage-bed.ts";
import type { WriterVm } from "./writer-vm.ts";

export type HostFault = {
  readonly name: string;
  begin(bed: StorageBed, host: EmulatedHost): Promise<unknown> | void;
  end(bed: StorageBed, host: EmulatedHost, vms: readonly WriterVm[]): Promise<unknown> | void;
};

/** The host's kernel keeps the guest's last write, and sends it again for as long as it may. */
export const CUT: HostFault = {
  name: "cut",
  begin: (bed, host) => bed.disconnect(host, ["cluster", "storage"]),
  end: (bed, host) => bed.reconnect(host),
};

/** The host still reaches the storage. */
export const CLUSTER_CUT: HostFault = {
  name: "cluster-cut",
  begin: (bed, host) => bed.disconnect(host, ["cluster"]),
  end: (bed, host) => bed.reconnect(host),
};

/** All of Quorate hangs while the guest runs on and the storage is in reach, so only the fence stops its writes. */
export const HANG: HostFault = {
  name: "hang",
  begin: (_, host) => host.run("echo 1 > /sys/fs/cgroup/system.slice/quorate.service/cgroup.freeze"),
  end: (_, host) => host.run("echo 0 > /sys/fs/cgroup/system.slice/quorate.service/cgroup.freeze"),
};

const FREEZE: HostFault = {
  name: "freeze",
  begin: (_, host) => host.freeze(),
  end: (_, host) => host.thaw(),
};

export const POWER_CUT: HostFault = {
  name: "power-cut",
  begin: (_, host) => host.cutPower(),
  async end(_, host, vms) {
    await host.boot();
    for (const vm of vms) vm.listen(host);
  },
};

/**
 * A host that keeps failing waits up to 32 tokens for its readmission, which would double the duration of a series. The
 * master's quorum-evaluator forgets the earlier failures when it crashes.
 */
export function withQuickReadmission(fault: HostFault): HostFault {
  return {
    ...fault,
    async end(bed, host, vms) {
      await killService(bed.other(host), "quorum-evaluator");
      await fault.end(bed, host, vms);
    },
  };
}

export async function killService(host: EmulatedHost, service: string): Promise<void> {
  await host.run(`kill -KILL "$(cut -d ' ' -f 1 /run/quorate/pids/${service}.pid)"`);
}

export const HOST_FAULTS = [CUT, HANG, CLUSTER_CUT, FREEZE, POWER_CUT];

import type { HostContext } from "../../tools/host-context.ts";
import type { LocalDisk } from "./definitions.ts";
import { DrbdHost } from "./drbd-host.ts";
import { drbdLacks, freeBytesIn, replicatedSizeOf } from "./survey.ts";

/** What replicated disks need of a host. */
export interface Drbd {
  readonly resources: Pick<DrbdHost, keyof DrbdHost>;
  lacks(): Promise<string[]>;
  freeBytesIn(directory: string): Promise<number | null>;
  sizeOf(disk: LocalDisk): Promise<number>;
}

export function createRealDrbd(host: HostContext, stateDirectory: string, onChange: () => void): Drbd {
  return {
    resources: new DrbdHost(host, stateDirectory, onChange),
    lacks: () => drbdLacks(host),
    freeBytesIn: (directory) => freeBytesIn(host, directory),
    sizeOf: (disk) => replicatedSizeOf(host, disk),
  };
}

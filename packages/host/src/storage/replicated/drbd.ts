import type { HostContext } from "../../tools/host-context.ts";
import { inHostMounts } from "../../tools/host-mounts.ts";
import { CopyData } from "./copy-data.ts";
import type { LocalDisk } from "./definitions.ts";
import { DrbdHost } from "./drbd-host.ts";
import { EncryptionProbe } from "./encryption-probe.ts";
import { Ipsec } from "./ipsec.ts";
import { freeLeakedClusters } from "./leaked-clusters.ts";
import { RunningDomain } from "./running-domain.ts";
import { type CopyFile, drbdLacks, freeBytesIn, isDirectory, replicatedSizeOf, roomOf } from "./survey.ts";

/** What replicated disks need of a host. */
export interface Drbd {
  readonly resources: Pick<DrbdHost, keyof DrbdHost>;
  readonly data: Pick<CopyData, keyof CopyData>;
  readonly ipsec: Pick<Ipsec, keyof Ipsec>;
  readonly probe: Pick<EncryptionProbe, keyof EncryptionProbe>;
  lacks(): Promise<string[]>;
  isDirectory(path: string): Promise<boolean>;
  freeBytesIn(directory: string, copies: readonly CopyFile[]): Promise<number | null>;
  roomOf(path: string, copies: readonly CopyFile[]): ReturnType<typeof roomOf>;
  /** `number` is the VM's. */
  freeLeakedClusters(device: string, number: number): Promise<boolean>;
  sizeOf(disk: LocalDisk, guestBytes?: number): Promise<number>;
  /** A VM that runs under the libvirt at `uri`. */
  domain(uri: string, uuid: string): RunningDomain;
}

export function createRealDrbd(context: HostContext, stateDirectory: string, onChange: () => void): Drbd {
  const host = inHostMounts(context);
  return {
    resources: new DrbdHost(host, stateDirectory, onChange),
    data: new CopyData(host),
    // A container has its own ip and nft, and the host's network.
    ipsec: new Ipsec(context),
    probe: new EncryptionProbe(),
    lacks: () => drbdLacks(host),
    isDirectory: (path) => isDirectory(host, path),
    freeBytesIn: (directory, copies) => freeBytesIn(host, directory, copies),
    roomOf: (path, copies) => roomOf(host, path, copies),
    freeLeakedClusters: (device, number) => freeLeakedClusters(host, device, number),
    sizeOf: (disk, guestBytes) => replicatedSizeOf(host, disk, guestBytes),
    domain: (uri, uuid) => new RunningDomain(context, uri, uuid),
  };
}

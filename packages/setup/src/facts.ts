/** What is known of a host by having looked. Everything else in this package is decided from it. */
import type { ConfigRef, FeatureInUse, FencingNote, NodeId } from "@quorate/contracts";

export interface HostInterface {
  name: string;
  mtu: number;
  isUp: boolean;
  /** A cable, or a port of a bridge, that carries frames. */
  hasCarrier: boolean;
  mac: string;
  /** Without those of the link and of the host alone. */
  addresses: { address: string; prefixLength: number }[];
}

export interface Listener {
  protocol: "tcp" | "udp";
  address: string;
  port: number;
  program: string | null;
}

export interface Unit {
  isThere: boolean;
  isActive: boolean;
  isEnabled: boolean;
}

/** The state folder: nothing; what `quorate init` leaves; or that of a node that has run, and may have voted. */
export interface NodeMemory {
  kind: "none" | "fresh" | "used";
  node: number | null;
  /** What the node runs on, or will begin with. */
  document: string | null;
  /** Of that document. */
  ref: ConfigRef | null;
}

export interface ClusterStatus {
  summary: string;
  cluster: string;
  node: number;
  leader: number | null;
  members: number[];
  holdsAddress: boolean;
  service: string;
  /** Of the documents that the other nodes had when they were last heard. */
  heard: ConfigRef[];
  degraded: { code: string; message: string; remedy: string | null; node?: number }[];
  featuresInUse?: FeatureInUse[];
  /** Gaps in the fencing of VMs. During an upgrade they are not listed as degraded, which would stop it. */
  fencingNotes?: FencingNote[];
}

export interface HostFacts {
  hostName: string;
  /** Of the running kernel: two names with one boot are one host. */
  bootId: string;
  system: { id: string; version: string; name: string };
  architecture: string;
  /** Of the clock of the machine that looks. */
  clockAheadMs: number;
  interfaces: HostInterface[];
  listeners: Listener[];
  /** By name, without `.service`. */
  units: Record<string, Unit>;
  /** Free kilobytes below a folder. */
  roomKb: Record<string, number>;
  /** Of Quorate; null: it is not installed. */
  version: string | null;
  /** By its Debian package, and not by a folder that was copied there. */
  isPackaged: boolean;
  /**
   * Versions that an upgrade has laid there: the package before, and the next; and the folder that the host ran from before
   * it had a package.
   */
  packages: Record<"before" | "next" | "folder", string | null>;
  /** With the version before it could go on with a key of its own. */
  couldGoBackWithKeys: boolean;
  /** The features of the saved package; a version that ran from a directory has none. */
  featuresBefore: string[];
  /** Processes of the node that run other files than those that are installed. */
  oldPrograms: string[];
  /** Virtual machines that run here, by name. */
  machines: string[];
  /** Tells one set of keys from another, and nothing of them. */
  keys: string | null;
  /** The same on all hosts of one cluster, whatever becomes of its keys, and on no other. */
  clusterMark: string | null;
  /** The certificate that all hosts have, and its authority, as PEM. */
  certificates: string;
  /** The operator's own for the console, as PEM; empty where there is none. */
  consoleCertificate: string;
  /** Public halves of all own keys that this host has made as some node, oldest first. */
  hostKeys: { node: NodeId; key: string }[];
  nodeEnv: number | null;
  memory: NodeMemory;
  /** Of all nodes that were ever in a document that it still has. */
  nodeIds: number[];
  /** /etc/quorate/cluster.conf */
  file: string | null;
  /** /etc/hosts: a node list may have names, and the hosts look them up there alone. */
  hostsFile: string;
  /** The names by which ssh reached the nodes when they were set up, by address. */
  sshNames: Record<string, string>;
  /** The MAC of who answers for the cluster address, the host itself aside. */
  claim: string | null;
  status: ClusterStatus | null;
}

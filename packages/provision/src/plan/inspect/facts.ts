/** The facts that are gathered by inspecting a host. Everything else in this package is decided from them. */
import type { ConfigRef, Family, FeatureInUse, FencingNote, NodeId } from "@quorate/contracts";

export interface InterfaceAddress {
  address: string;
  prefixLength: number;
  /**
   * A dynamic address expires, like one from DHCP or a router's advertisement. A floating one looks like those that
   * keepalived and Pacemaker move: it is a further address in its network, or has no network.
   */
  kind: "static" | "dynamic" | "floating";
}

export interface HostInterface {
  name: string;
  /** "virtual" has no cable of its own: a tunnel, a tap or a dummy. Network cards, bonds and VLANs are "plain". */
  kind: "plain" | "bridge" | "openvswitch" | "macvtap" | "virtual";
  /** The interfaces that it sends through: the ports of a bridge or a bond, or the parent of a VLAN. */
  lower: string[];
  mtu: number;
  isUp: boolean;
  /** Whether the cable, or a port of the bridge, has a link. */
  hasCarrier: boolean;
  mac: string;
  /** Only addresses of global scope, not link-local or host-local ones. */
  addresses: InterfaceAddress[];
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

/**
 * The contents of the state directory. "none" is empty, "fresh" is what `quorate init` leaves, and "used" belongs to a
 * node that has run and may have voted.
 */
export interface NodeState {
  kind: "none" | "fresh" | "used";
  node: number | null;
  /** The configuration that the node runs on, or will start with. */
  document: string | null;
  /** The revision of that configuration. */
  ref: ConfigRef | null;
}

/** What a node says about itself over the bus, as another host's `quorate status` passes it on. */
export interface NodeAnswer extends NodeFaults {
  node: number;
  /** False if it is silent on the bus, or its supervisor is restarting. */
  answers: boolean;
}

export type NodeFaults = Pick<
  ClusterStatus,
  "degraded" | "startGuardGap" | "migrationGap" | "snapshotGap" | "renewalGaps"
>;

export interface ClusterStatus {
  summary: string;
  cluster: string;
  node: number;
  leader: number | null;
  members: number[];
  holdsAddress: boolean;
  service: string;
  /** The config revisions that the other nodes had when they were last heard. */
  heard: ConfigRef[];
  degraded: { code: string; message: string; remedy: string | null; node?: number }[];
  featuresInUse?: FeatureInUse[];
  /** Gaps in the fencing of VMs. During an upgrade they are not listed as degraded, which would stop it. */
  fencingNotes?: FencingNote[];
  /** Why the start guard is not in force, with the remedy. */
  startGuardGap?: string | undefined;
  migrationGap?: string | undefined;
  snapshotGap?: string | undefined;
  /** What the processes that renew leases lack, each with its cause and remedy. */
  renewalGaps?: { name: string; detail: string }[];
  others?: NodeAnswer[];
}

export interface HostFacts {
  hostName: string;
  /** The running kernel's boot id. Two names with the same boot id are the same host. */
  bootId: string;
  system: { name: string; family: Family };
  /** By Debian's name. */
  architecture: string;
  packageFormat: "deb" | "rpm" | null;
  /** The minor version of glibc 2, or 0 for another C library. */
  glibcMinor: number;
  /** What the host needs before Quorate is installed, and lacks. By the names of Debian's packages. */
  missing: string[];
  firewall: "firewalld" | "ufw" | null;
  /** The interface of the default route. */
  defaultDevice: string | null;
  /** How far the host's clock is ahead of the inspecting computer's. */
  clockAheadMs: number;
  interfaces: HostInterface[];
  listeners: Listener[];
  /** The systemd units, by name without `.service`. */
  units: Record<string, Unit>;
  /** The free space in kilobytes, by directory. */
  freeKb: Record<string, number>;
  /** The version of Quorate's package, or null if that is not fully installed. */
  version: string | null;
  /** The versions of the previous and the next package that an upgrade has stored on the host. */
  packages: Record<"before" | "next", string | null>;
  /** The features of the previous package. */
  featuresBefore: string[];
  /** The node's processes that still run a binary other than the installed one. */
  oldPrograms: string[];
  /** The names of the VMs that run on this host. */
  machines: string[];
  /** The version of the DRBD module on disk, which a boot loads. Null unless the host has a copy of a replicated disk. */
  drbdModule: string | null;
  /** The host has replicated disks, but not dmsetup or the module dm-delay. */
  lacksMapper: boolean;
  /** The bridges on which the kernel runs STP, with the time for which it holds a new port back. */
  stpBridges: { name: string; delayS: number }[];
  /** A digest that identifies the set of keys without revealing them. */
  keys: string | null;
  /** A digest that identifies the cluster. It is the same on all its hosts, and survives key rotation. */
  clusterMark: string | null;
  /** The certificate that all hosts share, and its CA certificate, as PEM. */
  certificates: string;
  /** The operator's certificate for the console as PEM, or an empty string. */
  consoleCertificate: string;
  /** Which other kinds of secrets the host has: `notify` and `libvirt`. */
  secrets: string[];
  /** The public halves of all host keys that this host has generated, under any node id, oldest first. */
  hostKeys: { node: NodeId; key: string }[];
  nodeEnv: number | null;
  memory: NodeState;
  /** The ids of all nodes in any config revision that the host still has. */
  nodeIds: number[];
  /** The content of /etc/quorate/cluster.conf. */
  file: string | null;
  /** The content of /etc/hosts, which is the only place where the hosts resolve names in the node list. */
  hostsFile: string;
  /** The names by which ssh reached the nodes when they were set up, by address. */
  sshNames: Record<string, string>;
  /** The MAC address of any other computer that answers for the cluster address. */
  claim: string | null;
  status: ClusterStatus | null;
}

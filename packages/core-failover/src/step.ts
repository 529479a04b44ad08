import type { ClusterIp, NodeId, RoutingChanges, RoutingResult } from "@quorate/contracts";
import type { StepError } from "@quorate/core-step";

/** Identifies one decision of the quorum-evaluator. Grant names only ever increase. */
export interface GrantName {
  term: number;
  generation: number;
}

export function compareGrantNames(left: GrantName | null, right: GrantName | null): number {
  if (left === null || right === null) return (left === null ? 0 : 1) - (right === null ? 0 : 1);
  return left.term - right.term || left.generation - right.generation;
}

/** The two files that a master writes: the managed service's lock file and the `relocated` marker. */
export type FileName = "lock" | "marker";

/** An operation for the shell to perform. The shell returns one outcome for each, in any order. */
export type Step =
  | { kind: "load-gate"; ips: ClusterIp[] }
  | { kind: "renew-gate"; addresses: string[]; leaseEndUs: number; permitUs: number }
  /** Creates the permit that the next renewal needs. It opens nothing. */
  | { kind: "prepare-gate"; permitUs: number }
  | { kind: "shut-gate" }
  | { kind: "inspect-gate" }
  /** Stores which grant closed the gate, so that a restarted failover-actuator does not reopen it. */
  | { kind: "persist-closed"; closed: GrantName }
  | { kind: "inspect-address"; ip: ClusterIp }
  | { kind: "probe-address"; ip: ClusterIp; waitUs: number }
  /** Checks whether the ping target answers. */
  | { kind: "ask-witness"; ip: ClusterIp; waitUs: number }
  | { kind: "add-address"; ip: ClusterIp; validSeconds: number }
  | { kind: "refresh-address"; ip: ClusterIp; validSeconds: number }
  | { kind: "remove-address"; ip: ClusterIp }
  | ({ kind: "change-routes" } & RoutingChanges)
  | { kind: "announce"; ip: ClusterIp }
  /** Listens for ARP packets in which another computer claims one of these addresses. */
  | { kind: "watch-claims"; ips: ClusterIp[] }
  | { kind: "inspect-carrier"; device: string }
  | { kind: "inspect-file"; file: FileName }
  | { kind: "write-file"; file: FileName; term: number; node: number }
  | { kind: "remove-file"; file: FileName }
  /**
   * Waits until the VMs of failed hosts have been ordered to start elsewhere, for two tokens at most. The marker is
   * written afterwards.
   */
  | { kind: "relocate"; term: number }
  | { kind: "inspect-service" }
  | { kind: "start-service" }
  | { kind: "stop-service"; graceUs: number }
  /** Asks that node's power device whether it is off. */
  | { kind: "ask-power"; node: NodeId }
  | { kind: "cut-power"; node: NodeId }
  | { kind: "check-readiness"; targets: { address: string; port: number }[]; timeoutUs: number };

export type Carrier = "up" | "down" | "missing";

export type FileState =
  { kind: "absent" } | { kind: "foreign" } | { kind: "ours"; term: number; node: number };

export type GateRefusal =
  | "permit-expired"
  | "lease-too-short"
  | "extended"
  | "lease-passed"
  | "not-loaded"
  /** The gate was closed or reloaded while the renewal was in flight. */
  | "overtaken"
  | "timed-out"
  | "tool-failed";

export type StepOutcome =
  | { kind: "done" }
  | { kind: "failed"; error: StepError }
  | { kind: "renewed"; leaseEndUs: number }
  | { kind: "refused"; refusal: GateRefusal; message: string }
  | { kind: "shut-confirmed" }
  | { kind: "shut-unconfirmed"; message: string }
  | {
      kind: "gate-seen";
      intact: boolean;
      differences: string[];
      open: { address: string; remainingUs: number }[];
      /** The gate also blocks raw Ethernet frames, such as a gratuitous ARP that a process sends. */
      holdsRawFrames: boolean;
    }
  | { kind: "address-seen"; present: boolean; devices: string[]; validSeconds: number | null }
  | ({ kind: "routes-seen" } & RoutingResult)
  /** `foreignMac` is the MAC address that answered, or null if none did. */
  | { kind: "probed"; foreignMac: string | null }
  /** `isThere` is true if the ping target answered. */
  | { kind: "witness-asked"; isThere: boolean }
  | { kind: "carrier-seen"; carrier: Carrier }
  | { kind: "file-seen"; state: FileState }
  | { kind: "service-seen"; state: "stopped" | "running" | "failed"; message: string }
  | { kind: "power-seen"; isOff: boolean }
  | { kind: "readiness-seen"; ready: boolean; message: string };

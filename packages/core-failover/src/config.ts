import type { ClusterConfig, ClusterIp, NodeId } from "@quorate/contracts";
import { backOffUs, SECOND_US } from "@quorate/core-step";

/** The part of the cluster's configuration that the failover-actuator needs. */
export interface FailoverConfig {
  nodeId: NodeId;
  /** The token (T), in microseconds. */
  tokenUs: number;
  /** Sorted by address. */
  clusterIps: ClusterIp[];
  ports: number[];
  /** The managed service, or null if there is none. `identity` changes whenever any of its settings changes. */
  service: { identity: string; startTimeoutUs: number; stopTimeoutUs: number } | null;
  /** The peer in a two-node cluster that is fenced by power devices. Null in any other cluster. */
  otherHost: NodeId | null;
  /** Whether automatic failover was off when the configuration was read. The first grant overrides this. */
  disarmed: boolean;
}

export function failoverConfigOf(config: ClusterConfig, nodeId: NodeId, disarmed: boolean): FailoverConfig {
  const managed = config.managedService;
  return {
    nodeId,
    tokenUs: config.tokenMs * 1000,
    clusterIps: [...config.clusterIps].sort((left, right) => (left.address < right.address ? -1 : 1)),
    ports: [...config.ihttpdPorts],
    service:
      managed.kind === "none"
        ? null
        : {
            identity: JSON.stringify(managed),
            startTimeoutUs: managed.startTimeoutMs * 1000,
            stopTimeoutUs: managed.stopTimeoutMs * 1000,
          },
    otherHost:
      config.twoNode === undefined ? null : (config.nodes.find(({ id }) => id !== nodeId)?.id ?? null),
    disarmed,
  };
}

/** A service that was ready once and has not answered for this long counts as hung and is restarted. */
export function hungAfterUs(tokenUs: number): number {
  return Math.max(10 * SECOND_US, 10 * tokenUs);
}

/**
 * A start that takes this long counts as hung and is repeated. The limit doubles with each consecutive failure, so that
 * a slow service eventually gets enough time.
 */
export function hungStartUs(startTimeoutUs: number, streak: number): number {
  return startTimeoutUs * 4 * 2 ** Math.min(streak, 6);
}

/**
 * A service that fails this often within the window makes the node ineligible, so that it hands over if another node
 * can serve.
 */
export const SERVICE_FAILURES_LIMIT = 3;
export const SERVICE_FAILURES_WINDOW_US = 60 * SECOND_US;

/** Returns the delay before the next start after `streak` consecutive failures. */
export function serviceBackOffUs(streak: number): number {
  return streak <= 1 ? 0 : backOffUs(SECOND_US / 2, 30 * SECOND_US, streak - 2);
}

/** How long another computer's claim to the address is remembered. */
export const CLAIM_MEMORY_US = 10 * SECOND_US;

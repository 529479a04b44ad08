import type { ClusterConfig, ErrorCode, NodeId } from "@quorate/contracts";
import type { ConfDocument } from "@quorate/corosync-conf";
import type { HostFacts } from "./inspect/facts.ts";
import type { ClusterPorts } from "./ports.ts";

/** The cluster that the user asked for. */
export interface ClusterSpec {
  /** The hosts in command-line order, which determines their node ids. */
  hosts: readonly HostSpec[];
  address: string | null;
  /** Null selects the prefix length of the hosts' network. */
  prefixLength: number | null;
  service: string | null;
  /** The ports of the managed service. */
  ports: readonly number[];
  /** The ports on which the nodes reach each other. */
  clusterPorts: ClusterPorts;
  clusterName: string;
  tokenMs: number | null;
  /** The networks of the rings beyond ring 0, as in `10.0.9.0/24`. Null leaves the rings as they are. */
  rings: readonly string[] | null;
  /** The user has not named `rings`, so one that does not work is left out instead of refused. */
  areRingsOptional?: true;
  /** An existing configuration to use instead of a generated one. */
  file: GivenFile | null;
}

export interface HostSpec {
  name: string;
  /** Whether the host only votes and never becomes master. */
  isVoter: boolean;
}

/** An obstacle or a warning. */
export interface Finding {
  code: ErrorCode;
  host: string | null;
  what: string;
  remedy: string;
  /** A fatal finding stops the command before it changes anything. */
  isFatal: boolean;
  /** The host whose port cannot be reached. */
  closedOn?: string;
  /** The ring beyond ring 0 whose probe has failed. */
  ring?: number;
}

export type Hosts = ReadonlyMap<string, HostFacts>;

/** A configuration file that was read and validated on the computer where the command runs. */
export interface GivenFile {
  name: string;
  document: ConfDocument;
  config: ClusterConfig;
}

export interface Cluster {
  /** The text of cluster.conf. */
  document: string;
  config: ClusterConfig;
  members: readonly { host: string; node: NodeId; address: string }[];
  /** Whether any host has already run. The cluster's existing configuration and keys then apply. */
  hasBegun: boolean;
  /** The configuration that is in force, if `document` is to replace it with one that has other rings. */
  replaces?: { digest: string; config: ClusterConfig };
}

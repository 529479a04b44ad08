import type { ReferenceKey } from "./types.ts";
import { numbered, PORT } from "./types.ts";

const TIMEOUT = { kind: "duration", minimum: 100, maximum: 3_600_000, secondsBelow: 1000 } as const;

/** Keys of the sections that corosync doesn't know, except those that have a file of their own. */
export const OWN_KEYS: readonly ReferenceKey[] = [
  {
    section: "cluster_ip",
    key: "address",
    type: { kind: "address" },
    use: "honoured",
    defaultDescription: "none: needed in each section",
    description: "An address that only the master answers for. One section for each address.",
  },
  {
    section: "cluster_ip",
    key: "CloudIpDev",
    also: ["device"],
    type: { kind: "interface" },
    use: "honoured",
    default: "vmbr0",
    description:
      "Interface that carries the address, the same on every node. Its carrier is a condition for being master.",
  },
  {
    section: "cluster_ip",
    key: "CloudMask",
    also: ["mask", "prefix"],
    type: { kind: "mask" },
    use: "honoured",
    defaultDescription: "32 for IPv4, 128 for IPv6",
    description: "Mask of the address: a length (24) or, for IPv4, a dotted mask (255.255.255.0).",
    tradeOff:
      "With the default the address adds no route; the interface's own network address does that. A shorter mask makes the address a source for that network too.",
  },
  {
    section: "cluster_ip",
    key: "witness",
    type: { kind: "address" },
    use: "honoured",
    defaultDescription: "none",
    description:
      "Another computer on the network of the address, a gateway mostly. A host that gets no answer from it can't serve the address, so the role goes to one that does.",
    tradeOff:
      "Needed only with two hosts: with three or more they see among themselves whose port is silent. A wrong one makes each election a token longer.",
  },
  {
    section: "cluster_ip",
    key: "gateway",
    type: { kind: "gateway" },
    use: "honoured",
    defaultDescription: "none",
    description:
      "Router for what is sent from this address, in place of the host's default route. The host's own traffic is not affected.",
  },
  {
    section: "cluster_ip.route",
    key: "to",
    type: { kind: "destination" },
    use: "honoured",
    defaultDescription: "none: needed in each section",
    description:
      "Where the route leads. It must not contain a node, the witness, storage or the address of a VM's probe. `default` is for hosts without a default route.",
    tradeOff: "The master's connections to there come from the cluster address, so they break when it moves.",
  },
  {
    section: "cluster_ip.route",
    key: "via",
    also: ["gateway"],
    type: { kind: "gateway" },
    use: "honoured",
    defaultDescription: "the address's `gateway`",
    description: "Router on the interface of the address.",
  },
  {
    section: "ihttpd",
    key: "count",
    type: { kind: "integer", minimum: 0, maximum: 64 },
    use: "honoured",
    defaultDescription: "the number of ports given",
    description: "How many ports the managed service answers on.",
  },
  {
    section: "ihttpd",
    key: "port0 … portN-1",
    family: /^port(0|[1-9][0-9]?)$/,
    numbered: numbered("port#", 10),
    type: PORT,
    use: "honoured",
    defaultDescription: "none",
    description: "A TCP port of the managed service, on the cluster address.",
    formula:
      "A new master waits until each of them accepts connections; a service that doesn't become ready three times in a minute gives the role away.",
  },
  {
    section: "managed_service",
    key: "unit",
    type: {
      kind: "pattern",
      name: "a systemd unit",
      pattern: /^[A-Za-z0-9:_@][A-Za-z0-9:_.\\@-]{0,254}$/,
      rule: "as systemctl takes it",
    },
    use: "honoured",
    defaultDescription: "none",
    description: "The service that runs only on the master, as a systemd unit. Either this or `command`.",
    tradeOff: "The unit must not be enabled to start at boot.",
  },
  {
    section: "managed_service",
    key: "command",
    type: { kind: "command" },
    use: "honoured",
    defaultDescription: "none",
    description:
      "The service that runs only on the master, as a command in the foreground, given to /bin/sh -c.",
    tradeOff:
      "It cannot contain a {, which in this grammar starts a section; put such a command into a script.",
  },
  {
    section: "managed_service",
    key: "start_timeout",
    type: TIMEOUT,
    use: "honoured",
    default: "30000",
    description: "How long the service may take until it answers on its ports.",
    tradeOff:
      "Shorter notices a hanging start sooner. Shorter than a real start takes, other nodes are tried first, each with twice the time of the one before; the last one begins anew after four times this, and gives each further start twice as long.",
  },
  {
    section: "managed_service",
    key: "stop_timeout",
    type: TIMEOUT,
    use: "honoured",
    default: "10000",
    description: "How long the service may take to end before it is killed.",
    tradeOff:
      "The address is closed first and doesn't wait for this; only the service's next start elsewhere may meet a late rest of it.",
  },
  {
    section: "bus",
    key: "route_port",
    type: PORT,
    use: "honoured",
    default: "5407",
    description: "TCP port on which the nodes' message servers reach each other, with mutual TLS.",
  },
  {
    section: "paths",
    key: "lock_file",
    type: { kind: "path" },
    use: "honoured",
    defaultDescription: "in the run directory",
    description: "Lock file of the managed service. The original's: /tmp/.lock.vmmgr.service.",
    tradeOff:
      "In a directory where everybody may write, somebody may put a symbolic link there; it is never followed, the node then refuses.",
  },
  {
    section: "paths",
    key: "relocated_marker",
    type: { kind: "path" },
    use: "honoured",
    defaultDescription: "in the run directory",
    description:
      "Marker of a finished failover: the VMs of failed nodes were ordered to start elsewhere, or two tokens have passed. The original's: /tmp/.lock.vmmgr.relocated.",
  },
  {
    section: "automation",
    key: "disarmed_until",
    type: { kind: "instant" },
    use: "honoured",
    defaultDescription: "armed",
    description:
      "Automatic failover is off on all nodes until then, and comes back automatically. Written by `quorate disarm` and `quorate arm`.",
  },
];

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
    defaultDescription: "required",
    description: "The floating IP address, on which only the master answers.",
  },
  {
    section: "cluster_ip",
    key: "CloudIpDev",
    also: ["device"],
    type: { kind: "interface" },
    use: "honoured",
    default: "vmbr0",
    description:
      "The interface for the address, with the same name on every host. A host on which it has no carrier cannot be master.",
  },
  {
    section: "cluster_ip",
    key: "CloudMask",
    also: ["mask", "prefix"],
    type: { kind: "mask" },
    use: "honoured",
    defaultDescription: "32 for IPv4, 128 for IPv6",
    description: "The prefix length of the address, or a dotted mask for IPv4.",
    tradeOff:
      "With the default, the address adds no route, and the host's own address provides the route to its network. With a shorter prefix, the cluster address can also be the source of traffic to that network.",
  },
  {
    section: "cluster_ip",
    key: "witness",
    type: { kind: "address" },
    use: "honoured",
    defaultDescription: "none",
    description:
      "A ping target on the address's network, usually the gateway. If a host gets no answer from it, the master role goes to a host that does. This is unrelated to the section `witness`.",
    tradeOff:
      "Only two hosts need it, because three or more can tell among themselves which one is cut off. A target that never answers makes each election a token longer.",
  },
  {
    section: "cluster_ip",
    key: "gateway",
    type: { kind: "gateway" },
    use: "honoured",
    defaultDescription: "none",
    description:
      "The router for packets that are sent from this address, in place of the host's default route. The host's own traffic is not affected.",
  },
  {
    section: "cluster_ip.route",
    key: "to",
    type: { kind: "destination" },
    use: "honoured",
    defaultDescription: "required",
    description:
      "The route's destination. It must not contain a node, the witness, a storage or the address of a VM's probe. `default` is for hosts without a default route.",
    tradeOff:
      "The master's connections to this destination come from the cluster address, so they break when the address moves.",
  },
  {
    section: "cluster_ip.route",
    key: "via",
    also: ["gateway"],
    type: { kind: "gateway" },
    use: "honoured",
    defaultDescription: "the address's `gateway`",
    description: "The router, which must be on the interface of the cluster address.",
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
    description:
      "A TCP port of the managed service, on the cluster address. A new master waits until each port accepts connections. If the service fails to become ready three times in a minute, the master hands over.",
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
    description: "The service's systemd unit. Give either `unit` or `command`.",
    tradeOff: "The unit must not be enabled to start at boot.",
  },
  {
    section: "managed_service",
    key: "command",
    type: { kind: "command" },
    use: "honoured",
    defaultDescription: "none",
    description: "A command that runs the service in the foreground. It is run by `/bin/sh -c`.",
    tradeOff: "It cannot contain `{`, which starts a section. Put such a command into a script.",
  },
  {
    section: "managed_service",
    key: "start_timeout",
    type: TIMEOUT,
    use: "honoured",
    default: "30000",
    description:
      "How long the service may take to answer on its ports. After that the master hands over, and each further node gets twice the time of the one before.",
    tradeOff:
      "If no other node can take over, the service is restarted after four times this value, and each further start may take twice as long. Set it above the service's slowest start.",
  },
  {
    section: "managed_service",
    key: "stop_timeout",
    type: TIMEOUT,
    use: "honoured",
    default: "10000",
    description: "How long the service may take to stop before it is killed.",
    tradeOff:
      "The address moves without waiting for that, so the service may start on the new master while it is still stopping on the old one.",
  },
  {
    section: "bus",
    key: "route_port",
    type: PORT,
    use: "honoured",
    default: "5407",
    description: "The TCP port on which the nodes' message servers connect to each other, with mutual TLS.",
  },
  {
    section: "paths",
    key: "lock_file",
    type: { kind: "path" },
    use: "honoured",
    defaultDescription: "in the run directory",
    description: "The lock file of the managed service. corolistener uses `/tmp/.lock.vmmgr.service`.",
    tradeOff:
      "Quorate refuses a symbolic link at this path, so prefer a directory to which only root can write.",
  },
  {
    section: "paths",
    key: "relocated_marker",
    type: { kind: "path" },
    use: "honoured",
    defaultDescription: "in the run directory",
    description:
      "A file that the new master creates after a failover, once it has ordered the start of the failed hosts' VMs, or after two tokens. corolistener uses `/tmp/.lock.vmmgr.relocated`.",
  },
  {
    section: "automation",
    key: "disarmed_until",
    type: { kind: "instant" },
    use: "honoured",
    defaultDescription: "armed",
    description: "Automatic failover is off until this time. Set it with `quorate disarm` and `quorate arm`.",
  },
];

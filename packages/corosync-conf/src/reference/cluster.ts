import { PRIO_MAXIMUM } from "@quorate/contracts";
import type { ReferenceKey } from "./types.ts";
import { BOOLEAN, numbered, PORT } from "./types.ts";
import { TOKEN_RESTART_MS } from "../timing.ts";

const VOTES = { kind: "integer", minimum: 0, maximum: 1_000_000 } as const;

/** The honoured keys of corosync's own sections: totem, nodelist, quorum. */
export const CLUSTER_KEYS: readonly ReferenceKey[] = [
  {
    section: "totem",
    key: "cluster_name",
    type: { kind: "clusterName" },
    use: "honoured",
    default: "quorate",
    description:
      "The name of the cluster. Heartbeats that carry another name are dropped, so two clusters on one network need different names.",
    tradeOff: "To rename a cluster, stop Quorate on all hosts first.",
  },
  {
    section: "totem",
    key: "config_version",
    type: { kind: "integer", minimum: 0, maximum: Number.MAX_SAFE_INTEGER },
    use: "honoured",
    default: "0",
    description:
      "The version of this file. The master raises it with every change. Leave it as it is when you edit the file, because it tells `quorate config apply` how old your copy is.",
  },
  {
    section: "totem",
    key: "token",
    type: { kind: "token" },
    use: "honoured",
    default: "1000",
    description:
      "How long a host may be silent before it counts as failed. The other timeouts of the protocol are derived from it. corosync's default is 3000.",
    tradeOff: `A shorter token moves the cluster address sooner, but a brief stall of a host or the network then causes a failover. Below ${TOKEN_RESTART_MS} ms, so may the crash of one Quorate process.`,
  },
  {
    section: "totem",
    key: "transport",
    type: { kind: "word", words: ["udp", "udpu", "knet"] },
    use: "honoured",
    defaultDescription: "`udp` if an interface has `mcastaddr`, otherwise `udpu`",
    description:
      "How heartbeats travel: `udp` is multicast, and `udpu` and `knet` are unicast. If this key is set, it decides even where there is a `mcastaddr`.",
    tradeOff:
      "Multicast sends fewer packets, but needs switches that forward it (IGMP snooping with a querier). Unicast works everywhere.",
  },
  {
    section: "totem.interface",
    key: "linknumber",
    also: ["ringnumber"],
    type: { kind: "integer", minimum: 0, maximum: 7 },
    use: "honoured",
    default: "0",
    description: "The ring that this section describes. Ring N uses the nodes' `ringN_addr`.",
  },
  {
    section: "totem.interface",
    key: "bindnetaddr",
    type: { kind: "network" },
    use: "honoured",
    defaultDescription: "the node's own `ringN_addr`",
    description:
      "Selects the interface for this ring, by one of its addresses or by its network. If no interface matches, the node uses its own `ringN_addr`.",
  },
  {
    section: "totem.interface",
    key: "mcastaddr",
    type: { kind: "multicast" },
    use: "honoured",
    defaultDescription: "derived from the cluster's name and the ring, as in corosync",
    description:
      "The multicast address of the heartbeats. It is used with `transport: udp`, or if `transport` is not set.",
    tradeOff: "Choose one in 239.0.0.0/8 or ff15::/16, because 224.0.0.0/24 is reserved for routers.",
  },
  {
    section: "totem.interface",
    key: "mcastport",
    type: PORT,
    use: "honoured",
    default: "5405",
    description:
      "The UDP port of the heartbeats on this ring, for multicast and unicast. The default is the same on every ring, whereas corosync 3 uses 5405 + N on link N.",
    tradeOff:
      "If corosync runs on the same host, keep the two programs' ports at least two apart, because corosync also uses the port below its own.",
  },
  {
    section: "totem.interface",
    key: "ttl",
    type: { kind: "integer", minimum: 0, maximum: 255 },
    use: "honoured",
    default: "1",
    description: "The time to live of multicast heartbeats.",
    tradeOff: "Above 1 they pass routers, and may leave your site.",
  },
  {
    section: "totem.interface.member",
    key: "memberaddr",
    type: { kind: "address" },
    use: "honoured",
    defaultDescription: "none",
    description:
      "The node's address. It is ignored if the file has a `nodelist`. The node id is the IPv4 address read as a number, as in corosync 2 and 3. Quorate writes a `nodelist` when a priority first changes.",
  },
  {
    section: "nodelist.node",
    key: "nodeid",
    type: { kind: "integer", minimum: 1, maximum: 0xffff_ffff },
    use: "honoured",
    defaultDescription: "required",
    description:
      "The node's unique and permanent number. Unlike corosync, Quorate does not derive a missing id from the address, because the id would then change with the address.",
  },
  {
    section: "nodelist.node",
    key: "ring0_addr … ring7_addr",
    family: /^ring[0-7]_addr$/,
    numbered: numbered("ring#_addr", 8),
    type: { kind: "host" },
    use: "honoured",
    defaultDescription: "`ring0_addr` is required",
    description:
      "The node's address on each ring. All nodes must use the same ring numbers, but a node may lack the last rings. Quorate numbers the rings without gaps: with only `ring0_addr` and `ring2_addr`, it calls the second one ring 1.",
    tradeOff:
      "A name is looked up in `/etc/hosts` and never in DNS, so that a failover does not wait for a name server. Keep that file the same on all hosts.",
  },
  {
    section: "nodelist.node",
    key: "name",
    type: { kind: "name" },
    use: "honoured",
    defaultDescription: "none",
    description: "The name that messages show for this node. Commands accept it in place of the id.",
  },
  {
    section: "nodelist.node",
    key: "prio",
    type: { kind: "integer", minimum: 0, maximum: PRIO_MAXIMUM },
    use: "honoured",
    default: "1",
    description:
      "The node with the highest priority becomes master, and among equals the one with the lowest id. Each lower rank waits one heartbeat longer before it stands for election. A node with priority 0 keeps its vote, but never becomes master. A new master swaps its priority with the highest one, so that the role does not move back.",
  },
  {
    section: "nodelist.node",
    key: "replication",
    type: BOOLEAN,
    use: "honoured",
    default: "on",
    description:
      "Whether this node keeps a copy of every node's list of VMs. This is unrelated to replicated disks.",
    tradeOff:
      "`off` saves a little disk space and traffic. A master without the copy has to read it from another node, and the VMs of dead hosts stay down while no node with a copy is reachable.",
  },
  {
    section: "nodelist.node",
    key: "maintenance_until",
    type: { kind: "instant" },
    use: "honoured",
    defaultDescription: "not drained",
    description:
      "The node is drained until this time: its VMs are moved away, and it gets no new ones. Set it with `quorate node drain` and `quorate node undrain`.",
  },
  {
    section: "nodelist.node",
    key: "host_key",
    type: {
      kind: "pattern",
      name: "a host's key",
      pattern: /^(?:A[\w-]{43}|common)(?: (?:A[\w-]{43}|common))?$/,
      rule: "as `quorate keys` shows it",
    },
    use: "honoured",
    defaultDescription: "`common`",
    description:
      "The public key by which the other nodes recognise this one. Quorate writes it, and `quorate config apply` does not change it. During a rotation, the previous key follows the new one. The value `common` means the key that all hosts share.",
  },
  {
    section: "nodelist.node",
    key: "quorum_votes",
    type: VOTES,
    use: "honoured",
    defaultDescription: "`quorum.votes`",
    description: "The node's votes.",
    tradeOff: "If one node has half of all votes, its failure stops the cluster.",
  },
  {
    section: "quorum",
    key: "expected_votes",
    type: { kind: "integer", minimum: 1, maximum: 1_000_000 },
    use: "honoured",
    defaultDescription: "the sum of the nodes' votes",
    description:
      "The total number of votes, of which the quorum is more than half. A value below the sum of the nodes' votes is raised to that sum, because two quorums could otherwise exist at once.",
    tradeOff:
      "A higher value requires more nodes to be up. It is refused if even all nodes together would have no quorum.",
  },
  {
    section: "quorum",
    key: "votes",
    type: VOTES,
    use: "honoured",
    default: "1",
    description: "The votes of each node that has no `quorum_votes`.",
  },
  {
    section: "quorum",
    key: "two_node",
    type: BOOLEAN,
    mayBeEmpty: true,
    use: "honoured",
    default: "off",
    description:
      "Lets either of two hosts go on alone, without a witness. Each host needs a power device (`fencing.device`), or the nodes refuse to start. The master keeps running if the other host falls silent. A new master, a change of the configuration and the start of the silent host's VMs all wait until that host is proved to be off.",
    tradeOff:
      "The master switches a silent host off after three tokens. The other host switches a silent master off after three tokens plus `fencing.head_start`. Neither waits if the device reports the host off already. A host that has just booted does nothing alone until it has met the other one.",
  },
  {
    section: "quorum",
    key: "auto_tie_breaker",
    type: BOOLEAN,
    mayBeEmpty: true,
    use: "honoured",
    default: "off",
    description:
      "Gives one node an extra vote if the total is even. If the cluster splits into equal halves, the half with that node goes on.",
    tradeOff: "With two nodes, the failure of that node stops the other one.",
  },
  {
    section: "quorum",
    key: "auto_tie_breaker_node",
    type: {
      kind: "pattern",
      name: "a node that breaks ties",
      pattern: /^(lowest|highest|\d{1,10}(\s+\d{1,10})*)$/,
      rule: "lowest, highest, or a node's id",
    },
    mayBeEmpty: true,
    use: "honoured",
    default: "lowest",
    description:
      "The node that gets the extra vote, even while it is down. If you list several ids, only the first counts.",
  },
];

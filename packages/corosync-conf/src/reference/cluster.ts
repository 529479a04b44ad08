import { PRIO_MAXIMUM } from "@quorate/contracts";
import type { ReferenceKey } from "./types.ts";
import { BOOLEAN, numbered, PORT } from "./types.ts";
import { TIMING_INEQUALITY, TOKEN_MINIMUM_MS, TOKEN_RESTART_MS } from "../timing.ts";

const VOTES = { kind: "integer", minimum: 0, maximum: 1_000_000 } as const;

/** The honoured keys of corosync's own sections: totem, nodelist, quorum. */
export const CLUSTER_KEYS: readonly ReferenceKey[] = [
  {
    section: "totem",
    key: "cluster_name",
    type: { kind: "clusterName" },
    use: "honoured",
    default: "quorate",
    description: "Name of the cluster. Part of every heartbeat and of the subjects on the bus.",
    formula:
      "Heartbeats of another name are counted and dropped. Without `mcastaddr` it gives the multicast address.",
    tradeOff:
      "Two clusters on one network need two names. Renaming a running cluster splits it until all nodes have the new name.",
  },
  {
    section: "totem",
    key: "config_version",
    type: { kind: "integer", minimum: 0, maximum: Number.MAX_SAFE_INTEGER },
    use: "honoured",
    default: "0",
    description: "Version of this file. The master raises it by one with every committed change.",
    formula:
      "Newer = (term, version), term first. A file edited by hand needs a version above the running one.",
  },
  {
    section: "totem",
    key: "token",
    type: { kind: "token" },
    use: "honoured",
    default: "1000",
    description:
      "T, the one timing knob: every other duration is derived from it. corosync's own default is 3000.",
    formula: `Heartbeat T/10, lease and dead-peer limit T, address on the next master after a host's death 1.0 to 1.3 T. Safe when ${TIMING_INEQUALITY}: from ${TOKEN_MINIMUM_MS} ms on.`,
    tradeOff: `Smaller: faster failover, but a short stall of the network or of a host costs the role; below ${TOKEN_RESTART_MS} ms even the crash of one of Quorate's processes may. Larger: the address is away for longer.`,
  },
  {
    section: "totem",
    key: "transport",
    type: { kind: "word", words: ["udp", "udpu", "knet"] },
    use: "honoured",
    defaultDescription: "`udp` if an interface has `mcastaddr`, else `udpu`",
    description:
      "How heartbeats travel: `udp` is multicast, `udpu` and `knet` are unicast to each known node.",
    formula:
      "When set it decides, whether there is a `mcastaddr` or not. Without it a `mcastaddr` means multicast, as for corosync 1 and 2; corosync 3 takes knet then.",
    tradeOff:
      "Multicast sends one datagram instead of one per peer, and needs switches that pass it on (IGMP snooping with a querier). Unicast works everywhere.",
  },
  {
    section: "totem.interface",
    key: "linknumber",
    also: ["ringnumber"],
    type: { kind: "integer", minimum: 0, maximum: 7 },
    use: "honoured",
    default: "0",
    description: "The ring (link) that this section is about; number N belongs to `ringN_addr` of the nodes.",
    tradeOff:
      "A peer counts as joined while any ring works: a second ring on other switches survives the first.",
  },
  {
    section: "totem.interface",
    key: "bindnetaddr",
    type: { kind: "network" },
    use: "honoured",
    defaultDescription: "the node's own `ringN_addr`",
    description: "Which interface to use: one of its addresses, or the address of its network.",
    formula:
      "Matched as a network with the interface's own mask; without a match the node's own `ringN_addr` is bound.",
  },
  {
    section: "totem.interface",
    key: "mcastaddr",
    type: { kind: "multicast" },
    use: "honoured",
    defaultDescription: "for `transport: udp` derived from the cluster's name and the ring, as corosync does",
    description:
      "Multicast address of the heartbeats. Used with `transport: udp`, or without any `transport`.",
    tradeOff: "Use 239.0.0.0/8 or ff15::/16: 224.0.0.0/24 belongs to routers.",
  },
  {
    section: "totem.interface",
    key: "mcastport",
    type: PORT,
    use: "honoured",
    default: "5405",
    description: "UDP port of the heartbeats on this ring, for multicast and unicast.",
    formula:
      "The same port on every ring, where corosync 3 takes 5405 + N for link N: firewalls must let it through. corosync also uses the one below it: leave a gap of two when both run on a host.",
  },
  {
    section: "totem.interface",
    key: "ttl",
    type: { kind: "integer", minimum: 0, maximum: 255 },
    use: "honoured",
    default: "1",
    description: "Time to live of multicast heartbeats.",
    tradeOff: "More than 1 lets them pass routers, and out of the site too.",
  },
  {
    section: "totem.interface.member",
    key: "memberaddr",
    type: { kind: "address" },
    use: "honoured",
    defaultDescription: "none",
    description:
      "A node, in the style of corosync 1. Read when there is no nodelist; with one it is ignored.",
    formula:
      "Its node id is its IPv4 address as a number, as corosync 2 and 3 derive it. The first change of a `prio` writes a nodelist.",
    tradeOff: "A nodelist says more: id, prio, votes, a second ring.",
  },
  {
    section: "nodelist.node",
    key: "nodeid",
    type: { kind: "integer", minimum: 1, maximum: 0xffff_ffff },
    use: "honoured",
    defaultDescription: "none: every node needs one",
    description:
      "The node's number, unique and for ever. corosync would derive a missing one from the IPv4 address; Quorate refuses, because it changes with the address.",
  },
  {
    section: "nodelist.node",
    key: "ring0_addr … ring7_addr",
    family: /^ring[0-7]_addr$/,
    numbered: numbered("ring#_addr", 8),
    type: { kind: "host" },
    use: "honoured",
    defaultDescription: "none: `ring0_addr` is needed",
    description:
      "The node's address on each ring; ring 0 is needed, and all nodes use the same numbers. A node may lack the last rings. With `ring0_addr` and `ring2_addr` alone the second ring is called ring 1. A name is looked up in /etc/hosts, never in DNS: failing over must not wait for a name server.",
    tradeOff: "Addresses say the same on every host; names are only as equal as the hosts files.",
  },
  {
    section: "nodelist.node",
    key: "name",
    type: { kind: "name" },
    use: "honoured",
    defaultDescription: "none; the address is shown",
    description: "Name of the node, for people.",
  },
  {
    section: "nodelist.node",
    key: "prio",
    type: { kind: "integer", minimum: 0, maximum: PRIO_MAXIMUM },
    use: "honoured",
    default: "1",
    description:
      "Priority for the master role: the node with the highest becomes master, among equals the one with the lowest id. With 0 it votes but never becomes master.",
    formula:
      "A lower priority only makes a node wait one heartbeat longer per rank; it never excludes it. A new master swaps its `prio` with the highest, so that the role stays where it is.",
    tradeOff: "In a plain corosync.conf all are equal: the lowest id becomes master first.",
  },
  {
    section: "nodelist.node",
    key: "replication",
    type: BOOLEAN,
    use: "honoured",
    default: "on",
    description: "Whether the node keeps a copy of all nodes' lists of VMs.",
    tradeOff:
      "Off saves a little disk and traffic. A master without one has to read it from a node that has one; while none is reachable, the VMs of dead hosts stay down.",
  },
  {
    section: "nodelist.node",
    key: "maintenance_until",
    type: { kind: "instant" },
    use: "honoured",
    defaultDescription: "no maintenance",
    description:
      "Until then the node's VMs are moved away, and it gets no others. Ends automatically. Written by `quorate node drain` and `quorate node undrain`.",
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
    defaultDescription: "the key that all hosts have",
    description:
      "Public part of the host's own key, by which the others recognise this node. Written by `quorate`; a file that is applied changes none. While the key is changed the one before stands behind it; `common` is that of all hosts.",
  },
  {
    section: "nodelist.node",
    key: "quorum_votes",
    type: VOTES,
    use: "honoured",
    defaultDescription: "`quorum.votes`, else 1",
    description: "Votes of the node.",
    formula: "Quorum = floor(V / 2) + 1, where V = max(expected_votes, sum of all quorum_votes).",
    tradeOff: "If one node has half of all votes, its failure stops the cluster.",
  },
  {
    section: "quorum",
    key: "expected_votes",
    type: { kind: "integer", minimum: 1, maximum: 1_000_000 },
    use: "honoured",
    defaultDescription: "the sum of the nodes' votes",
    description:
      "Votes to reckon with. Raised to the sum of the nodes' votes when it is below (with a note): a quorum of fewer could exist twice.",
    formula: "V = max(expected_votes, sum of all quorum_votes); quorum = floor(V / 2) + 1.",
    tradeOff:
      "More than the sum makes the cluster stricter; so strict that all nodes together have no quorum is refused.",
  },
  {
    section: "quorum",
    key: "votes",
    type: VOTES,
    use: "honoured",
    default: "1",
    description: "Votes of each node without a `quorum_votes` of its own (corosync's older spelling).",
  },
  {
    section: "quorum",
    key: "two_node",
    type: BOOLEAN,
    mayBeEmpty: true,
    use: "honoured",
    default: "off",
    description:
      "Of two hosts without a third vote, each with a power device (`fencing.device`), either goes on without the other. The master goes on without the other. For anything more (another master, another configuration, the silent host's VMs) the other host must be proved to be off.",
    formula:
      "A host that has been silent for 3 x `token` is switched off by the master; a master that has been silent for 3 x `token` + `fencing.head_start`, by the other host. What its device says to be off already is not waited for.",
    tradeOff:
      "A host that has just booted waits until it has met the other host. Without a power device for each of the two a node refuses to start: a third vote (`quorate witness`) does it without any.",
  },
  {
    section: "quorum",
    key: "auto_tie_breaker",
    type: BOOLEAN,
    mayBeEmpty: true,
    use: "honoured",
    default: "off",
    description: "If the cluster splits into two equal halves, the one with a certain node goes on.",
    formula: "Where V is even, that node has one vote more.",
    tradeOff: "With two nodes, the failure of that one stops the other.",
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
    description: "Which node that is, whether it is there or not. Of several ids the first counts.",
  },
];

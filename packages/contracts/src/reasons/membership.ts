/** Reason codes of the membership service, which detects failed peers and links. */
import type { DecisionTable } from "./table.ts";

export const MEMBERSHIP_DECISIONS = {
  "heard-both-ways": {
    weight: "notable",
    rule: "A node is joined while at least one link to it works in both directions.",
    otherwise: "If one direction had been silent for 0.6 tokens, the node would not count as joined.",
  },
  "not-heard-yet": {
    weight: "detail",
    rule: "A node that has not been heard since this process started is suspect, for one token at most.",
    otherwise: "One heartbeat from that node would have made it joined.",
  },
  "heartbeats-missing": {
    weight: "detail",
    rule: "A node whose heartbeats are missing is suspect when no link has worked in both directions for 0.6 tokens. It is not removed for that.",
    otherwise: "If one heartbeat had arrived in time, the node would not have become suspect.",
  },
  "answer-missing": {
    weight: "detail",
    rule: "A node is suspect when it is heard, but does not report that it hears this node.",
    otherwise: "If it had confirmed one recent heartbeat of this node, it would not have become suspect.",
  },
  silent: {
    weight: "notable",
    rule: "A node has failed when nothing has been heard from it on any link for a token. From outside, a dead host and a dead network look the same.",
    otherwise: "If one valid heartbeat had arrived in time, the node would not have counted as failed.",
  },
  KEY_INVALID: {
    weight: "important",
    rule: "The other nodes accept a node only with the key that the node list has for it.",
    otherwise: "With that key this node would have been accepted.",
  },
  "never-heard": {
    weight: "notable",
    rule: "A node has failed when nothing has been heard from it for a token since this process started.",
    otherwise: "If one valid heartbeat had arrived in time, the node would not have counted as failed.",
  },
  "not-heard-by-peer": {
    weight: "notable",
    rule: "A node that is heard, but reports for a token that it does not hear this one, has a one-way link: packets from here to there are lost.",
    otherwise: "If it had confirmed one recent heartbeat of this node, it would have stayed joined.",
  },
  goodbye: {
    weight: "notable",
    rule: "A node that leaves cleanly tells the others, and they do not wait for it.",
    otherwise: "If it had crashed instead, the others would have waited for a token.",
  },
  "quiet-stop": {
    weight: "detail",
    rule: "Only this process stops and the node keeps running, so the other nodes are not notified that it leaves.",
    otherwise: "If the whole node had been stopped, the others would have been notified.",
  },
  "link-both-ways": {
    weight: "detail",
    rule: "A link is up while packets pass in both directions.",
    otherwise: "If one direction had been silent for half a token, the link would not count as up.",
  },
  "link-silent": {
    weight: "detail",
    rule: "A link on which the other node's heartbeats are missing is down when it has not worked in both directions for 0.6 tokens.",
    otherwise: "If one heartbeat had arrived on this ring in time, the link would have stayed up.",
  },
  "link-not-heard-by-peer": {
    weight: "detail",
    rule: "A link is down when the other node is heard on it but does not hear this one.",
    otherwise: "If it had confirmed one recent heartbeat on this ring, the link would have stayed up.",
  },
  "network-parted": {
    weight: "notable",
    headline: 50,
    rule: "Hosts count as cut off from each other on the network of the cluster address when they have not heard each other there for 1.3 tokens.",
    otherwise: "If heartbeats had passed there in both directions, the hosts would not count as cut off.",
  },
  withdrawn: {
    weight: "important",
    rule: "A host that has lost ring 0 and its storage ignores its other rings, if none of its VMs is healthy and another host reaches that storage. A VM that waits for a SAN, or is not gated, can be restarted elsewhere only once its host is fenced.",
    otherwise: "It ends when the host hears another one on ring 0.",
  },
  "network-whole": {
    weight: "detail",
    rule: "Hosts reach each other on a network as soon as they hear each other there, directly or through a third host.",
    otherwise: "If nobody had heard one of the hosts there, it would still count as cut off.",
  },
  "link-lossy": {
    weight: "notable",
    headline: 48,
    rule: "A link that loses packets stays up while some arrive in time. Heartbeats are sent more often, and this node waits longer before it declares another one failed.",
    otherwise: "If fewer than one packet in twenty had been lost, the link would not have been reported.",
  },
  "link-clean": {
    weight: "detail",
    rule: "A link counts as good again when it loses less than two packets in a hundred.",
    otherwise: "If it had lost more, it would still be reported.",
  },
  "own-loop-late": {
    weight: "notable",
    rule: "A process that got no CPU time could not hear the others, so it does not count that time as their silence.",
    otherwise: "If the process had run on time, it would not have had to wait longer for the others.",
  },
  "own-loop-on-time": {
    weight: "detail",
    rule: "When a process runs on time again, it soon waits no longer than usual for the other nodes (after 20 tokens at most).",
    otherwise: "If it had been late again, it would have kept the longer timeout.",
  },
  "datagrams-rejected": {
    weight: "notable",
    rule: "A packet that cannot be authenticated, was sent before, is too large or belongs to another cluster is counted and dropped.",
    otherwise:
      "With the right key, cluster name and node id at the sender, its packets would have been accepted.",
  },
  "duplicate-node-id": {
    weight: "important",
    headline: 65,
    rule: "Each node id belongs to one host. A node that hears its own id from another host reports it and trusts neither.",
    otherwise: "If each host had its own id, both would be accepted.",
  },
  "incarnation-lifted": {
    weight: "detail",
    rule: "Each start of a node has a higher number than the one before. If the other nodes remember a higher one than this node, it continues from theirs.",
    otherwise:
      "If its state directory had been kept and its clock had not been set back, the number would have been right.",
  },
  ADDRESS_MISSING: {
    weight: "important",
    headline: 62,
    rule: "Heartbeats are sent from the address that the node list has for this host. If no interface has that address, the node can neither send nor receive on that ring.",
    otherwise: "If an interface of this host had had that address, the ring would have worked.",
  },
} as const satisfies DecisionTable;

/** Reason codes of the quorum-evaluator for elections, leases and views. */
import type { DecisionTable } from "./table.ts";

export const QUORUM_DECISIONS = {
  STARTED: {
    weight: "detail",
    rule: "A process that restarts continues from what it had stored, and keeps to the votes that it had given.",
    otherwise: "After a reboot of the host, the node would first have stayed silent for a token.",
  },
  ELECTED: {
    weight: "important",
    rule: "A node that gets more than half of all votes is master. Each election has a new number, its term, and at most one winner.",
    otherwise:
      "If those votes had gone to another node, or had come too late, this node would not have become master.",
  },
  STANDING: {
    weight: "detail",
    rule: "A node stands for election when the master is silent or has given up the role, and it could win itself: it reaches more than half of all votes, can serve, and has the newest configuration. Nodes with a higher priority go first.",
    otherwise:
      "If the old master had been heard in time, or another node had stood first, this one would not have stood for election.",
  },
  ELECTION_LOST: {
    weight: "notable",
    rule: "A candidate that does not get more than half of all votes in time gives up, and may try again after a short random wait.",
    otherwise: "If the missing votes had arrived in time, this node would have become master.",
  },
  VOTED: {
    weight: "detail",
    rule: "A node votes only once in each election, only when the old master has been silent for a token or has given up the role, and only for a node whose configuration is as new as its own. The vote is on disk before it is sent.",
    otherwise:
      "If the old master had been heard in time, or this node had had a newer configuration, it would not have voted for that node.",
  },
  FOLLOWING: {
    weight: "notable",
    rule: "A node follows the node that won the election, and votes for nobody else while it hears from the winner.",
    otherwise:
      "If this node had heard from another master just before, it would have followed the new one a moment later.",
  },
  WITNESS_SET_BACK: {
    weight: "important",
    rule: "A witness whose state has gone backwards was restored from a snapshot. Its vote does not count until the master has brought it up to date.",
    otherwise: "If the witness had not been restored from a snapshot, its vote would still count.",
  },
  POWER_CUT_ORDERED: {
    weight: "important",
    headline: 63,
    rule: "Of two hosts without a third vote, one powers the other off when it has been silent for three tokens. The master may do so first; the other host waits longer by `fencing.head_start`.",
    otherwise:
      "If that host had been heard again, or its power device had reported that it was off already, nobody would have switched it off.",
  },
  DECIDES_ALONE: {
    weight: "important",
    headline: 64,
    rule: "Of two hosts without a third vote, one has a quorum on its own once the other is proved to be off, or has left cleanly.",
    otherwise:
      "If the power device had not answered, or the two hosts had not been in contact since this one booted, this one would have waited for the other.",
  },
  BOTH_VOTES_COUNT: {
    weight: "notable",
    rule: "The vote of a host that was off counts again as soon as the host has stored the configuration that was decided without it.",
    otherwise: "If it had not stored that configuration yet, its vote would still not count.",
  },
  TERM_LIFTED: {
    weight: "notable",
    rule: "A master that hears of a later election than its own takes a new, higher term number and stays master.",
    otherwise: "If its lease had expired before, it would have had to stand for election again.",
  },
  RESUMED: {
    weight: "notable",
    rule: "A master that restarts stays master if the other nodes' answers show that it was away only briefly.",
    otherwise:
      "If it had been away for more than one and a half tokens, there would have been a new election.",
  },
  MASTERSHIP_OVER: {
    weight: "important",
    headline: 72,
    rule: "A master that has had no answer from a quorum for too long, or that gave the role away, is master no longer. Only a new election can make it master again.",
    otherwise: "If more than half of all votes had answered it in time, it would have stayed master.",
  },
  MOVE_ORDERED: {
    weight: "important",
    rule: "When an operator moves the master role, the master first closes the cluster address on its host, checks that it is closed, and then names its successor.",
    otherwise: "Without that command the role would have stayed where it was.",
  },
  PRIO_RAISED: {
    weight: "important",
    rule: "If an operator gives another node a higher priority than the master's, the role moves to that node.",
    otherwise:
      "If the master's priority had still been the highest, the role would have stayed where it was.",
  },
  DRAINED: {
    weight: "important",
    rule: "A node that is being stopped hands the master role over first.",
    otherwise: "If nobody had stopped this node, it would have stayed master.",
  },
  DRAIN_ORDERED: {
    weight: "notable",
    rule: "A clean stop: the node hands over the master role, leaves the cluster and tells the other nodes.",
    otherwise: "If nobody had stopped this node, it would have stayed a member.",
  },
  RELEASED: {
    weight: "important",
    rule: "A master gives up the role only when the kernel has confirmed that the cluster address is closed on its host, or when its lease has expired. So two hosts never answer for the address.",
    otherwise: "If the kernel had not confirmed it, the master would have waited until its lease expired.",
  },
  MASTER: {
    weight: "important",
    rule: "The master is the node that won the last election and has been confirmed by a quorum within the last token.",
    otherwise:
      "If the old master had still been heard, or no quorum had answered, this node would not be master.",
  },
  SLAVE: {
    weight: "notable",
    rule: "A node that a quorum confirms as a member, and that is not master, is a slave.",
    otherwise: "If no quorum had confirmed it for a token, it would have been suspended.",
  },
  NO_LEASE: {
    weight: "important",
    rule: "A node may serve only while a quorum keeps confirming it (its lease). After a token without that it is suspended.",
    otherwise: "If more than half of all votes had confirmed it in time, it would have continued.",
  },
  NO_QUORUM: {
    weight: "important",
    rule: "A node that does not reach more than half of all votes is suspended, because the other nodes may elect a master without it.",
    otherwise:
      "If it had reached more than half of all votes, and they had heard it too, it would have continued.",
  },
  OUT: {
    weight: "important",
    rule: "A node that has dropped out of the cluster stays out until the master readmits it. Until then it must run nothing that now runs elsewhere, and it must be heard in both directions for a token.",
    otherwise: "If the master had heard this node in time, the node would not have dropped out.",
  },
  AMNESIC: {
    weight: "important",
    rule: "A node that lost its stored votes has no vote, because it might vote twice. A master that was elected without it readmits it automatically.",
    otherwise: "If its state directory had been kept, the node would have kept its vote.",
  },
  SILENT: {
    weight: "notable",
    rule: "After a reboot a node stays silent for a token, because the other nodes may still rely on a vote that it gave before.",
    otherwise: "Without a reboot it would have taken part at once.",
  },
  NOT_LISTED: {
    weight: "important",
    rule: "Only nodes of the node list can become master.",
    otherwise: "If this node were in the node list, it could become master.",
  },
  PRIO_ZERO: {
    weight: "detail",
    rule: "A node with `prio: 0` votes but never becomes master.",
    otherwise: "With a `prio` above 0 it could become master.",
  },
  BUSY: {
    weight: "detail",
    rule: "A node that is master, or that is standing for election, does not stand again.",
    otherwise: "If it had been neither, it could have stood for election.",
  },
  LEAVING: {
    weight: "notable",
    rule: "A node that is giving up the master role does not stand for election.",
    otherwise: "If it had not been asked to give up the role, it could have stood for election.",
  },
  PROMISED: {
    weight: "detail",
    rule: "A node that follows a master, or has voted for a candidate, votes for nobody else until it has not heard from that node for a token.",
    otherwise: "If that node had given up the role, this one could have voted for another at once.",
  },
  WAITING: {
    weight: "detail",
    rule: "A node that lost an election, or gave the master role away, waits a little before it stands again.",
    otherwise: "If another node had won meanwhile, this one would not have had to wait.",
  },
  CONFIG_OLD: {
    weight: "important",
    rule: "A node cannot become master while its configuration is older than that of the nodes that would vote for it. If it lacks the last change of nodes, votes or token, it may not serve at all.",
    otherwise: "If it had fetched and stored the newest configuration, it could have become master.",
  },
  NO_ACTUATOR: {
    weight: "important",
    rule: "A master hands over when its process failover-actuator, which manages the cluster address, has not reported within the token timeout.",
    otherwise: "If failover-actuator had reported in time, the role would have stayed where it was.",
  },
  CONFIG_STORED: {
    weight: "detail",
    rule: "A configuration counts as stored when it came from the current master and is on disk.",
    otherwise: "If it had come from an earlier master, it would not have counted.",
  },
  CONFIG_COMMITTED: {
    weight: "notable",
    rule: "A configuration that a quorum has stored is committed: it cannot be lost any more, and every later master has it.",
    otherwise: "If fewer nodes had stored it, it would not be committed yet.",
  },
  NODE_SILENT: {
    weight: "important",
    rule: "The master removes a node that it has not heard for a token.",
    otherwise: "If one message from that node had arrived in time, it would have stayed a member.",
  },
  NODE_ONE_WAY: {
    weight: "important",
    rule: "The master removes a node that it hears, but that has not heard the master for a token.",
    otherwise: "If one message had reached that node in time, it would have stayed a member.",
  },
  NODE_WITHOUT_ACTUATOR: {
    weight: "important",
    rule: "Where Quorate manages VMs, the master removes a node whose process failover-actuator has not reported for five tokens (at least 5 s), so that its VMs are started elsewhere.",
    otherwise: "If that process had reported in time, the node would have stayed a member.",
  },
  NODE_LEFT: {
    weight: "important",
    rule: "A node that left cleanly is removed at once.",
    otherwise: "If it had crashed instead, the master would have waited for a token.",
  },
  NODE_LEAVES: {
    weight: "important",
    rule: "A node that announces that it is leaving is removed at once.",
    otherwise: "If nobody had stopped that node, it would have stayed a member.",
  },
  NODE_REBOOTED: {
    weight: "important",
    rule: "A node that rebooted is removed and then readmitted, because whatever ran there before is gone.",
    otherwise: "Without a reboot it would have stayed a member.",
  },
  NODE_AMNESIC: {
    weight: "important",
    rule: "A node that lost its stored votes is not a member until the master readmits it.",
    otherwise: "If that node's state directory had been kept, it would have stayed a member.",
  },
  NODE_UNLISTED: {
    weight: "important",
    rule: "A node that was taken off the node list is no longer a member.",
    otherwise: "If it were still in the node list, it would have stayed a member.",
  },
  NODE_FENCED: {
    weight: "important",
    rule: "A removed node is fenced when its last permission to serve (its lease) has expired. Its VMs are started elsewhere only after that, and after the time for which they may run on.",
    otherwise:
      "If another node had not yet reported when it last confirmed the removed one, the master would have kept waiting.",
  },
  NODE_READMITTED: {
    weight: "notable",
    rule: "A removed node is readmitted when it runs nothing that now runs elsewhere and has been heard in both directions for a token. If it keeps failing, that time doubles each time.",
    otherwise:
      "If something that now runs elsewhere had still been running there, or the node had not been heard for long enough, it would have had to wait.",
  },
  VIEW_ADOPTED: {
    weight: "detail",
    rule: "A node accepts a member list only if it is newer than its own, and stores it before it confirms it.",
    otherwise: "An older member list would have been ignored.",
  },
  VIEW_ADOPTED_OUT: {
    weight: "important",
    headline: 82,
    rule: "A node that is missing from the new member list is out of the cluster and stops serving at once.",
    otherwise: "If the new list had contained this node, it would have continued.",
  },
  READMITTED: {
    weight: "important",
    rule: "A node that lost its stored votes gets its vote back with the first new configuration of a master that was elected without it.",
    otherwise: "Without that configuration the node would still have no vote.",
  },
  HOST_WAS_SUSPENDED: {
    weight: "important",
    rule: "The kernel's clocks show that the whole host stalled for a while. Another node may have taken over meanwhile, so this one stops serving until a quorum confirms it again.",
    otherwise: "If the host had kept running, nothing would have been stopped.",
  },
  MASTER_KNOWN: {
    weight: "notable",
    rule: "A node regards the winner of the last election as master as long as it receives its heartbeats.",
    otherwise: "If this node had not heard from the master for a token, it would know of no master.",
  },
  MASTER_UNKNOWN: {
    weight: "notable",
    rule: "A node that has not heard from the master for a token knows of no master.",
    otherwise: "If one message from the master had arrived in time, it would still be known.",
  },
  DISK_REFUSED: {
    weight: "important",
    headline: 63,
    rule: "A vote must be on disk before it is sent, so a node whose disk refuses writes has no vote. It keeps following the master. A master hands over after 3 s if the hosts that can write are a quorum.",
    otherwise: "If the disk had accepted a write of 4 KiB, the node would have kept its vote.",
  },
  DISK_SLOW: {
    weight: "important",
    headline: 63,
    rule: "A disk that needs longer than a token for one small write is treated like one that refuses writes. A master keeps its role if an election would need other disks that were slow within the last minute.",
    otherwise:
      "After three quick writes in a row the disk counts as good again. If it was slow repeatedly while the master changed, that can take a minute.",
  },
  MEMORY_LOW: {
    weight: "important",
    headline: 63,
    rule: "A master whose host has less than 64 MB or 3 % of its memory left hands over, because the kernel is about to end processes.",
    otherwise:
      "If more memory had been available, no other host had been healthy, or the others' disks had just been slow, the role would have stayed where it was.",
  },
  CPU_SHORT: {
    weight: "important",
    headline: 63,
    rule: "A master that waited for a CPU for 0.15 of a token (and 0.1 s) eight times in 10 s, or for half a token three times in a minute, hands over before a longer wait costs it the lease. So does one whose gate was renewed too late, and closed, three times in 10 s.",
    otherwise:
      "If the host had had more CPU time, or no other host had been healthy, the role would have stayed where it was.",
  },
  NODE_DRAINED: {
    weight: "notable",
    rule: "A drained host is about to be switched off, so it is master only if no other host can be.",
    otherwise:
      "If no other host had been able to take over, the role would have stayed. `quorate node undrain` ends the drain.",
  },
  HOST_WELL: {
    weight: "notable",
    rule: "The host's disk, memory and CPU time are in order again, or it is no longer drained. So the node may vote and become master again.",
    otherwise:
      "If the disk still refused writes, memory or CPU time were still short, or the host were still drained, nothing would have changed.",
  },
  VOTES_MISSING: {
    weight: "important",
    rule: "Hosts that cannot write to their disks have no vote in an election, so fewer of the others may fail.",
    otherwise: "If all hosts that are present could write, more of them could fail.",
  },
  DISK_ACCEPTED: {
    weight: "notable",
    rule: "The disk accepts writes again, so this node takes part in votes again.",
    otherwise: "If the disk still refused writes, the node would still have no vote.",
  },
  NO_CARRIER: {
    weight: "important",
    headline: 65,
    rule: "A master hands over when the interface of the cluster address has no carrier: the cable, the switch port or the switch is dead.",
    otherwise: "If the interface had had a carrier, the role would have stayed where it was.",
  },
  NOT_REACHED: {
    weight: "important",
    headline: 65,
    rule: "A master hands over when the other hosts reach each other on the network of the cluster address, but do not reach the master there.",
    otherwise:
      "If the others had reached this host there, or no other host had been better connected, the role would have stayed where it was.",
  },
  WITNESS_SILENT: {
    weight: "important",
    rule: "A master hands over when the witness of a cluster address (`cluster_ip.witness`) no longer answers it, but answers another host.",
    otherwise:
      "If the witness had answered this host, or no host at all, the role would have stayed where it was.",
  },
  INTERFACE_MISSING: {
    weight: "important",
    rule: "A master hands over when the interface of the cluster address does not exist on its host.",
    otherwise:
      "If the interface that `CloudIpDev` names had been there, the role would have stayed where it was.",
  },
  SERVICE_FAILED: {
    weight: "important",
    rule: "A master hands over when the managed service has failed three times in a minute. Each other node is tried once.",
    otherwise: "If the service had become ready, the role would have stayed where it was.",
  },
  SERVICE_SLOW: {
    weight: "important",
    rule: "A master hands over when the managed service has not answered within `start_timeout`. Each other node is tried once, with twice the time of the one before.",
    otherwise: "If the service had answered on its ports in time, the role would have stayed where it was.",
  },
  ADDRESS_IN_USE: {
    weight: "important",
    rule: "A master hands over when it cannot take the cluster address because a computer outside the cluster answers for it.",
    otherwise: "If no other computer had answered for the address, the role would have stayed where it was.",
  },
  REGISTER_BEHIND: {
    weight: "important",
    rule: "A node whose disk lost a configuration that it had confirmed is master only if no other node can be, because it could not commit a change.",
    otherwise:
      "If it had fetched that configuration or a newer one from another node, it could have been master like the others.",
  },
  STARTING: {
    weight: "detail",
    rule: "A failover-actuator that has just started first reads the state of its host. Until then the node does not serve.",
    otherwise: "After that the node could have served.",
  },
} as const satisfies DecisionTable;

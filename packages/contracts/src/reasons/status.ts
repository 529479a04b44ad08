/** The problems that `quorate status` reports. Here `otherwise` describes what resolves the problem. */
import type { DecisionTable } from "./table.ts";

export const STATUS_FINDINGS = {
  amnesic: {
    weight: "notable",
    rule: "This node lost its stored votes, so it has no vote.",
    otherwise: "It ends automatically: the master takes the node back when the other nodes have a quorum.",
  },
  suspended: {
    weight: "notable",
    rule: "This node has no quorum, or has dropped out of the cluster. It serves nothing.",
    otherwise: "It ends when the node reaches a quorum and is readmitted.",
  },
  no_master: {
    weight: "notable",
    rule: "No node is known to be master. Without a quorum none can be elected.",
    otherwise: "It ends when enough hosts are up and reach each other.",
  },
  not_running: {
    weight: "notable",
    rule: "Quorate does not run on this host. What is shown comes from the state directory.",
    otherwise: "`systemctl start quorate` starts it.",
  },
  bus_down: {
    weight: "notable",
    rule: "The local nats-server does not answer. What is shown comes from the state directory.",
    otherwise: "It ends when the nats-server runs again; it is started automatically.",
  },
  service_silent: {
    weight: "notable",
    rule: "A process of this node does not answer.",
    otherwise: "It ends when the process answers; one that has ended is started automatically.",
  },
  service_old: {
    weight: "notable",
    rule: "The last report of a process is older than two tokens.",
    otherwise: "It ends with the next report.",
  },
  service_not_ready: {
    weight: "notable",
    rule: "The managed service does not answer on its ports yet, or is still being stopped.",
    otherwise: "It ends when the service answers on all its ports, or has stopped.",
  },
  machines_unknown: {
    weight: "notable",
    rule: "What this host knows of its VMs cannot be read.",
    otherwise: "It ends when the process failover-actuator answers.",
  },
  storage_gone: {
    weight: "notable",
    rule: "A storage that VMs need does not answer these hosts.",
    otherwise: "It ends when the storage answers on its address and port.",
  },
  storage_low: {
    weight: "notable",
    rule: "A file system in which the disks of VMs can still grow has less than 5 % and less than 50 GiB free. Guests pause when it is full.",
    otherwise: "It ends when a fifth more than that is free.",
  },
  machine_waits: {
    weight: "notable",
    rule: "A VM that should run does not, for the reason given.",
    otherwise: "It ends when that reason is gone.",
  },
  machine_keeps_ending: {
    weight: "notable",
    rule: "A VM is in a crash loop: it has ended three times or more without running for a minute in between, libvirt has reset it three times within an hour, or it has used up its `max_restarts`.",
    otherwise: "It ends when that is no longer so, or the VM is stopped.",
  },
  guest_failed: {
    weight: "notable",
    rule: "A running guest has failed its probe for `probe_timeout`, or has not passed it within `probe_grace`.",
    otherwise: "It ends when the probe passes or is removed, or the VM is restarted or stopped.",
  },
  guest_not_stopped: {
    weight: "notable",
    rule: "A guest has been asked to shut down for five minutes, and nobody has allowed Quorate to force it off.",
    otherwise: "It ends when the guest is off, or the stop is withdrawn.",
  },
  replication_degraded: {
    weight: "notable",
    rule: "A VM with replicated disks has fewer than two copies that are known to be current.",
    otherwise: "It ends when both copies are current, or when `quorate vm unreplicate` has completed.",
  },
  disk_conflict: {
    weight: "important",
    rule: "Another VM has a writable disk open that a managed VM uses or has in its definition.",
    otherwise: "It ends when one of the two no longer has the disk.",
  },
  disk_unprepared: {
    weight: "important",
    rule: "A disk that was attached to a running VM lacks the error policy or the cache mode that a start gives it. QEMU cannot change those.",
    otherwise: "It ends when the VM is live-migrated or restarted, or the disk is detached.",
  },
  failover_ended: {
    weight: "important",
    rule: "A change outside Quorate has ended a VM's failover, or no other host has room for the VM.",
    otherwise:
      "It ends when the VM would fail over again, or when `quorate vm define` accepts a definition without failover.",
  },
  copies_differ: {
    weight: "notable",
    rule: "The last comparison of a replicated VM's two copies has found lasting differences.",
    otherwise:
      "It ends with `quorate vm repair`, with a comparison that finds none, or when a copy is replaced.",
  },
  copies_not_compared: {
    weight: "notable",
    rule: "The last comparison of a replicated VM's two copies has failed, for example because a block could not be read.",
    otherwise: "It ends when the next one begins, which is after 6 hours or with `quorate vm verify`.",
  },
  host_lacks: {
    weight: "notable",
    rule: "A host lacks something that a VM which should run needs, such as a bridge, a secret or an emulator.",
    otherwise: "It ends when the host has it, or no such VM needs it any more.",
  },
  release_unsupported: {
    weight: "notable",
    rule: "A host that was down during the upgrade has rejoined with a release before 1.1.0.",
    otherwise: "It ends when that host runs 1.1.0 or later, or is stopped.",
  },
  leftover_definition: {
    weight: "notable",
    rule: "A host's libvirt has a definition of a managed VM with autostart, a saved state, or other memory, CPUs, disks or NICs. Quorate does not use it.",
    otherwise: "It ends when that definition is removed.",
  },
  group_broken: {
    weight: "notable",
    rule: "Members of an `apart` group run on different hosts, and those of a `together` group on one. A manual move or a new rule can break that.",
    otherwise: "It ends when the VMs are moved or stopped, or the group is changed.",
  },
  outside_hosts: {
    weight: "notable",
    rule: "A VM with the rule `hosts` is started on those hosts only, and migrates to no other. A new rule does not stop a VM that runs elsewhere.",
    otherwise: "It ends when the VM is moved or stopped, or the rule is changed.",
  },
  soft_rule_unmet: {
    weight: "detail",
    rule: "Soft groups and `prefer` only rank the hosts that can take a VM. Where they are not met, `quorate status` adds a note, and nothing is degraded.",
    otherwise:
      "It ends when the VMs are moved, by `quorate rebalance`, by failback or by automatic rebalancing.",
  },
  peer_away: {
    weight: "notable",
    rule: "A host of the node list is not joined, or waits for its readmission.",
    otherwise: "It ends when heartbeats pass in both directions, and the master has readmitted the host.",
  },
  witness_away: {
    weight: "notable",
    rule: "The witness of the cluster is not heard in both directions, or has not been taken in yet. Its vote is missing.",
    otherwise: "It ends when heartbeats pass in both directions between the hosts and the witness.",
  },
  link_down: {
    weight: "notable",
    rule: "One of the links to a host does not work in both directions. If another one fails, the host may be cut off.",
    otherwise: "It ends when the link works in both directions.",
  },
  "network-parted": {
    weight: "notable",
    rule: "Hosts do not reach each other on the network of a cluster address.",
    otherwise: "It ends when all of them reach each other there.",
  },
  disarmed: {
    weight: "notable",
    rule: "Automatic failover is switched off until the time given.",
    otherwise: "It ends at that time, or with `quorate arm`.",
  },
  unprotected: {
    weight: "notable",
    rule: "A VM that an operator left unprotected is not started elsewhere when its host fails.",
    otherwise: "After `quorate vm protect` it would be.",
  },
  drained: {
    weight: "notable",
    rule: "A host is drained: it gets no VMs.",
    otherwise: "It ends at the time that was given, or with `quorate node undrain`.",
  },
  journal_not_written: {
    weight: "notable",
    rule: "The disk refuses the journal. Decisions are kept in memory.",
    otherwise: "It ends when the disk accepts writes; look for free space first.",
  },
  notify_refused: {
    weight: "notable",
    rule: "This host's notify.conf is open to other users or has an error, so the host sends no notifications.",
    otherwise: "It ends when the file is corrected.",
  },
  notify_failing: {
    weight: "notable",
    rule: "A receiver does not accept the notifications of this host. They are kept and tried again.",
    otherwise: "It ends when the receiver accepts one, or is removed from notify.conf on all hosts.",
  },
  notify_incomplete: {
    weight: "notable",
    rule: "Another host has no notify.conf, or one with other receivers, so some incidents would not be told.",
    otherwise: "It ends when all hosts have the same receivers.",
  },
  crash_recorded: {
    weight: "notable",
    rule: "A process ended because of a bug in Quorate. A recording that can be replayed was kept.",
    otherwise: "It ends when you remove the recording. Please report the bug first.",
  },
  STATE_REFUSED: {
    weight: "notable",
    rule: "A state file was not as this node had written it. It was set aside, and the node goes on without it.",
    otherwise: "It ends when you remove the copy. Check the disk first.",
  },
  file_differs: {
    weight: "notable",
    rule: "The configuration file of this host is not the one that is in force.",
    otherwise: "`quorate config apply` puts the file in force; restoring the file ends it too.",
  },
  not_honoured: {
    weight: "notable",
    rule: "A key of the configuration has no effect here.",
    otherwise: "It ends when the key is removed.",
  },
  CONFIG_FORK: {
    weight: "notable",
    rule: "Another node has different content under the same version of the configuration.",
    otherwise: "It ends when both have been set up from one file.",
  },
  MASTER_UNABLE: {
    weight: "notable",
    rule: "The master cannot serve, and no other host can take over.",
    otherwise: "It ends when one of the hosts can serve.",
  },
  JOINT: {
    weight: "notable",
    rule: "A change of nodes, votes or token is in progress. Until it is done, a quorum of the old and one of the new configuration are needed.",
    otherwise: "It ends automatically when both have stored the change.",
  },
  NOT_COMMITTED: {
    weight: "notable",
    rule: "No quorum has stored the configuration since the last election.",
    otherwise: "It ends when a quorum has stored it.",
  },
} as const satisfies DecisionTable;

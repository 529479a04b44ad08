/** Reason codes of the failover-actuator for the gate, the cluster address and the managed service. */
import type { DecisionTable } from "./table.ts";

export const FAILOVER_DECISIONS = {
  LEASE: {
    weight: "important",
    rule: "The cluster address is open on a host only while that host is confirmed as master (its lease). The kernel closes it automatically when the lease ends.",
    otherwise: "Without a valid lease the address would have stayed closed.",
  },
  SHUT: {
    weight: "important",
    rule: "The cluster address is closed first, and that is checked in the kernel, before anything else is taken down.",
    otherwise: "If this host had still been confirmed as master, the address would have stayed open.",
  },
  LEASE_LAPSED: {
    weight: "important",
    rule: "When the master's lease is not renewed in time, the kernel closes the cluster address automatically.",
    otherwise:
      "If a quorum had confirmed the master in time, and the host had had CPU time for Quorate, the address would have stayed open.",
  },
  LEASE_REGAINED: {
    weight: "notable",
    rule: "A host notes how long it was without a lease, so that `quorate check` can suggest a token.",
    otherwise: "With a longer token the lease might have lasted, and a failover would take longer.",
  },
  LEASE_VOID: {
    weight: "important",
    rule: "After a pause of the whole host another node may be master, so the cluster address is closed here at once.",
    otherwise: "If the host had kept running, the address would have stayed open.",
  },
  CLOSE_ORDERED: {
    weight: "notable",
    rule: "When the master role is handed over, the cluster address is closed on the old master and stays closed there until it wins a new election.",
    otherwise: "Without a handover the address would have stayed open.",
  },
  CLOSED: {
    weight: "notable",
    rule: "A host that gave the master role away keeps the cluster address closed, even after a restart.",
    otherwise: "If it had won a new election, it would have opened the address.",
  },
  SHUT_CONFIRMED: {
    weight: "notable",
    rule: "The cluster address is reported as closed only when the kernel has confirmed it.",
    otherwise: "If the kernel had not answered, the node would have waited until its lease expired.",
  },
  NO_GRANT: {
    weight: "notable",
    rule: "After a start, failover-actuator takes down the cluster address and the service that it finds if nobody confirms within a token that this host is master.",
    otherwise: "If quorum-evaluator had confirmed it in time, the address and the service would have stayed.",
  },
  STOPPING: {
    weight: "notable",
    rule: "A clean stop takes everything down, and closes the cluster address first.",
    otherwise: "After a crash the kernel would have closed the address when the lease expired.",
  },
  NOT_MASTER: {
    weight: "notable",
    rule: "Only the master holds the cluster address and runs the managed service.",
    otherwise: "If this host were master, it would have kept them.",
  },
  ROLE_TAKEN: {
    weight: "notable",
    rule: "A new master writes the lock file, takes the cluster address, opens and announces it, and starts the managed service, in this order.",
    otherwise: "If this host had not become master, it would have done none of that.",
  },
  MASTER: {
    weight: "notable",
    rule: "The master holds the cluster address and runs the managed service.",
    otherwise: "If another node were master, they would be there.",
  },
  ADOPTED: {
    weight: "detail",
    rule: "What a crashed process of Quorate left running is kept: the crash changes nothing.",
    otherwise: "If nothing had been running, it would have been started anew.",
  },
  LOADED: {
    weight: "detail",
    rule: "The kernel's filter for the cluster address (the gate) is loaded before the address is taken.",
    otherwise: "If the kernel had refused the filter, the host would not have taken the address.",
  },
  TABLES_LOST: {
    weight: "important",
    headline: 64,
    rule: "If somebody removes Quorate's tables from the packet filter, the host serves nothing until they are loaded again.",
    otherwise: "If nobody had flushed the ruleset, nothing would have been interrupted.",
  },
  VM_GATE_MISSING: {
    weight: "important",
    rule: "When a VM's gate has ended, the gate monitor keeps the VM from its network and storage, even if the packet filter is removed.",
    otherwise: "If nobody had flushed the ruleset, the closed gate would have been enough.",
  },
  VM_NOT_FENCED: {
    weight: "important",
    rule: "Nothing cuts a VM off while its host's packet filter is removed and the gate monitor is killed or frozen.",
    otherwise: "With either of them, the VM would have reached neither its network nor its storage.",
  },
  CHANGED_BY_OTHERS: {
    weight: "important",
    rule: "Another program changed something that Quorate manages, so it is repaired.",
    otherwise: "If nothing had been changed, nothing would have been repaired.",
  },
  REPAIRED: {
    weight: "important",
    rule: "What another program changes or removes is repaired, as often as necessary.",
    otherwise: "If nothing had been changed, nothing would have been repaired.",
  },
  NOT_WANTED: {
    weight: "notable",
    rule: "The cluster address and what belongs to it are removed from a host that is not master.",
    otherwise: "If this host were master, it would have kept them.",
  },
  ANNOUNCED: {
    weight: "detail",
    rule: "A new holder announces the address several times and then every 8 s. It also does so at once after another computer claimed the address, the carrier was lost or a host came back.",
    otherwise: "If this host did not hold the address, it would announce nothing.",
  },
  ADDRESS_IN_USE: {
    weight: "important",
    rule: "If a computer outside the cluster answers for the cluster address, a host does not take it. A host that already holds it announces it again.",
    otherwise: "If no other computer had answered for the address, it would have been taken.",
  },
  CLAIMANT_KNOWN: {
    weight: "important",
    headline: 67,
    rule: "When another computer answers for the address, all hosts are asked whether it is theirs.",
    otherwise: "If no other computer had answered for the address, no host would have been asked.",
  },
  ADDRESS_ELSEWHERE: {
    weight: "notable",
    rule: "The cluster address belongs on one interface only.",
    otherwise: "If it had not been on the other interface, nothing would have been removed.",
  },
  ROUTE_ADDED: {
    weight: "notable",
    rule: "The master adds the gateway and the routes of a cluster address as soon as it has that address.",
    otherwise: "If this host were not master, it would have only its own routes.",
  },
  ROUTE_REMOVED: {
    weight: "notable",
    rule: "Quorate removes its routes and rules from a host that is not master, and those that are no longer configured. It leaves the host's own alone.",
    otherwise: "If this host were master and they were configured, it would have kept them.",
  },
  ROUTE_FAILED: {
    weight: "important",
    headline: 63,
    rule: "A route that cannot be added or removed is reported and tried again. The master keeps the address meanwhile, and never replaces a route of the host's own.",
    otherwise:
      "If the kernel had accepted the route and the host had none to the same network, it would be in place.",
  },
  CARRIER: {
    weight: "important",
    headline: 61,
    rule: "A host cannot serve without a carrier on the interface of the cluster address.",
    otherwise: "If the cable and the switch port had worked, the host could have served.",
  },
  NODE_STOPPING: {
    weight: "notable",
    rule: "A node that is being stopped gives away the master role first, then its VMs. It stays master if no other node can be.",
    otherwise: "If the stop had been called off, the node would have kept both.",
  },
  SERVICE_STOPPING: {
    weight: "notable",
    rule: "While the managed service is still stopping on a node, it cannot be started there, so another node becomes master if one can.",
    otherwise: "If the service had ended, or its `stop_timeout` were over, this node could have served.",
  },
  WITNESS_SILENT: {
    weight: "important",
    rule: "A host cannot serve an address whose witness has not answered it for a token. A master is given half a token more.",
    otherwise: "If the witness had answered by ARP or NDP, the host could have served.",
  },
  NO_CARRIER: {
    weight: "important",
    headline: 65,
    rule: "A host cannot serve without a carrier on the interface of the cluster address.",
    otherwise: "If the cable and the switch port had worked, the host could have served.",
  },
  INTERFACE_MISSING: {
    weight: "important",
    rule: "A host cannot serve without the interface of the cluster address.",
    otherwise: "If the interface that `CloudIpDev` names had been there, the host could have served.",
  },
  NO_CLUSTER_IP: {
    weight: "notable",
    rule: "Without a section `cluster_ip` in the configuration there is no address to hold.",
    otherwise: "With that section the master would hold the address.",
  },
  OK: {
    weight: "notable",
    rule: "A node can serve when the packet filter is loaded, the interface has a carrier, the cluster address is free, and the managed service does not keep failing.",
    otherwise: "If one of these had been missing, the node could not have served.",
  },
  STARTING: {
    weight: "detail",
    rule: "A node that has just started and has not checked itself yet does not count as unable to serve.",
    otherwise: "After its first check it is eligible or not, as the check finds.",
  },
  MOVED: {
    weight: "notable",
    rule: "A master is new if the last master was another node, or if there was none.",
    otherwise: "If this node had been master before, this would have been a restart.",
  },
  PLAIN_RESTART: {
    weight: "detail",
    rule: "A master that restarts without an election in between has not taken over from anybody.",
    otherwise: "If there had been an election since, this would have been a takeover.",
  },
  FILE_WRITTEN: {
    weight: "detail",
    rule: "The lock file is written before the cluster address is taken.",
    otherwise: "If this host were not master, it would have no lock file.",
  },
  FILE_REMOVED: {
    weight: "detail",
    rule: "A host that is not master has no lock file.",
    otherwise: "If this host were master, it would have kept the file.",
  },
  RESTART: {
    weight: "detail",
    rule: "A managed service that does not answer is restarted.",
    otherwise: "If it had answered on its ports, it would have been left alone.",
  },
  READY: {
    weight: "notable",
    rule: "The managed service is ready when it answers on all its ports.",
    otherwise: "If one port had not answered, the service would not count as ready.",
  },
  NOT_READY: {
    weight: "important",
    rule: "A managed service that stops answering is given some time, and is then restarted.",
    otherwise: "If it had answered on its ports, it would have been left alone.",
  },
  SERVICE_FAILED: {
    weight: "important",
    rule: "A node on which the managed service failed three times in a minute cannot serve.",
    otherwise: "If the service had become ready and stayed so, the node could have served.",
  },
  SERVICE_SLOW: {
    weight: "important",
    rule: "A managed service that has not answered within `start_timeout` is left to finish starting. Another node is tried if one can serve, each with twice the time of the one before.",
    otherwise:
      "If it had answered on its ports in time, or `start_timeout` were longer, no other node would have been tried.",
  },
  SERVICE_KILLED: {
    weight: "notable",
    rule: "A managed service that has not ended within `stop_timeout` is killed.",
    otherwise: "If it had ended in time, or `stop_timeout` were longer, it would not have been killed.",
  },
  SERVICE_RECOVERED: {
    weight: "notable",
    rule: "After a minute without a failure of the managed service the node can serve again.",
    otherwise: "If the service had failed again, the node would still be unable to serve.",
  },
  GATE_EXTENDED: {
    weight: "notable",
    rule: "While the failover-actuator is held up, a second thread keeps open gates open for as long as this host has its lease.",
    otherwise: "Without that thread, the gates would have closed until the failover-actuator went on.",
  },
  GATE_LATE: {
    weight: "notable",
    rule: "The kernel refuses to keep the cluster address open if the renewal comes too late. It is tried again at once.",
    otherwise:
      "If the host had given Quorate CPU time when it was needed, the renewal would have been in time.",
  },
  GRANT_REFUSED: {
    weight: "important",
    rule: "A host never opens the cluster address for an earlier election than the last one it knows.",
    otherwise: "If the stored state of quorum-evaluator had been kept, this would not have happened.",
  },
  BRIDGE_FILTERED: {
    weight: "important",
    rule: "A host whose packet filter drops IPv4 traffic between the ports of a bridge reports that, because VMs on that bridge have no network there.",
    otherwise: "Nothing would be reported if bridged traffic bypassed the filter, or if a rule accepted it.",
  },
} as const satisfies DecisionTable;

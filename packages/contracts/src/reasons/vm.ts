import type { DecisionTable } from "./table.ts";

/**
 * Reason codes of the failover-actuator for VMs: what a host does with its instances, and where the master places VMs.
 */
export const VM_DECISIONS = {
  VM_REIGN: {
    weight: "notable",
    rule: "A new master first asks every node which VMs run there. It places VMs only after that.",
    otherwise: "If the master had not changed or restarted, nobody would have been asked.",
  },
  VM_RECOGNISED: {
    weight: "detail",
    rule: "A VM stays where it is unless it was assigned to another node.",
    otherwise:
      "If a node had answered that the VM was assigned to another one since, it would not have stayed here.",
  },
  VM_STATE_CHANGED: {
    weight: "detail",
    rule: "The master keeps each VM in one named state, and records every change of it.",
    otherwise: "If the master had decided nothing new about the VM, it would have stayed in its state.",
  },
  VM_PLACED: {
    weight: "important",
    rule: "A VM is assigned to a node only when every other node has said that it does not run the VM, or is fenced: it can certainly run nothing any more.",
    otherwise: "If one node had neither answered nor been fenced, the VM would have waited.",
  },
  VM_STARTED: {
    weight: "important",
    rule: "A VM is started once for each order of the master, when that order is on disk, the VM's storage is reachable, and a quorum confirms this host.",
    otherwise: "If the host had lost its quorum since the order, it would not have started the VM.",
  },
  VM_REACHABLE: {
    weight: "notable",
    rule: "A VM's network and storage are opened last, and only as long as a quorum confirms this host.",
    otherwise: "If the host had lost its quorum, the kernel would have kept them closed.",
  },
  VM_RUNS_ON: {
    weight: "notable",
    rule: "On a host without a quorum a VM runs on until shortly before its relocate_after ends, because no other host may start it before.",
    otherwise: "With relocate_after 0, the VM would have been cut off and paused at once.",
  },
  VM_LEASE_REGAINED: {
    weight: "notable",
    rule: "A VM that ran on without a quorum is not paused if its host is back in the cluster before the VM's gate closes.",
    otherwise: "If the host had been away for longer, the VM would have been cut off and paused.",
  },
  VM_NO_LEASE_GRACE: {
    weight: "notable",
    rule: "VMs outlast their host's lease only if every listed host has reported version 1.1.0 or later, because any host may become master and must then wait for them.",
    otherwise:
      "Once that host has reported such a version or is removed, they run on for most of `relocate_after`.",
  },
  VM_LEASE_LAPSED: {
    weight: "important",
    rule: "On a host without a quorum no protected VM keeps running for long: before another host may start it, the kernel cuts off its network and storage, and the VM is paused.",
    otherwise: "If a quorum had confirmed this host in time, the VM would have kept running.",
  },
  VM_GATE_LATE: {
    weight: "notable",
    rule: "A VM's network and storage stay open only while its host renews them, several times in a token.",
    otherwise: "With a core to spare on that host, or a longer token, the VM would not have been cut off.",
  },
  VM_DISK_PAUSE: {
    weight: "detail",
    rule: "QEMU pauses a VM instead of showing its guest a disk error. Quorate resumes it, and the request is repeated.",
    otherwise: "If its storage had answered every request, the VM would not have been paused.",
  },
  VM_STORAGE_FULL: {
    weight: "important",
    headline: 55,
    rule: "QEMU pauses a VM when a write finds no space on its storage. Quorate resumes it every few seconds, and the write is repeated.",
    otherwise: "With free space on that storage, the VM would not have been paused.",
  },
  VM_STORAGE_FREED: {
    weight: "notable",
    rule: "A VM that was paused for lack of space counts as running once it has not been paused again for three seconds.",
    otherwise: "If the storage were still full, the repeated write would have paused it again.",
  },
  VM_ORDER_REFUSED: {
    weight: "detail",
    rule: "An order that is older than the last one this host accepted is not carried out.",
    otherwise: "A current order would have been carried out. It is sent again automatically.",
  },
  VM_MASTER_FAILED: {
    weight: "notable",
    rule: "After an error in its own code, the master drops its plans and asks all hosts again. Leases are still renewed.",
    otherwise: "The problem is listed for ten minutes after the last such error.",
  },
  VM_FOREIGN: {
    weight: "notable",
    rule: "A VM that Quorate did not start is left alone, unless it has the name and UUID of a managed VM that the master wants elsewhere or started anew.",
    otherwise: "`quorate vm define` would have let Quorate manage it.",
  },
  VM_DESTROYED: {
    weight: "notable",
    rule: "Quorate destroys only an instance of a managed VM, which it knows by its UUID.",
    otherwise: "A domain with another UUID would have been left alone.",
  },
  VM_CLEANED_UP: {
    weight: "detail",
    rule: "When an instance has ended or migrated away, its host makes sure that the process is gone, and removes its own copies of the boot files.",
    otherwise: "A process that was left could have kept the VM's disks open.",
  },
  VM_PAUSED_UNCONFIRMED: {
    weight: "detail",
    rule: "A VM whose gates are closed is paused, so that its guest sees no disk errors. It is resumed once a master confirms it.",
    otherwise: "With a lease and a master's confirmation, it would have kept running.",
  },
  VM_DEFINITION_TAKEN_OVER: {
    weight: "notable",
    rule: "A VM's own definition in libvirt is removed once the cluster has stored it, so that libvirt cannot start a second instance.",
    otherwise:
      "A domain with another UUID would have stayed. `quorate vm release` gives the definition back.",
  },
  VM_FIRMWARE_REPLACED: {
    weight: "detail",
    rule: "A VM starts with its newest UEFI variables and TPM state. A file that is in their place is kept as FILE.replaced.",
    otherwise: "If this host's file had been the newest, it would have stayed.",
  },
  VM_CHANGED: {
    weight: "important",
    rule: "The running VM takes precedence over its definition: its next start uses the disks that it has now, no matter who changed them.",
    otherwise:
      "If `quorate vm define` had named another disk since, that one would be used from the next start on.",
  },
  VM_REPLUGGED: {
    weight: "notable",
    rule: "When a bridge is created anew under its old name, for example by a restart of the host's network, its VMs are connected to it again.",
    otherwise: "If somebody had disconnected the VM from an existing bridge, it would have been left alone.",
  },
  VM_NIC_DETACHED: {
    weight: "notable",
    rule: "A tap that somebody has taken off its bridge is reported and left alone, because that may be meant to isolate the guest.",
    otherwise: "If the bridge had been created anew, the tap would have been connected again.",
  },
  VM_PAUSED: {
    weight: "notable",
    rule: "A VM that somebody else paused stays paused until they resume it: a backup may be copying its disk.",
    otherwise: "If Quorate had paused it, or a disk error had, it would be resumed automatically.",
  },
  VM_ENDED: {
    weight: "notable",
    rule: "A VM that should run is started again whenever it ends, no matter who ended it: after a crash on the same host, the next time on another.",
    otherwise:
      "After `quorate vm stop` it would have stayed off, and with `on_shutdown: stay-off` after a shutdown too.",
  },
  VM_FAILED: {
    weight: "important",
    rule: "A VM that fails to start is tried on other hosts, with increasing delays, until it starts.",
    otherwise: "If the start had succeeded, it would have stayed on that host.",
  },
  VM_OWNER_NOT_FENCED: {
    weight: "important",
    rule: "A VM of a lost node is started elsewhere only when it can certainly not run there any more. Normally that takes about a token.",
    otherwise: "If that node had answered, or were fenced already, the VM would have been started at once.",
  },
  VM_WAITS_FOR_ANSWER: {
    weight: "notable",
    rule: "A node that has not answered the master yet may still run the VM.",
    otherwise: "If that node had answered, or had been removed and fenced, the VM would have been started.",
  },
  VM_WAITS_FOR_RECORDS: {
    weight: "important",
    rule: "A new master starts no VM before it has read the VM records from enough hosts to find every command that was acknowledged.",
    otherwise:
      "If enough hosts had answered, the VM would have been started, unless it was stopped meanwhile.",
  },
  VM_WAITS_FOR_PREDECESSOR: {
    weight: "important",
    rule: "A VM that took over the UUID or a disk of a forgotten or renamed VM starts only when that one runs on no host.",
    otherwise:
      "If the other VM's host had been fenced for it, or had confirmed its end, this VM would have been started.",
  },
  VM_DISK_IN_USE: {
    weight: "important",
    rule: "A VM is not started while another VM, managed or not, has one of its writable disks open, unless the disk is shareable in both.",
    otherwise:
      "It starts when the other VM has detached the disk or has ended, or when it is defined without that disk.",
  },
  VM_BOOT_GRACE: {
    weight: "notable",
    rule: "After all hosts were off, a node that has not joined yet gets some time (`boot_grace`) before its VMs are started elsewhere.",
    otherwise: "If that node had joined, or `boot_grace` were over, the VM would have been started.",
  },
  VM_WAITS_FOR_HOST: {
    weight: "important",
    rule: "A VM of a lost host is not started elsewhere until `relocate_after` has passed since that host's last heartbeat, and since the last loss of quorum. A host that has been silent since that loss gets `boot_grace`, if that is longer. If the host returns in time, the VM resumes with its memory.",
    otherwise:
      "If the host were known to be gone (it left, rebooted or is off), or `relocate_after` were 0, the VM would not have waited for it.",
  },
  VM_STORAGE_FENCED: {
    weight: "important",
    rule: "No lease stops a host's writes to a SAN. So before a VM starts, its new host has the storage refuse every fenced host that may still have it, and waits `storage_settle`.",
    otherwise:
      "If those hosts had reported that they do not have the VM, the storage would still accept their writes.",
  },
  VM_PAUSED_TO_JOIN: {
    weight: "notable",
    rule: "A host registers anew with a SAN only while none of its VMs can write there, because the registration might take effect after those VMs were started elsewhere.",
    otherwise: "If the host had still been registered on every path, the VM would not have been paused.",
  },
  STORAGE_NOT_JOINED: {
    weight: "notable",
    rule: "A VM on a SAN is started or resumed only while its host is registered there. A missing registration is repaired once all of the host's VMs on that storage are paused.",
    otherwise:
      "If no VM on this host could have written to that storage, the host would have registered at once.",
  },
  VM_WAITS_FOR_RETURN: {
    weight: "notable",
    rule: "A VM that was left running on a host whose node is away for a moment is not started elsewhere for 90 seconds: that would end the running one.",
    otherwise:
      "If the node had not announced that it comes back, the VM would have been started elsewhere as soon as that node was fenced.",
  },
  VM_LOCAL_STORAGE: {
    weight: "important",
    rule: "A VM whose disks are on one host cannot run on another.",
    otherwise: "With its disks on shared storage it could have been started on another host.",
  },
  VM_HOST_NETWORK: {
    weight: "important",
    rule: "A VM on a NAT, routed or isolated libvirt network stays on its host, because another host's network of that name is a different one.",
    otherwise: "On a bridge, or with the rule `leave_network`, it could have run on another host.",
  },
  VM_NEEDS_HUMAN: {
    weight: "important",
    rule: "This VM is unprotected, or Quorate cannot cut it off from all of its disks and networks, so it may still run on its silent host. Somebody has to make sure that this host is off.",
    otherwise:
      "After `quorate node confirm-off` it would have been started elsewhere. Protected, and with disks and networks that Quorate can cut off, nobody would have been needed.",
  },
  HOST_OFF_CONFIRMED: {
    weight: "important",
    headline: 64,
    rule: "When an operator confirms that a silent host is off, its VMs may be started elsewhere. That holds until the host is heard again.",
    otherwise:
      "If the host had still been a member, or had been heard, the confirmation would have been refused.",
  },
  VM_WAITS_FOR_DEVICE: {
    weight: "important",
    rule: "Quorate cannot cut this VM off from all of its disks and networks, so it waits until the power device of its silent host reports that the host is off.",
    otherwise: "After that report, or after `quorate node confirm-off`, it would have been started.",
  },
  VM_WAITS_FOR_RESET: {
    weight: "important",
    rule: "Quorate cannot cut this VM off from all of its disks and networks, so it waits until the watchdog has certainly reset its silent host. That takes three times the watchdog's timeout and a token, or six times for `iTCO_wdt`, `wdat_wdt` and a driver that the master does not know.",
    otherwise:
      "If the host had come back, its power device had reported it off, or you had confirmed that with `quorate node confirm-off`, the VM would have been started earlier.",
  },
  WATCHDOG_STARVES: {
    weight: "important",
    headline: 64,
    rule: "A host without a quorum lets its watchdog reset it if it runs VMs that Quorate cannot cut off in another way. The other hosts rely on that.",
    otherwise:
      "If the host had had a quorum again before the watchdog's timeout, it would not have been reset.",
  },
  WATCHDOG_FED: {
    weight: "important",
    rule: "A host keeps its watchdog from resetting it while it has a quorum, or runs no VM that needs the watchdog.",
    otherwise: "If it had had no quorum, and had run such a VM, it would have been reset.",
  },
  WATCHDOG_MISSING: {
    weight: "important",
    rule: "A VM that was once started under a watchdog is not started without one, because other hosts may still rely on it.",
    otherwise: "On a host with a working watchdog the VM would have been started.",
  },
  WATCHDOG_LOST: {
    weight: "important",
    rule: "A VM that runs under a watchdog is killed when that watchdog no longer works, because other hosts rely on the reset.",
    otherwise: "If the watchdog had worked again within three attempts, the VM would have kept running.",
  },
  HOST_OFF_ORDERED: {
    weight: "important",
    headline: 63,
    rule: "The master has a silent host switched off when a VM waits for that, could run on another host, and cannot be cut off in any other way.",
    otherwise: "If that host had been heard, it would not have been switched off.",
  },
  HOST_OFF_PROVED: {
    weight: "important",
    headline: 64,
    rule: "When the power device reports that a silent host is off, its VMs may be started elsewhere. That holds until the host is heard again.",
    otherwise:
      "If the device had not answered, or had reported that the host was on, the VMs would have waited.",
  },
  HOST_OFF_FAILED: {
    weight: "important",
    headline: 62,
    rule: "A power device that fails proves nothing, so the VMs of that host keep waiting. The device is asked again, with increasing delays.",
    otherwise:
      "If the device had answered, the VMs would have been started. Until it does, `quorate node confirm-off` helps.",
  },
  HOST_STILL_OFF: {
    weight: "important",
    rule: "A proof that a host is off is stored in the cluster's records, and holds under later masters until that host is heard again.",
    otherwise: "If the host had been heard since, its VMs would have waited for a new proof.",
  },
  HOST_OFF_VOID: {
    weight: "important",
    headline: 64,
    rule: "A host no longer counts as off when it is heard again.",
    otherwise: "If the host had stayed silent, it would still count as off.",
  },
  VM_NO_ROOM: {
    weight: "important",
    rule: "A VM waits while no host has enough memory and CPUs for it, or while limits and groups exclude all hosts that have.",
    otherwise:
      "With more free memory and CPUs on a host, or other limits in the section `machines`, it would have been started.",
  },
  VM_STORAGE_GONE: {
    weight: "important",
    rule: "If no host reaches a VM's storage, the fault is in the storage or on the way to it. So the VM is neither moved nor killed.",
    otherwise: "If the storage had answered one of the hosts, the VM would have been started there.",
  },
  STORAGE_GONE: {
    weight: "important",
    rule: "A host that gets no answer from a storage several times in a row gets no VMs that need it. Those that run there and are not served for `storage_patience` are started where the storage answers.",
    otherwise: "If the storage had answered once, the host would still get such VMs.",
  },
  PORTAL_UNNAMED: {
    weight: "notable",
    rule: "An iSCSI target has redirected a VM to a portal that neither its definition nor the configuration names. The lease covers it, but no host probes it.",
    otherwise: "It ends when `machines.storage` names the portal, or the VM no longer uses it.",
  },
  STORAGE_BACK: {
    weight: "notable",
    rule: "As soon as a storage answers, its host gets VMs again, and those that wait for the storage are resumed.",
    otherwise: "If the storage had still been silent, the VMs would have kept waiting.",
  },
  VM_MOVING: {
    weight: "notable",
    rule: "In a live migration the VM's memory is copied to the other host while the VM runs. The other host takes over when this one has stopped the VM and recorded that on disk.",
    otherwise:
      "With `quorate vm policy --move restart` it would have been shut down and started again instead.",
  },
  VM_MOVE_WAITS: {
    weight: "notable",
    rule: "A host takes part in a limited number of live migrations at a time. The other VMs keep running until it is their turn. A drain waits ten minutes before it repeats a migration that was cancelled or made no progress. A host whose disk is not writable cannot hand a VM over. A VM that Quorate cannot cut off is not moved while a silent host might run it too.",
    otherwise:
      "With a higher `live_moves_per_node` in the section `machines` the VM would have been moved earlier.",
  },
  VM_MOVED: {
    weight: "important",
    rule: "A moved VM belongs to the other host as soon as its old host has stopped it and recorded that on disk.",
    otherwise: "If the old host had still been running the VM, it would have kept it.",
  },
  VM_MOVE_STALLED: {
    weight: "important",
    rule: "A live migration is aborted when four rounds and 20 s bring no progress although the guest is slowed down, or when nothing is sent for a minute. One that makes progress has no time limit.",
    otherwise:
      "With more bandwidth, or a guest that changes its memory more slowly, the migration would have continued.",
  },
  VM_MOVE_CANCELLED: {
    weight: "important",
    rule: "An operator can cancel a live migration until the VM's memory is complete on the other host. The VM keeps running where it is.",
    otherwise: "Without `quorate vm cancel` the migration would have continued.",
  },
  VM_MOVE_TAKEN_OVER: {
    weight: "notable",
    rule: "A new master continues a live migration that the source and the target report.",
    otherwise: "If either host had lost its lease meanwhile, the migration would have been cancelled.",
  },
  VM_NOT_MIGRATABLE: {
    weight: "important",
    rule: "A VM stays where it is if libvirt would refuse its live migration, or a NIC was attached to its host's own network, and its policy allows no restart.",
    otherwise:
      "Without the device or feature that is named it would have been live-migrated, and with `--move live-or-restart` it would have been restarted on another host.",
  },
  VM_MOVE_FAILED: {
    weight: "important",
    rule: "If a live migration fails, the VM stays where it is.",
    otherwise:
      "If both hosts had stayed up, and the VM's memory had been copied completely, it would have moved.",
  },
  HOST_LEAVING: {
    weight: "important",
    rule: "Before a host that is being stopped leaves the cluster, its VMs are live-migrated. Those that cannot be moved are shut down cleanly.",
    otherwise: "During `systemctl restart quorate` they would have kept running.",
  },
  HOST_STAYS: {
    weight: "notable",
    rule: "A host moves its VMs away only while its stop is in progress. If nothing is heard of the stop for ten seconds, the host stays in the cluster.",
    otherwise: "If the stop had continued, the host would have moved its VMs away and left the cluster.",
  },
  VM_STOPS_WITH_HOST: {
    weight: "important",
    rule: "A VM that cannot be live-migrated off a host that is being stopped is shut down. It is started on another host that has enough memory for it, or when its own host is back.",
    otherwise:
      "If another host had had enough memory and had reached its disk, and the live migration had succeeded, the VM would have kept running.",
  },
  VM_STAYS_BEHIND: {
    weight: "important",
    rule: "When a host's node is stopped only for a moment, as a container is for a new image, a VM that cannot be live-migrated is left running there. Until the node is back, it has no network and no shared storage.",
    otherwise:
      "If another host had had enough memory and had reached its disk, the VM would have been live-migrated there.",
  },
  VM_SHUTTING_DOWN: {
    weight: "notable",
    rule: "The guest is asked to shut down (ACPI) until it does. Its time is limited only by a `shutdown_grace` that is set, by `on_failure: restart`, and by a host that must stop.",
    otherwise: "If nobody had stopped the VM or its host, it would have kept running.",
  },
  VM_STOP_WITHDRAWN: {
    weight: "notable",
    rule: "A guest is no longer asked to shut down once it is to run after all. If it powers off within an hour, it is started again.",
    otherwise: "Without that, it would have been asked until it shut down.",
  },
  VM_ENDED_HARD: {
    weight: "important",
    rule: "A guest is forced off, as if its power were cut, by `--force`, after a `shutdown_grace` that is set, by `on_failure: restart`, or if its host must stop. So is one that is to stop and has panicked.",
    otherwise: "If the guest had reacted to ACPI in time, it would have shut down cleanly.",
  },
  VM_STRANDED: {
    weight: "important",
    rule: "A VM whose storage has not served it on its host for `storage_patience`, and answers another host with room, is killed and started there. On a host that has lost ring 0 that happens after `relocate_after`, and also to a VM that has lost its bridge and was not moved. Its host closes its gates first, and confirms that nothing of it is left.",
    otherwise:
      "If the storage or the bridge had returned in time, or had been lost for all hosts, the VM would have waited and kept its memory.",
  },
  VM_RESTARTING: {
    weight: "notable",
    rule: "A VM is shut down if an operator asks for its restart, or if it moves and has `--move restart`. It is started again when its host has recorded that it stopped.",
    otherwise:
      "Without that request it would have run on. A VM with `quorate vm policy --move live` is moved while it runs.",
  },
  VM_ORDERED: {
    weight: "notable",
    rule: "An operator decides which VMs Quorate manages, and which of them run.",
    otherwise: "Without that order the VM would have stayed as it was.",
  },
  VM_EDITED: {
    weight: "detail",
    rule: "An operator may change a VM's definition, priority and the way it is moved at any time. A running guest gets a new definition at its next start.",
    otherwise: "Without that order the VM would have stayed as it was.",
  },
} as const satisfies DecisionTable;

/** Reason codes of the supervisor and of the journal, and those that any process may record. */
import type { DecisionTable } from "./table.ts";

export const SUPERVISOR_DECISIONS = {
  ROLLING_REBOOT: {
    weight: "important",
    rule: "A rolling reboot drains, updates and reboots one host at a time, and only while all others are healthy.",
    otherwise: "Without `quorate node reboot`, Quorate reboots no host.",
  },
  ROLLING_REBOOT_STOPPED: {
    weight: "important",
    rule: "A rolling reboot stops at its first failure, so that a fault is not repeated on the next host.",
    otherwise: "Without that failure it would have continued. Repeat the command when the cause is fixed.",
  },
  CLUSTER_SHUTDOWN: {
    weight: "important",
    rule: "`quorate shutdown` shuts all VMs down where they are, and then powers the hosts off.",
    otherwise: "If only this host had been stopped, its VMs would have moved to the others.",
  },
  node_start: {
    weight: "important",
    rule: "`quorate node run` starts every process of the node that does not run yet.",
    otherwise: "If it had not been started, the node would have stayed off.",
  },
  node_start_after_kill: {
    weight: "important",
    headline: 58,
    rule: "All processes of this node had ended without a clean stop. It continues from what they had stored.",
    otherwise: "After a clean stop the node would have started as usual.",
  },
  restart_ordered: {
    weight: "important",
    rule: "A restart replaces the processes one by one: nothing is handed over or stopped for it.",
    otherwise: "`systemctl stop quorate` would have been a clean stop, with a handover.",
  },
  node_restart: {
    weight: "important",
    rule: "A new supervisor takes over the running processes. After a restart or an upgrade it replaces them one by one.",
    otherwise: "Without a restart or an upgrade the old supervisor would have continued.",
  },
  process_renewed: {
    weight: "notable",
    rule: "The new process loads while the old one still works, and takes over when the old one has certainly ended.",
    otherwise: "Without a restart or an upgrade the old process would have continued.",
  },
  processes_renewed: {
    weight: "important",
    rule: "After a restart or an upgrade the processes are replaced one by one, as long as the node stays healthy.",
    otherwise: "Without a restart or an upgrade the old processes would have continued.",
  },
  renewal_waits: {
    weight: "important",
    rule: "A restart or an upgrade waits up to an hour for this host's live migrations, because it would break them.",
    otherwise:
      "Without a migration the process would have been replaced at once. `quorate vm cancel` ends one.",
  },
  renewal_ended: {
    weight: "important",
    rule: "If a process is not healthy after its replacement, the others are not replaced.",
    otherwise:
      "If the new version had worked, all processes would have been replaced. `systemctl restart quorate` tries it again.",
  },
  supervisor_restarted: {
    weight: "important",
    headline: 54,
    rule: "A new supervisor takes over the running processes; none of them is restarted for that.",
    otherwise: "If the old supervisor had not ended, nothing would have changed.",
  },
  process_ended: {
    weight: "important",
    rule: "A process that exits is restarted at once, and with increasing delays if it keeps exiting.",
    otherwise: "If the process had not exited, it would not have been restarted.",
  },
  process_exit: {
    weight: "important",
    headline: 54,
    rule: "A process that exits is restarted at once, and with increasing delays if it keeps exiting.",
    otherwise: "If the process had not exited, it would not have been restarted.",
  },
  runs_as_root: {
    weight: "important",
    rule: "The processes that read from the network run without root. A node on which they cannot starts all the same.",
    otherwise: "Without the named obstacle, each would have its own user from the next restart on.",
  },
  real_time_limit: {
    weight: "notable",
    rule: "A process that renews leases runs before any guest, but only while it uses at most half a core, and an eighth of the host.",
    otherwise: "If it had used less CPU time, it would have kept its real-time priority.",
  },
  signal: {
    weight: "important",
    rule: "A clean stop: the node hands over the master role, leaves the cluster, tells the other nodes and ends.",
    otherwise: "If nobody had stopped the node, it would have continued.",
  },
} as const satisfies DecisionTable;

export const JOURNAL_DECISIONS = {
  CONSOLE_LOGIN: {
    weight: "notable",
    rule: "Anyone who wants to change something in the console logs in first, with a link that works once.",
    otherwise: "Without the link that `quorate console` prints, nobody could have logged in.",
  },
  CONSOLE_ORDER: {
    weight: "important",
    rule: "What somebody does in the console is a command on that node, and the journal names who gave it.",
    otherwise: "If nobody had given that command, nothing would have been changed.",
  },
  CONSOLE_SCREEN: {
    weight: "notable",
    rule: "A VM's screen gives control of its guest, so viewers may not open it, and the journal names each user who does.",
    otherwise: "Without the role `vm-operator` or `operator`, the screen would not have been opened.",
  },
  CONSOLE_LOGOUT: {
    weight: "detail",
    rule: "A logout ends the login on every host, and the audit trail records it.",
    otherwise: "Without a logout, the login would have lasted 12 hours.",
  },
  LOGIN_FAILED: {
    weight: "detail",
    rule: "The audit trail records a link or token that was not accepted, but never its text.",
    otherwise: "A valid link or token would have been accepted.",
  },
  REQUEST_REFUSED: {
    weight: "detail",
    rule: "The audit trail records a request that lacked a login or a right, and an action that was not run.",
    otherwise: "A valid request of a user with that right would have been carried out.",
  },
  COMMAND_GIVEN: {
    weight: "detail",
    rule: "The audit trail records a command that can change the cluster, on the host where it is typed, before it runs.",
    otherwise: "A command that only reads would not have been recorded.",
  },
  COMMAND_SUCCEEDED: {
    weight: "detail",
    rule: "The audit trail records how each command ended.",
    otherwise: "If the command had been killed, its end would not have been recorded.",
  },
  COMMAND_FAILED: {
    weight: "detail",
    rule: "The audit trail records a command that was refused or failed, with its exit code.",
    otherwise: "With exit code 0, the command would have been recorded as a success.",
  },
  INCIDENT_OPENED: {
    weight: "detail",
    rule: "A fault and all that comes with it are one incident, with one opening message.",
    otherwise:
      "Planned work, or a minor problem that passes within a minute, would not have been an incident.",
  },
  INCIDENT_CLOSED: {
    weight: "detail",
    rule: "An incident is over when all of its problems have stayed away for 15 seconds, or longer if they keep returning.",
    otherwise: "If one of them had returned in that time, the incident would have stayed open.",
  },
  NOTIFY_SENT: {
    weight: "detail",
    rule: "One host sends the cluster's notifications, usually the master. A host without a quorum sends its own.",
    otherwise: "If the receiver had not accepted the message, it would have been kept and tried again.",
  },
  NOTIFY_FAILED: {
    weight: "notable",
    rule: "A notification that a receiver does not accept is kept, and tried again with increasing delays.",
    otherwise: "`quorate notify test` shows whether the receiver works again.",
  },
  NOTIFY_DROPPED: {
    weight: "notable",
    rule: "The messages of all open incidents and of the last 100 closed ones are kept for a receiver that is down.",
    otherwise: "If the receiver had come back earlier, it would have got them.",
  },
  JOURNAL_SET_ASIDE: {
    weight: "important",
    headline: 52,
    rule: "A journal that cannot be read is set aside and a new one begun, because the node must keep running.",
    otherwise: "If the file had been intact, the node would have kept its history.",
  },
  DECISIONS_LOST: {
    weight: "notable",
    rule: "Some decisions were lost before they could be written. The gap is reported, not hidden.",
    otherwise: "If the journal, or the process that decided, had kept running, nothing would have been lost.",
  },
  CLOCK_STEPPED: {
    weight: "important",
    headline: 59,
    rule: "Failover does not depend on the time of day. When the clock is set, only displayed times change.",
    otherwise:
      "If the clock had been adjusted gradually (chrony, ntpd), the times in the log would be continuous.",
  },
  BLACKOUT: {
    weight: "important",
    rule: "All hosts were down at the same time, and at least one had not been shut down. No host can record that, so only notifications carry this code.",
    otherwise: "If one host had stayed up, the others would have been reported as failed, each by itself.",
  },
  HOST_WENT_DOWN: {
    weight: "important",
    headline: 59,
    rule: "The host booted without a clean stop before: it had lost power, crashed or been reset.",
    otherwise: "After `systemctl stop quorate` or a normal shutdown, this would have been a clean stop.",
  },
  DISK_REFUSED: {
    weight: "important",
    headline: 63,
    rule: "What the disk refuses is kept in memory, as far as it fits, and written later.",
    otherwise: "If the disk had accepted it, it would have been written at once.",
  },
  DISK_ACCEPTED: {
    weight: "notable",
    rule: "The disk accepts writes again, so what was kept in memory is written now.",
    otherwise: "If the disk still refused writes, it would have stayed in memory.",
  },
  DISK_NEARLY_FULL: {
    weight: "important",
    headline: 58,
    rule: "A full disk stops nothing at once. But a node that cannot store a vote cannot give one.",
    otherwise: "With a megabyte of free space for the state directory, nothing would have been reported.",
  },
  DISK_HAS_ROOM: {
    weight: "notable",
    rule: "The disk has free space again. What waited for it is written, and nothing has to be restarted.",
    otherwise: "If the disk were still full, it would still be waiting.",
  },
  SUPERVISOR_GONE: {
    weight: "important",
    headline: 58,
    rule: "The processes keep running without their supervisor, but one that ends now is not started again until there is a new supervisor.",
    otherwise:
      "If the supervisor had not ended, or systemd had started it again, nothing would have been reported.",
  },
} as const satisfies DecisionTable;

export const SHARED_DECISIONS = {
  STATE_MISSING: {
    weight: "important",
    rule: "A node without its state file may have voted and forgotten it, so it has no vote until the master readmits it.",
    otherwise:
      "If the state directory had been kept, the node would have kept its vote. A node that is really new is set up with `quorate init`.",
  },
  STATE_CORRUPT: {
    weight: "important",
    rule: "A state file with a wrong checksum is not used, and the node has no vote until the master readmits it.",
    otherwise:
      "If the disk had been intact, and nobody had edited or copied state files, the node would have kept its vote.",
  },
  DISARMED: {
    weight: "notable",
    rule: "While automatic failover is switched off, no other node takes over: only the last master, or a node that it names, may be master.",
    otherwise: "After `quorate arm` another node could have taken over.",
  },
  STATE_TORN: {
    weight: "important",
    rule: "A state file that is cut off is not used, and the node has no vote until the master readmits it.",
    otherwise: "If the disk had kept the whole file, the node would have kept its vote.",
  },
  STATE_FOREIGN: {
    weight: "important",
    rule: "A state file of another version or of another node is not used, and the node has no vote until the master readmits it.",
    otherwise: "If this version and this node had written the file, the node would have kept its vote.",
  },
  PROCESS_FROZEN: {
    weight: "important",
    headline: 56,
    rule: "A process that stalled notices it when it runs again. If this host's lease expires meanwhile, the kernel closes its gates.",
    otherwise:
      "If nobody had stopped the process, and the host had not been overloaded, it would have kept running.",
  },
  PROCESS_STARVED: {
    weight: "important",
    headline: 51,
    rule: "A process that got no CPU time notices it when it runs again. If this host's lease expires meanwhile, the kernel closes its gates.",
    otherwise: "If the host had had enough CPU time for Quorate, the process would have kept running.",
  },
  PROCESS_BUSY: {
    weight: "notable",
    rule: "A process that is busy with one task does nothing else. If this host's lease expires meanwhile, the kernel closes its gates.",
    otherwise: "With less to do at once, the process would have answered in time. Please report this.",
  },
  BUS_AWAY: {
    weight: "important",
    headline: 53,
    rule: "The processes of a host talk to each other through its nats-server. Messages that it cannot deliver are dropped, never delivered late.",
    otherwise: "If the local nats-server had answered, nothing would have been dropped.",
  },
  BUS_BACK: {
    weight: "notable",
    rule: "The local nats-server answers again, so everything that is current is sent again.",
    otherwise: "If it had stayed down, the processes of this host would still not reach each other.",
  },
  CRASHED: {
    weight: "important",
    headline: 57,
    rule: "A process that finds an error in its own state ends instead of continuing, and is started again.",
    otherwise: "Without this bug the process would have continued. Please report it.",
  },
  TOOL_FAILED: {
    weight: "important",
    rule: "A step that failed is tried again; `quorate status` shows the reason.",
    otherwise: "If the tool had worked, the step would have been done. Its own message says more.",
  },
  TOOL_MISSING: {
    weight: "important",
    rule: "A node that lacks this program cannot serve.",
    otherwise: "With the package that the message names, it could have served.",
  },
  NOT_ROOT: {
    weight: "important",
    rule: "Only root can manage the cluster address and the packet filter.",
    otherwise: "If Quorate had been started as root, it would have worked.",
  },
  DISK_FULL: {
    weight: "important",
    headline: 63,
    rule: "A node must store a vote before it gives it, so it has no vote while its disk is full.",
    otherwise: "With free space for the state directory it would have been stored.",
  },
  CONFIG_INVALID: {
    weight: "important",
    rule: "A configuration that cannot work is refused. The running one stays in force.",
    otherwise: "A correct file would have been accepted; `quorate config check FILE` finds the errors.",
  },
  CONFIG_SYNTAX: {
    weight: "important",
    rule: "A file that cannot be read is refused, with line and column. The running configuration stays in force.",
    otherwise: "A correct file would have been accepted; `quorate config check FILE` finds the errors.",
  },
  CONFIG_STALE: {
    weight: "notable",
    rule: "A change must be based on the newest version of the configuration.",
    otherwise: "The same change to the newest version would have been accepted.",
  },
  PORT_TAKEN: {
    weight: "important",
    rule: "Another program uses a port that Quorate needs; the message names it.",
    otherwise:
      "If that program had been stopped, or Quorate had other ports, the process would have started.",
  },
  SYMLINK_REFUSED: {
    weight: "important",
    rule: "Lock files are never written through a symbolic link.",
    otherwise: "If there had been no link, the file would have been written.",
  },
} as const satisfies DecisionTable;

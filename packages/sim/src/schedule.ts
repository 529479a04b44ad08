/**
 * Faults and operator commands as data. A run is determined by its options, its schedule and the seed of the background
 * noise, so a schedule can be shrunk, printed, read from a file and replayed. All instants and durations are real time
 * in microseconds, counted from the start of the run; hosts see only their own clocks.
 */
import type { NodeId, VmRecord, VmsConfig } from "@quorate/contracts";

export const PROCESS_NAMES = ["membership", "evaluator", "actuator", "distributor"] as const;
export type ProcessName = (typeof PROCESS_NAMES)[number];

/**
 * With DISK_SLOW every write hangs until the condition ends. The other two are only reported by the host and slow
 * nothing down.
 */
export const HEALTH_PROBLEM_CODES = ["DISK_SLOW", "MEMORY_LOW", "CPU_SHORT"] as const;
export type HealthProblemCode = (typeof HEALTH_PROBLEM_CODES)[number];

/**
 * A node, given by its id or by its role when the action is applied. `master:a` is the node that answers for the
 * cluster address, or did so last; `slave:a` is the lowest other node that is up. The tag binds the reference: every
 * `master:a` in a schedule means the node that the first one resolved to.
 */
export type NodeRef = NodeId | `master:${string}` | `slave:${string}`;

/** `register` is the config store, and `records` the host's copy of the cluster's records. */
export type StateFile = "evaluator" | "register" | "incarnation" | "records";

/** One process, or all four of a host. */
export type Target = { node: NodeRef; process: ProcessName | "all" };

/**
 * The point in a process at which a trap fires: the name of an effect (see README.md), or `any`. The first `skip`
 * matches are ignored.
 */
export type TrapPoint = { effect: string; side: "before" | "after"; skip: number };

/**
 * `define` changes the definition of a managed VM, and otherwise makes a new VM with that name. The `wait` commands set
 * the VM's own `relocate_after` to 0, to one and a half times the cluster's, or back to that.
 */
export type VmCommand =
  | "start"
  | "stop"
  | "forget"
  | "define"
  /** The new definition has a local disk. */
  | "define-local"
  | "rename"
  | "hold"
  | "end-hold"
  | `wait-${"none" | "long" | "default"}`;

/** What another program, such as virsh, does to a domain. Only an unmanaged one can be migrated. */
export type ToolAction = "start" | "shutdown" | "destroy" | "save" | "revert" | "migrate" | "undefine" | Edit;

/** An added device has to be prepared, so Quorate then writes the definition again. The cluster refuses a `bad-edit`. */
export type Edit = "edit" | "add-device" | "bad-edit";

/** What another program does to a running VM. There is one data disk, and the definition of vm1 has it. */
export type LiveChange = "snapshot" | "merge" | "ungated-nic" | "detach-disk" | "attach-disk";

export type FaultKind =
  /** Sends SIGKILL. The supervisor restarts the process after `downUs`. */
  | ({ kind: "crash"; downUs: number } & Target)
  /** Sends SIGSTOP, and SIGCONT after `forUs`. */
  | ({ kind: "pause"; forUs: number } & Target)
  /**
   * Blocks the actuator's main thread, while its extension thread goes on. With `isHarmless`, LIVENESS is violated if the
   * host stops serving a VM or the address.
   */
  | { kind: "stall"; node: NodeRef; forUs: number; isHarmless?: true }
  /** Every input takes `eachUs` longer to handle. */
  | ({ kind: "slow"; forUs: number; eachUs: number } & Target)
  /**
   * Kills or pauses the process between two effects of one step. It cannot target `all`, because effects belong to one
   * process.
   */
  | {
      kind: "trap";
      node: NodeRef;
      process: ProcessName;
      point: TrapPoint;
      strike: "crash" | "pause";
      forUs: number;
    }
  /** The host loses power. It boots again after `downUs`, with a new boot id. */
  | { kind: "power-cut"; node: NodeRef; downUs: number }
  /**
   * Suspends the host's kernel and its CLOCK_MONOTONIC. The protocol assumes that this does not happen, so no generator
   * uses it.
   */
  | { kind: "suspend-host"; node: NodeRef; forUs: number }
  /** Cuts the links between the node and its peers in one or both directions, on all rings unless `rings` is given. */
  | {
      kind: "cut";
      node: NodeRef;
      direction: "both" | "in" | "out";
      peers: NodeRef[] | "all";
      rings?: number[];
      forUs: number;
    }
  /** The switches of all rings are down. */
  | { kind: "switch-down"; forUs: number }
  /** The nodes of `side` and the other nodes cannot reach each other. */
  | { kind: "partition"; side: NodeRef[]; forUs: number }
  /** Adds packet loss to all links, or to those of one node. */
  | { kind: "loss"; node?: NodeRef; rate: number; forUs: number }
  /** Delays each datagram independently by up to `upToUs`, which also reorders them. */
  | { kind: "network-delay"; node?: NodeRef; upToUs: number; forUs: number }
  /** Resends recorded datagrams of one node to every node that it can reach. */
  | { kind: "replay"; from: NodeRef; count: number }
  /** Kills the local nats-server. Messages in flight are lost, as are those published while it is down. */
  | { kind: "bus-loss"; node: NodeRef; downUs: number }
  /** Blocks the routes between the host's nats-server and the others. Its heartbeats still pass. */
  | { kind: "routes-down"; node: NodeRef; forUs: number }
  /** Delays local messages by up to `upToUs`. Messages between two processes stay in order. */
  | { kind: "bus-slow"; node: NodeRef; upToUs: number; forUs: number }
  | { kind: "disk-full"; node: NodeRef; forUs: number }
  /** The host reports a health problem, such as a lack of memory. */
  | { kind: "unwell"; node: NodeRef; ailment: HealthProblemCode; forUs: number }
  /** Each write takes up to `upToUs` longer. */
  | { kind: "disk-slow"; node: NodeRef; upToUs: number; forUs: number }
  /**
   * Deletes a file from the state directory and kills the processes that read it. For `register`, the config store
   * reverts to the first revision, as if restored from a backup. The action is skipped while another node lacks its
   * state, because a majority must remain.
   */
  | { kind: "lose-state"; node: NodeRef; what: StateFile; downUs: number }
  /** Takes a snapshot of the witness's disk now and restores it after `afterUs`. */
  | { kind: "set-back"; node: NodeRef; afterUs: number }
  /** The host's power device does not respond. */
  | { kind: "device-silent"; node: NodeRef; forUs: number }
  /** Power devices accept a command and execute it up to `upToUs` later. */
  | { kind: "devices-late"; upToUs: number; forUs: number }
  /** The kernel executes commands up to `upToUs` later. */
  | { kind: "kernel-slow"; node: NodeRef; upToUs: number; forUs: number }
  | { kind: "flush-ruleset"; node: NodeRef }
  /** Its routes and rules go too, as when the host's networking is restarted. */
  | { kind: "remove-address"; node: NodeRef }
  /** A computer outside the cluster announces the cluster address and answers for it. */
  | { kind: "foreign-claim"; forUs: number }
  /** The interface of the cluster address loses its carrier. The heartbeats of ring 0 use that interface too. */
  | { kind: "no-carrier"; node: NodeRef; forUs: number }
  | { kind: "service-crash"; node: NodeRef }
  /** The managed service cannot be started. */
  | { kind: "service-broken"; node: NodeRef; forUs: number }
  /** The managed service answers only `startUs` after its start. */
  | { kind: "service-slow"; node: NodeRef; startUs: number; forUs: number }
  /** The host's wall clock stops, and shows the correct time again afterwards. */
  | { kind: "wall-stop"; node: NodeRef; forUs: number }
  /** Steps the host's wall clock. Only incarnation numbers and the expiry of `quorate disarm` depend on it. */
  | { kind: "wall-step"; node: NodeRef; byMs: number }
  /** The VM's instance exits, wherever it runs. VMs are named vm1, vm2, … */
  | { kind: "vm-end"; vm: string; node?: NodeId }
  /** The guest fails its health probes until it is restarted. */
  | { kind: "vm-hang"; vm: string }
  | { kind: "vm-change"; vm: string; change: LiveChange }
  /** An unmanaged domain on this host opens the data disk of vm1. */
  | { kind: "vm-disk-borrowed"; node: NodeRef; forUs: number }
  /** The operator runs `node confirm-off`. The action is skipped unless the host is off. */
  | { kind: "confirm-off"; node: NodeRef }
  /** The host's watchdog can be neither armed nor fed, and resets nothing. */
  | { kind: "watchdog-broken"; node: NodeRef; forUs: number }
  /** The host's watchdog is fed as late as it can be, and once more by the actuator's death. */
  | { kind: "watchdog-fed-late"; node: NodeRef }
  /** The host's outgoing live migrations fail at the end of their copy. */
  | { kind: "migrations-fail"; node: NodeRef; forUs: number }
  /** The guest writes nothing more until it is restarted or migrated. */
  | { kind: "vm-idle"; vm: string; forUs: number }
  /** Another tool, such as a backup, pauses the VM and later resumes it. */
  | { kind: "vm-pause"; vm: string; forUs: number }
  /** The operator lets a VM run without a lease, or makes it require one again. */
  | { kind: "vm-protection"; vm: string; protected: boolean }
  /** The operator issues a command on node `via`, once. The VM `vm1-next` has the disk of `vm1`. */
  | { kind: "vm-command"; vm: string; command: VmCommand; via: NodeRef }
  /** Another program acts on a domain, wherever it is. Unmanaged ones are named plain1, plain2, … */
  | { kind: "vm-tool"; vm: string; action: ToolAction }
  /** Another program runs a transient domain with the VM's name and another UUID. */
  | { kind: "vm-name-taken"; vm: string; node: NodeRef }
  /** The operator starts a domain with libvirt on a forgotten VM's disk, and runs `vm adopt`. */
  | { kind: "vm-adopt"; vm: string; node: NodeRef }
  /** The operator runs `vm release`, or `vm release --undo`. */
  | { kind: "vm-release"; vm: string; isUndo?: true }
  /** The operator runs `node reboot --all`, or cancels that. */
  | { kind: "rolling-reboot"; via: NodeRef; isCancel?: true }
  /** The operator runs `quorate shutdown`. Each host is switched on again `downUs` after it has gone off. */
  | { kind: "cluster-shutdown"; via: NodeRef; downUs: number }
  /** An assertion: rolling reboots and shutdowns have taken this many hosts down so far, and none with a protected VM. */
  | { kind: "expect-taken-down"; hosts: number }
  /** An assertion: the cluster has stored every edit of a tool so far. */
  | { kind: "expect-edits-stored" }
  /** The operator live-migrates a VM. */
  | { kind: "vm-move"; vm: string; to: NodeRef; cancelAfterUs?: number; withDisks?: true | "nfs" }
  /** The operator runs `vm restart`, which repeats its order after each of these times. */
  | { kind: "vm-restart"; vm: string; repeatsAfterUs: number[] }
  /**
   * One host, or all of them, cannot reach shared storage. With `refuses`, only new connections fail and existing ones
   * keep working.
   */
  | { kind: "storage-gone"; node: NodeRef | "all"; forUs: number; refuses?: true }
  /** The operator hands the mastership to this node. */
  | { kind: "move"; target: NodeRef }
  /** The operator stops Quorate cleanly on this node and starts it again after `downUs`. */
  | { kind: "drain"; node: NodeRef; downUs: number; keepsVms?: true; powersOff?: true }
  /** The operator changes the configuration, retrying for ten seconds while the change is refused. */
  | { kind: "set-prio"; node: NodeRef; prio: number }
  | { kind: "set-votes"; node: NodeRef; votes: number }
  | { kind: "set-token"; tokenMs: number }
  /** The operator adds a new host to the configuration and initialises it with a revision that lists it. */
  | { kind: "add-node"; node: NodeId; prio: number }
  /** The operator powers the host off, at once or later, and removes it from the configuration once it is fenced. */
  | { kind: "remove-node"; node: NodeRef; offAfterUs?: number }
  /**
   * An assertion, not a fault: `holder` holds the cluster address and has `members` in its view. Otherwise LIVENESS is
   * violated.
   */
  | { kind: "expect"; holder: NodeRef; members: NodeRef[] }
  /**
   * An assertion: the holder of the address is in a largest connected part of the address's network, and is not
   * `notAt`.
   */
  | { kind: "expect-reached"; notAt?: NodeRef }
  /** An assertion: the VM runs with network and storage, and was started `times` times within the last `withinUs`. */
  | { kind: "expect-started"; vm: string; times: number; withinUs: number; node?: NodeId }
  /** An assertion: the VM runs with network and storage where it is now, without a break. */
  | { kind: "expect-unbroken"; vm: string; forUs: number }
  /** An assertion: the SAN has not preempted this host within the last `withinUs`. */
  | { kind: "expect-spared"; node: NodeId; withinUs: number }
  /** The host's reservation commands are held up until `forUs` has passed. */
  | { kind: "array-slow"; node: NodeRef; forUs: number }
  /** The host's starts of VMs, and its NFS mounts for live migrations, take until `forUs` has passed. */
  | { kind: "start-slow"; node: NodeRef; forUs: number }
  /** The host's guests keep running and writing after a request to shut down, until `forUs` has passed. */
  | { kind: "shutdown-slow"; node: NodeRef; forUs: number }
  /** The host's guests ignore the requests to shut down that they get in this time. */
  | { kind: "shutdown-ignored"; node: NodeRef; forUs: number }
  /** No master commits a lease grace from now on, as while a listed host has never reported. */
  | { kind: "no-grace" }
  /** The SAN forgets the host's key. */
  | { kind: "key-lost"; node: NodeRef };

export type FaultAction = { atUs: number } & FaultKind;

/** Background faults that apply throughout the fault phase. Each value is a fraction of all messages. */
export type Noise = {
  loss: number;
  duplicate: number;
  /** Datagrams that are delayed by up to three tokens. */
  late: number;
  /** Datagrams after which an older one of the same sender is replayed. */
  replay: number;
  /** Local messages that are delayed by up to half a token. */
  busLate: number;
};

export const QUIET: Noise = { loss: 0, duplicate: 0, late: 0, replay: 0, busLate: 0 };

/**
 * - `nbd`: the VM's process has the connections, and the gate holds them.
 * - `nfs`: the kernel has them. The gate holds them too, but queued writes outlive the process.
 * - `san`: no gate holds the writes. The array refuses those of a host without a key.
 */
export type StorageKind = "nbd" | "nfs" | "san";

/** Some watchdogs reset their host only when the timeout expires for the second time. */
export type WatchdogSetup = { timeoutUs: number; expiries: 1 | 2 };

export type Schedule = {
  noise: Noise;
  /** The number of VMs, all on shared storage. The default is 0. */
  machines?: number;
  /** By VM, what its first record has other than the usual. No gate holds a VM with `gated: false`. */
  vmRecords?: Record<string, Partial<VmRecord>>;
  /** Further settings of the section `machines`, such as rules. */
  vmsConfig?: Partial<VmsConfig>;
  /** Every host has such a watchdog, and the configuration uses it. */
  watchdog?: WatchdogSetup;
  /** The setting `machines.libvirt_tools`. Without it, libvirt has no persistent domains and their core does not run. */
  libvirtTools?: "follow" | "ignore";
  /** The healing phase is extended by at most this much while one of the product's long timeouts runs. */
  overtimeUs?: number;
  /** The VMs are on these kinds of storage, in turn. The default is NBD. */
  storageKinds?: StorageKind[];
  /** The setting `machines.relocate_after`. The default is 0. */
  relocateAfterUs?: number;
  /** The setting `machines.boot_grace`. The default is three seconds. */
  bootGraceUs?: number;
  /** The setting `machines.shutdown_grace`. The default is one second. With null it is not set, and no host may stop. */
  shutdownGraceUs?: number | null;
  /** Sorted by time. Actions after the end of the fault phase are ignored. */
  actions: FaultAction[];
};

import {
  FAILED_GUEST_GRACE_MS,
  MEMORY_PERCENT_MAXIMUM,
  RELOCATE_AFTER_MAXIMUM_MS,
  WWID,
  DEFAULT_VERIFY_DAYS,
  REPLICATION_DEFAULTS,
} from "@quorate/contracts";
import type { ReferenceKey } from "./types.ts";
import { PORT, TEXT } from "./types.ts";

/** Keys of the section `machines` and its subsections, which configure the management of VMs. */
export const VM_KEYS: readonly ReferenceKey[] = [
  {
    section: "machines",
    key: "hypervisor",
    type: TEXT,
    use: "honoured",
    default: "qemu:///system",
    description: "The libvirt URI by which each host reaches its own libvirt.",
  },
  {
    section: "machines",
    key: "migration_port",
    type: PORT,
    use: "honoured",
    default: "16509",
    description:
      "Has no effect, because live migration needs no port of libvirtd. The key is accepted so that existing files stay valid.",
  },
  {
    section: "machines",
    key: "libvirt_tools",
    type: { kind: "word", words: ["follow", "ignore"] },
    use: "honoured",
    default: "ignore",
    description:
      "With `follow`, a managed VM is a persistent domain on its host, and the cluster stores the edits, starts, stops and snapshots of virsh, virt-manager and Cockpit.",
    tradeOff:
      "With `follow`, a guest that shuts itself down stays off, unless it has `on_shutdown: restart`.",
  },
  {
    section: "machines",
    key: "storage_settle",
    type: { kind: "duration", minimum: 0, maximum: 600_000, secondsBelow: 100 },
    use: "honoured",
    default: "500",
    description:
      "How long a failover waits, after the old host's gate has closed, for writes that are still in the switches or in the storage's queue.",
    tradeOff:
      "Raise it for slow storage, or a late write could overwrite what the new instance has written. Each failover then takes that much longer. Do not lower it, because the gate monitor also needs this time after a flush of nftables.",
  },
  {
    section: "machines",
    key: "relocate_after",
    type: { kind: "duration", minimum: 0, maximum: RELOCATE_AFTER_MAXIMUM_MS, secondsBelow: 1000 },
    use: "honoured",
    default: "10000",
    description:
      "How long a lost host keeps its VMs before they are started elsewhere. The time counts from the host's last heartbeat, or from the return of the quorum. The VMs run on there for most of this time, but for at most 30 s, and keep their memory if the host returns. With 0, they are started elsewhere as soon as the host is fenced. `quorate vm policy --relocate-after` sets it for one VM.",
    tradeOff:
      "A longer wait keeps the VMs of a dead host down for longer. With a shorter one, a brief network outage restarts them. There is no wait for a host that has left or rebooted, and reports its VMs gone. If you confirm that a host is off, its VMs still wait for as long as they could have run on there. The cluster address never waits.",
  },
  {
    section: "machines",
    key: "boot_grace",
    type: { kind: "duration", minimum: 0, maximum: 3_600_000, secondsBelow: 10_000 },
    use: "honoured",
    default: "120000",
    description:
      "How long Quorate waits for missing hosts after the whole cluster or its network was down. Their VMs are then started elsewhere.",
    tradeOff: "Set it above the boot time of your slowest host.",
  },
  {
    section: "machines",
    key: "shutdown_grace",
    type: { kind: "duration", minimum: 0, maximum: 3_600_000, secondsBelow: 2000 },
    use: "honoured",
    default: String(FAILED_GUEST_GRACE_MS),
    defaultNote: "only for on_failure: restart; a stop has no limit",
    description:
      "How long a guest may take to shut down before it is forced off. If you do not set it, `quorate vm stop` waits without a limit, a failed guest gets 60 s, and a guest whose host must stop gets 300 s.",
    tradeOff: "A guest that is forced off loses what it has not written yet.",
  },
  {
    section: "machines",
    key: "storage_patience",
    type: { kind: "duration", minimum: 7000, maximum: 86_400_000, secondsBelow: 7000 },
    use: "honoured",
    default: "30000",
    description:
      "How long a VM waits when its host has lost a storage that other hosts still reach. It is then restarted on one of those. The time counts from when the host notices the loss, which takes 1 to 7 s.",
    tradeOff:
      "The default outlasts the time for which STP blocks a switch port. With a shorter time, a brief outage restarts the guest. With a longer one, the guest stalls for longer.",
  },
  {
    section: "machines",
    key: "memory_percent",
    type: { kind: "integer", minimum: 1, maximum: MEMORY_PERCENT_MAXIMUM },
    use: "honoured",
    default: "100",
    description:
      "The share of a host's memory that its VMs may have together, including running unmanaged VMs. The memory that the host uses itself is kept free too. A VM still fits where it last ran, even above this limit, unless it has grown or later arrivals have taken its memory.",
    tradeOff: "Above 100, more VMs find a place after a failure, but hosts may swap.",
  },
  {
    section: "machines",
    key: "vcpu_percent",
    type: { kind: "integer", minimum: 1, maximum: 10_000 },
    use: "honoured",
    default: "400",
    defaultNote: "only ranks hosts; no limit",
    description:
      "How many vCPUs a host's VMs may have together, as a percentage of its processors. It is a limit only if you set it, and never keeps a VM from the host where it last ran.",
  },
  {
    section: "machines",
    key: "maximum_per_node",
    type: { kind: "integer", minimum: 1, maximum: 10_000 },
    use: "honoured",
    defaultDescription: "no limit",
    description: "How many VMs a host may have.",
  },
  {
    section: "machines",
    key: "live_moves_per_node",
    type: { kind: "integer", minimum: 1, maximum: 100 },
    use: "honoured",
    default: "2",
    description:
      "How many live migrations a host takes part in at once, as source or target. Further ones wait their turn.",
    tradeOff:
      "With more, each gets less bandwidth, so a busy guest is slowed down more, or cannot be migrated.",
  },
  {
    section: "machines",
    key: "migration_encryption",
    type: { kind: "word", words: ["on", "off"] },
    use: "honoured",
    default: "on",
    description: "Whether live migrations are encrypted and authenticated.",
    tradeOff:
      "Encryption takes up to one core on both hosts, which may limit the speed. Without it, anybody on the network can read and change the guest's memory.",
  },
  {
    section: "machines",
    key: "migration_bandwidth",
    type: { kind: "integer", minimum: 1, maximum: 1_000_000 },
    use: "honoured",
    defaultDescription: "no limit",
    description:
      "How many MiB per second each live migration may send. `quorate vm move --bandwidth` overrides it for one migration.",
    tradeOff:
      "A limit leaves bandwidth for heartbeats, storage and guests on the same network. With a low one, a busy guest is slowed down for longer, or its migration is given up.",
  },
  {
    section: "machines",
    key: "replication_encryption",
    type: { kind: "word", words: ["on", "off"] },
    use: "honoured",
    default: "on",
    description:
      "Whether the traffic of replicated disks is encrypted and authenticated by IPsec. The copies stay connected when it changes.",
    tradeOff:
      "Encryption takes processor time on both hosts, and the network must pass ESP. Without it, anybody on ring 0 can read and change the disks' data.",
  },
  {
    section: "machines",
    key: "resync_bandwidth",
    type: { kind: "integer", minimum: 1, maximum: 4000 },
    use: "honoured",
    defaultDescription: String(REPLICATION_DEFAULTS.resyncMibPerS),
    description:
      "How many MiB per second a host may receive to bring its copies of replicated disks up to date, for all VMs together. It also limits what a host reads to compare copies.",
    tradeOff:
      "The default leaves half of a gigabit link for heartbeats and the guests' writes. With more, a VM can fail over again sooner.",
  },
  {
    section: "machines",
    key: "rebuild_after",
    type: { kind: "integer", minimum: 10_000, maximum: 2_000_000_000 },
    use: "honoured",
    defaultDescription: `${REPLICATION_DEFAULTS.rebuildAfterMs} (30 minutes)`,
    description:
      "How many milliseconds a host may be away before its copies of replicated disks are rebuilt on other hosts.",
    tradeOff:
      "A rebuild copies everything, whereas a host that returns receives only the changes. Until either is complete, the VM cannot fail over.",
  },
  {
    section: "machines",
    key: "verify_days",
    type: { kind: "integer", minimum: 0, maximum: 3650 },
    use: "honoured",
    defaultDescription: String(DEFAULT_VERIFY_DAYS),
    description:
      "After how many days the two copies of a replicated VM are compared again, as by `quorate vm verify`. With 0, they are never compared.",
    tradeOff:
      "A comparison reads the whole disks on both hosts, at up to `resync_bandwidth`. Without it, a damaged copy shows only after a failover.",
  },
  {
    section: "machines.storage",
    key: "address",
    type: { kind: "address" },
    use: "honoured",
    defaultDescription: "required",
    description:
      "The address of the storage server. From a host, only the processes of VMs reach this address and port, and only while the host has a lease.",
  },
  {
    section: "machines.storage",
    key: "port",
    type: PORT,
    use: "honoured",
    defaultDescription: "required",
    description:
      "The server's TCP port, usually 10809 for NBD and 3260 for iSCSI. For Ceph, use `storage_network` instead.",
  },
  {
    section: "machines.storage_network",
    key: "network",
    type: { kind: "subnet" },
    use: "honoured",
    defaultDescription: "required",
    description:
      "The network of Ceph's monitors and OSDs. VMs reach it only while their host has a lease. From its next start, a VM with `rbd` disks can open no connection to any other network, so list every network that has OSDs.",
    tradeOff:
      "The hosts' kernel clients (`rbd map`, CephFS) lose this Ceph at once, and unmanaged VMs at their next start. Ceph's daemons and other programs keep their access.",
  },
  {
    section: "machines.storage_network",
    key: "ports",
    type: { kind: "ports" },
    use: "honoured",
    default: "3300,6789,6800-7568",
    description: "The TCP ports of the monitors and OSDs. The default has Ceph's own defaults.",
  },
  {
    section: "machines.shared_mount",
    key: "path",
    type: { kind: "path" },
    use: "honoured",
    defaultDescription: "required",
    description:
      "A directory that every host mounts from the same place, such as a cluster file system. NFS needs no entry, unless `quorate vm define` says that it cannot be fenced. No gate stops writes to this directory, so a VM with a disk in it fails over only once its host is proved to be off.",
    tradeOff: "Never name a local directory, or its VMs are started on hosts that lack their disks.",
  },
  {
    section: "machines.lun",
    key: "wwid",
    type: { kind: "pattern", name: "a WWID", pattern: WWID, rule: "naa. or eui. and its hexadecimal digits" },
    use: "honoured",
    defaultDescription: "required",
    description:
      "A LUN whose array has passed `quorate storage test`, which adds this entry. Every host registers with the LUN, and its VMs fail over without a power device from their next start.",
    tradeOff:
      "Only the cluster's hosts can then write to the LUN. Do not add one without the test, because a silent host might go on writing to it after a failover.",
  },
  {
    section: "machines.group",
    key: "placement",
    type: { kind: "word", words: ["together", "apart"] },
    use: "honoured",
    defaultDescription: "required",
    description: "Whether the group's VMs run on one host, or on different ones.",
    tradeOff: "A VM stays down if its start would break a strict group, and `quorate status` says so.",
  },
  {
    section: "machines.group",
    key: "members",
    type: { kind: "machines" },
    use: "honoured",
    defaultDescription: "required",
    description: 'The group\'s VMs. Put a name with blanks in quotes: `"Home Server 1" web1`.',
  },
];

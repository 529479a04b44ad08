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
    description: "Libvirt's URI of the own host, the same on every node.",
  },
  {
    section: "machines",
    key: "migration_port",
    type: PORT,
    use: "honoured",
    default: "16509",
    description: "TCP port on which the libvirtd of nodes of older versions take live migrations.",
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
    description: "How long data that a host has sent may still reach the storage after its gate is closed.",
    formula:
      "A VM of a fenced host starts elsewhere no sooner than this after the host was fenced. The default is what two switches and an array's queue may hold back, ten times over; bytes that the host itself still holds never leave it.",
    tradeOff:
      "Longer, each relocation takes that much longer. Shorter than what the network and the array really hold back, a late write may overtake the new copy's. Below the default, the gate monitor may also be too late after a flush of nftables.",
  },
  {
    section: "machines",
    key: "relocate_after",
    type: { kind: "duration", minimum: 0, maximum: RELOCATE_AFTER_MAXIMUM_MS, secondsBelow: 1000 },
    use: "honoured",
    default: "10000",
    description:
      "How long a lost host keeps its VMs. They run on there for most of this time, but at most 30 s, and keep their memory if it returns; afterwards they are started on other hosts.",
    formula:
      "Counted from the host's last heartbeat, or from the end of a loss of quorum. Skipped when the host is known to have left, rebooted or been switched off. With 0, VMs are started elsewhere as soon as the host is fenced. `quorate vm policy --relocate-after` sets it for one VM. The cluster address does not wait for it.",
    tradeOff:
      "Longer, the VMs of a dead host are down for that much longer. Shorter, a brief network outage restarts them from their disks, as after a power loss.",
  },
  {
    section: "machines",
    key: "boot_grace",
    type: { kind: "duration", minimum: 0, maximum: 3_600_000, secondsBelow: 10_000 },
    use: "honoured",
    default: "120000",
    description:
      "After the whole cluster was off, or its network was: how long hosts that have not appeared yet are waited for before their VMs are started elsewhere.",
    tradeOff:
      "Shorter than the slowest host takes to boot, its VMs are started elsewhere at each such start.",
  },
  {
    section: "machines",
    key: "shutdown_grace",
    type: { kind: "duration", minimum: 0, maximum: 3_600_000, secondsBelow: 2000 },
    use: "honoured",
    default: String(FAILED_GUEST_GRACE_MS),
    defaultNote: "only for on_failure: restart; a stop has no limit",
    description:
      "How long a guest that is asked to shut down may take before it is forced off. Unless you set it, a host that must stop gives a guest 300 s.",
    tradeOff: "A guest that is forced off loses what it has not written yet.",
  },
  {
    section: "machines",
    key: "storage_patience",
    type: { kind: "duration", minimum: 7000, maximum: 86_400_000, secondsBelow: 7000 },
    use: "honoured",
    default: "30000",
    description:
      "How long a VM waits with its memory for a storage that does not answer its host before it is started on one that the storage answers.",
    formula:
      "Counted from when the host has noticed it, which takes 1 to 7 s. The default is what a switch port takes to forward again by the spanning tree protocol; the minimum is when every host has noticed a storage that is gone for all.",
    tradeOff:
      "Shorter, a short break costs the guest's memory: it starts from its disk, as after a power loss. Longer, it is stalled for longer.",
  },
  {
    section: "machines",
    key: "memory_percent",
    type: { kind: "integer", minimum: 1, maximum: MEMORY_PERCENT_MAXIMUM },
    use: "honoured",
    default: "100",
    description:
      "How much of a host's memory its VMs may have together, including the unmanaged ones that run. The host also keeps what it uses itself. A VM may exceed the limit where it last ran, as far as it did then.",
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
      "How many virtual CPUs a host's VMs may have together, as a percentage of its processors. It is a limit only if you set it, and never where a VM last ran.",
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
      "How many live migrations a host has part in at a time, from it or to it; the others wait their turn.",
    tradeOff:
      "With more, each takes longer on the same network, and a guest that writes faster than its share is sent is slowed down, or stays.",
  },
  {
    section: "machines",
    key: "migration_encryption",
    type: { kind: "word", words: ["on", "off"] },
    use: "honoured",
    default: "on",
    description:
      "Whether a live migration is encrypted and authenticated. One from or to an older version never is.",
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
      "How many milliseconds a host may be away before its copies of replicated disks are built anew on other hosts.",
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
      "After how many days the two copies of a replicated VM are compared again, as by `quorate vm verify`. 0 means never.",
    tradeOff:
      "A comparison reads the whole disks on both hosts, at up to `resync_bandwidth`. Without it, a damaged copy shows only after a failover.",
  },
  {
    section: "machines.storage",
    key: "address",
    type: { kind: "address" },
    use: "honoured",
    defaultDescription: "none: needed in each section",
    description:
      "An address of shared storage. Only the VMs' own processes reach that port from a host, and only while the host has a lease.",
  },
  {
    section: "machines.storage",
    key: "port",
    type: PORT,
    use: "honoured",
    defaultDescription: "none: needed in each section",
    description: "Its TCP port: 10809 for NBD, 3260 for iSCSI. For Ceph there is `storage_network`.",
  },
  {
    section: "machines.storage_network",
    key: "network",
    type: { kind: "subnet" },
    use: "honoured",
    defaultDescription: "none: needed in each section",
    description:
      "Where your Ceph's monitors and OSDs are. VMs reach them only while their host has a lease. Those with `rbd` disks begin connections to nothing else from their next start on, and so the lease fences them.",
    tradeOff:
      "OSDs elsewhere are out of their reach. On the hosts, VMs that libvirt runs without Quorate and the kernel's own clients (`rbd map`, CephFS) lose this Ceph at once; Ceph's daemons and other programs do not.",
  },
  {
    section: "machines.storage_network",
    key: "ports",
    type: { kind: "ports" },
    use: "honoured",
    default: "3300,6789,6800-7568",
    description: "The TCP ports there. The default is Ceph's: its monitors, then its OSDs.",
  },
  {
    section: "machines.shared_mount",
    key: "path",
    type: { kind: "path" },
    use: "honoured",
    defaultDescription: "none: needed in each section",
    description:
      "A directory that every host mounts from the same place, such as a cluster file system. No gate stops a host's writes there. NFS needs no entry, unless `vm define` says that it cannot be fenced.",
    tradeOff:
      "A VM with such a disk is moved on your command, and after a failure once its host is proved to be off. A directory that is each host's own, named here, would have it started elsewhere without its disk.",
  },
  {
    section: "machines.lun",
    key: "wwid",
    type: { kind: "pattern", name: "a WWID", pattern: WWID, rule: "naa. or eui. and its hexadecimal digits" },
    use: "honoured",
    defaultDescription: "none: needed in each section",
    description:
      "A LUN whose array is proved to honour SCSI-3 reservations. `quorate storage test` adds it. Every host registers with it, and its VMs fail over without a power device from their next start on.",
    tradeOff:
      "Only the cluster's hosts can write to the LUN. If you add one without the test, a silent host may go on writing to it after a failover.",
  },
  {
    section: "machines.group",
    key: "placement",
    type: { kind: "word", words: ["together", "apart"] },
    use: "honoured",
    defaultDescription: "none: needed in each section",
    description: "Whether the group's VMs run on one host, or on different ones.",
    tradeOff: "If a strict group cannot be kept, VMs stay down, and `status` says which.",
  },
  {
    section: "machines.group",
    key: "members",
    type: { kind: "machines" },
    use: "honoured",
    defaultDescription: "none: needed in each section",
    description: 'The group\'s VMs. A name with blanks is quoted: `"Home Server 1" web1`.',
  },
];

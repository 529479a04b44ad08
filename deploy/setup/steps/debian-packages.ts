// The single list of the Debian packages that Quorate, its lab and its tests use, each with its reason. The set-up
// installs the missing ones, and the manual quotes the list.

export interface DebianPackage {
  readonly name: string;
  readonly why: string;
}

export const debianPackages: readonly DebianPackage[] = [
  { name: "corosync", why: "`corosync -t` judges the configuration files that we write (never started)" },
  { name: "curl", why: "the lab reads the console's API with it" },
  { name: "iproute2", why: "addresses, bridges and namespaces (ip), sockets of a dead route (ss)" },
  { name: "iptables", why: "a test writes the rules by which Docker and others drop bridged traffic" },
  {
    name: "iputils-arping",
    why: "finds the computer that has taken the cluster address, as a remedy of ours says",
  },
  { name: "iputils-ping", why: "probes the cluster address in the lab" },
  { name: "libatomic1", why: "Node links against it" },
  { name: "libfaketime", why: "steps the wall clock of a lab host's processes (npm run chaos)" },
  { name: "nats-server", why: "the local message bus of every node (Quorate starts its own)" },
  { name: "nftables", why: "the gates: kernel filters that close by themselves" },
  { name: "perl", why: "raw sockets: announces the cluster address, probes it in the lab" },
  { name: "tcpdump", why: "the lab's outside observer: who answered, by kernel timestamps" },
  { name: "util-linux", why: "unshare, nsenter, setpriv, flock: the lab's hosts and this set-up" },
];

/**
 * The additional packages for the lab's VMs, installed only on request. libvirt-daemon-system is left out because it
 * would add units and a network to this computer, and each lab host starts its own libvirtd.
 */
export const vmPackages: readonly DebianPackage[] = [
  { name: "busybox-static", why: "what runs in the lab's guests before their server does" },
  { name: "libvirt-clients", why: "virsh: how a host's VMs are started, paused, moved and watched" },
  { name: "libvirt-daemon", why: "libvirtd: one in each lab host, none on this computer" },
  { name: "libvirt-daemon-driver-qemu", why: "libvirtd's part for QEMU" },
  {
    name: "libvirt-daemon-driver-storage-iscsi-direct",
    why: "a storage pool whose volumes are network disks",
  },
  { name: "libvirt-l10n", why: "translates the messages of one libvirtd in the tests" },
  {
    name: "openvswitch-switch",
    why: "runs in a guest, where the gate holds its ports; never started on this computer",
  },
  { name: "qemu-block-extra", why: "QEMU's disks on iSCSI and in Ceph" },
  { name: "qemu-guest-agent", why: "runs in a guest, and answers its probe; never started on this computer" },
  { name: "qemu-system-x86", why: "runs the guests, without KVM" },
  { name: "acl", why: "setfacl: a VM's access to backing images" },
  { name: "qemu-utils", why: "qemu-nbd: the disks in the lab's storage host" },
  { name: "systemd", why: "boots in a guest: the gates come before libvirt" },
  { name: "tgt", why: "an iSCSI target that redirects logins; none runs on this computer" },
  { name: "virtinst", why: "virt-install: defines a VM as administrators do" },
];

const mmdebstrap = {
  name: "mmdebstrap",
  why: "makes the Debian systems that the tests boot hosts from, or build the image of a container on",
};

/** The packages for the container tests. */
export const containerPackages: readonly DebianPackage[] = [
  { name: "docker-compose", why: "starts a node as deploy/compose says, on the hosts of a test" },
  { name: "docker.io", why: "Docker on these hosts; none runs on this computer" },
  {
    name: "openipmi",
    why: "ipmi_sim: management boards, by which the image's fence agent switches these hosts off",
  },
  mmdebstrap,
];

/** The packages for the test of UEFI variables and TPM state. */
export const firmwarePackages: readonly DebianPackage[] = [
  { name: "ovmf", why: "the UEFI firmware of a test's guest" },
  { name: "swtpm", why: "that guest's TPM" },
  { name: "swtpm-tools", why: "libvirt creates a TPM's first state with swtpm_setup" },
];

/** The packages for the console's tests. */
export const browserPackages: readonly DebianPackage[] = [
  { name: "chromium", why: "opens the console's page as people do" },
];

/** The packages for the test against a real Ceph. */
export const cephPackages: readonly DebianPackage[] = [
  { name: "ceph-mon", why: "the lab's Ceph, which a test asks for" },
  { name: "ceph-osd", why: "the lab's Ceph, which a test asks for" },
  { name: "ceph-common", why: "makes images in it" },
];

/** The packages for the check of shell scripts and Perl files. */
export const scriptPackages: readonly DebianPackage[] = [
  { name: "perl", why: "has the modules that the lab's Perl files load" },
  { name: "shellcheck", why: "lints the shell scripts" },
];

/** The tools that `npm run package` needs besides dpkg. */
export const packagingPackages: readonly DebianPackage[] = [
  { name: "gpg", why: "signs the packages, if it is given a key" },
  { name: "gpg-agent", why: "holds that key for gpg" },
  { name: "lowdown", why: "turns the manual into pages for `man`" },
];

export const rpmPackages: readonly DebianPackage[] = [{ name: "rpm", why: "rpmbuild packs the RPM" }];

/** The guests boot this package's kernel. It is fetched and unpacked next to the toolchain, not installed. */
export const guestKernelPackage = "linux-image-cloud-amd64";

/** The packages for the tests that boot whole Debian hosts. */
export const hostPackages: readonly DebianPackage[] = [
  mmdebstrap,
  { name: "openssh-client", why: "their keys, by which one host reaches the other" },
];

/** The packages for the twin test, which runs on Debian 13 hosts. */
export const twinPackages: readonly DebianPackage[] = [
  { name: "gcc", why: "compiles the guest of the twin test" },
];

/** The packages for the benchmark with twins. */
export const databasePackages: readonly DebianPackage[] = [
  { name: "e2fsprogs", why: "makes the guests' root file system" },
  { name: "postgresql-client", why: "psql: commits rows to the guests" },
];

/** What its guest has in addition to a minimal Debian 12. The agent sets the clock with hwclock, from util-linux-extra. */
export const databaseGuestPackages = [
  ...[guestKernelPackage, "tiny-initramfs", "systemd-sysv", "iproute2"],
  ...["postgresql", "qemu-guest-agent", "util-linux-extra"],
];

/** The packages for the test of deploy/ansible. */
export const ansiblePackages: readonly DebianPackage[] = [
  { name: "ansible-core", why: "runs the role against whole Debian hosts" },
];

/** The packages that Debian's installer leaves on a host, including ifupdown and sshd. */
const installed =
  "systemd systemd-sysv dbus udev ifupdown iproute2 iputils-ping openssh-server ca-certificates procps less rsync " +
  "curl nano kmod libpam-systemd libnss-systemd cron logrotate tzdata netbase nftables";
/** The additional packages of a VM host. */
const virtualisation =
  "bridge-utils libvirt-daemon-system libvirt-clients qemu-system-x86 qemu-utils dmidecode dnsmasq-base iptables " +
  "netcat-openbsd";

/**
 * The Debian systems of the test hosts. `later` lists the packages that the manual or a test installs on them
 * afterwards, from apt's cache.
 */
export const debianTrees = [
  {
    suite: "bookworm",
    // qemu-block-extra has QEMU's iSCSI driver. Debian installs it with QEMU, as a recommended package.
    packages: `${installed} ${virtualisation} qemu-block-extra virtinst`.split(" "),
    later: [
      ...["libatomic1", "nats-server", "systemd", "libvirt-daemon", "libvirt-daemon-system", "nftables"],
      "prometheus-node-exporter",
      // The metapackage `cockpit` would also fetch NetworkManager, udisks and PackageKit, which it recommends.
      ...["cockpit-ws", "cockpit-system", "cockpit-machines"],
    ],
  },
  {
    suite: "trixie",
    packages: `${installed} ${virtualisation}`.split(" "),
    later: ["libatomic1", "nats-server"],
  },
];

/** The packages for the tests that boot hosts with their own kernel under QEMU. */
export const emulatedHostPackages: readonly DebianPackage[] = [
  { name: "binutils", why: "assembles the boot sector that writes numbered blocks" },
  { name: "e2fsprogs", why: "makes the hosts' root file system" },
  { name: "gcc", why: "compiles the library that lets User-Mode Linux boot on CPUs with AMX" },
  { name: "libc6-dev", why: "the headers for that library" },
  { name: "xfsprogs", why: "makes a data disk with XFS for User-Mode Linux" },
];

/** What the image of those hosts has in addition to the Debian 12 tree. One image serves hosts and storage servers. */
export const hostImagePackages = [
  ...["apparmor", "libatomic1", "nats-server", "conntrack", "acl", "nfs4-acl-tools"],
  ...["nfs-common", "nfs-kernel-server", "drbd-utils", "e2fsprogs"],
  ...["open-iscsi", "multipath-tools", "lvm2", "sg3-utils", "targetcli-fb", "tgt"],
  ...["docker.io", "docker-compose", "virtnbdbackup"],
];

/** What the hosts have in addition to the Debian 12 tree, to behave like those of others. */
export const variantPackages = {
  nut: ["nut-server", "nut-client"],
  ubuntu: ["netplan.io", "ufw", "needrestart"],
  el: ["rpm", "dnf", "firewalld", "network-manager", "libatomic1"],
  // keepalived is for `bench:failover --peers`. It does not start without a configuration.
  pacemaker: [
    "pacemaker",
    "pacemaker-cli-utils",
    "corosync",
    "resource-agents",
    "libxml2-utils",
    "keepalived",
  ],
};

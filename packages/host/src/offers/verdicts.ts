/**
 * Decides from a host's facts whether it meets a requirement. A missing fact gives no verdict, never a negative one.
 */
import { isIPv6, SocketAddress } from "node:net";
import { assertNever, printable, quotedForShell } from "@quorate/contracts";
import { hasBridge, type NetworkKind } from "../definition/libvirt-networks.ts";
import { isGatedAlike } from "../definition/resolve-definition.ts";
import { numbersOf } from "./number-lists.ts";
import { hostFamily, installHint, libvirtDaemon } from "../tools/distribution.ts";
import type { Platform, Requirement, Verdict } from "./types.ts";

/** What libvirt's `domcapabilities` lists for a platform. A list that this libvirt does not print is missing. */
export type Capabilities = Partial<
  Record<"firmware" | "display" | "TPM" | "CPU model" | "Hyper-V feature", readonly string[]>
> & {
  /** The emulator's program. */
  readonly path: string;
};

export interface LibvirtFacts {
  /** A value is null if libvirt has no such network. */
  readonly networks: ReadonlyMap<string, { kind: NetworkKind; bridge: string; portgroups: string[] } | null>;
  readonly activeNetworks: readonly string[];
  readonly activePools: readonly string[];
  readonly nwfilters: readonly string[];
  /** The UUID of each secret, keyed both by UUID and by usage. */
  readonly secrets: ReadonlyMap<string, string>;
}

export interface EmulatorFacts {
  /** Keyed by `platformKey`. A value is null if libvirt refuses that platform. */
  readonly platforms: ReadonlyMap<string, Capabilities | null>;
  /** The `cpuKey` of each CPU model that the host cannot provide. */
  readonly incompatibleCpus: ReadonlySet<string>;
}

export interface LinkFacts {
  /** The kind of each network interface, such as `bridge`. */
  readonly kinds: ReadonlyMap<string, string>;
  readonly addresses: readonly string[];
}

export interface KernelFacts {
  /** Free pages, by their size in KiB. */
  readonly freeHugepages: ReadonlyMap<number, number>;
  readonly defaultHugepageKib: number;
  /** The same for each NUMA node. */
  readonly freeHugepagesOfNodes: readonly { node: number; sizeKib: number; free: number }[];
  /** The page sizes for which hugetlbfs is mounted. */
  readonly mountedHugepageKib: readonly number[];
  /** Null if the kernel does not list them. */
  readonly numaNodes: string | null;
  readonly onlineCpus: string;
  readonly possibleCpus: string;
  /** The families, 4 or 6, in which any address can be bound. */
  readonly nonlocalBind: readonly number[];
  /** UUIDs of the secrets that libvirt has stored without a value. */
  readonly emptySecrets: ReadonlySet<string>;
  /** qemu.conf does not give swtpm's sockets to the group that managed VMs run in. */
  readonly lacksTpmGroup: boolean;
}

/** Each part is null if it could not be read. */
export interface HostFacts {
  readonly libvirt: LibvirtFacts | null;
  readonly emulators: EmulatorFacts | null;
  readonly links: LinkFacts | null;
  readonly kernel: KernelFacts | null;
  /** Whether each path exists. One on a mount that does not answer is not listed. */
  readonly files: ReadonlyMap<string, boolean>;
  /** Whether QEMU can load each driver, by `driverKey`. One that could not be tried is not listed. */
  readonly blockDrivers: ReadonlyMap<string, boolean>;
}

const HAS: Verdict = { has: true };

export function platformKey({ emulator, arch, virtType, machine }: Platform): string {
  return JSON.stringify([emulator, arch, virtType, machine]);
}

export function cpuKey({ platform, compared }: Requirement & { kind: "CPU model" }): string {
  return `${platformKey(platform)} ${compared}`;
}

export function driverKey({ platform, name }: Requirement & { kind: "block driver" }): string {
  return `${platformKey(platform)} ${name}`;
}

function lacks(what: string, remedy: string): Verdict {
  return { has: false, what: printable(what), remedy: printable(remedy) };
}

/** Returns null if the facts are not enough to decide. */
export function verdictOn(requirement: Requirement, facts: HostFacts): Verdict | null {
  const { libvirt, emulators, links, kernel } = facts;
  const { name } = requirement;
  switch (requirement.kind) {
    case "bridge":
      return links && onBridge(name, requirement.isOpenVswitch, links);
    case "interface":
      return (
        links &&
        (links.kinds.has(name)
          ? HAS
          : lacks(
              `the network interface ${name}`,
              "Give the host's interface that name, or use a libvirt network that maps to each host's own.",
            ))
      );
    case "address":
      return links && kernel && onAddress(name, links, kernel);
    case "network":
      return libvirt && links && onNetwork(requirement, libvirt, links);
    case "pool":
      return (
        libvirt &&
        (libvirt.activePools.includes(name) ? HAS : lacks(`the active storage pool ${name}`, startPool(name)))
      );
    case "nwfilter":
      return (
        libvirt &&
        (libvirt.nwfilters.includes(name)
          ? HAS
          : lacks(
              `the nwfilter ${name}`,
              `Copy it from a host that has it: virsh nwfilter-dumpxml ${quotedForShell(name)}, then virsh nwfilter-define FILE`,
            ))
      );
    case "secret":
      return libvirt && kernel && onSecret(requirement, libvirt, kernel);
    case "file":
      return onFile(requirement, facts.files.get(name));
    case "hugepages":
      return kernel && onHugepages(requirement, kernel);
    case "pinned CPU":
      return kernel && onCpus(name, kernel);
    case "NUMA node":
      return kernel && onNumaNodes(name, kernel);
    case "block driver":
      return onBlockDriver(name, facts.blockDrivers.get(driverKey(requirement)));
    case "emulator":
    case "KVM":
    case "machine type":
    case "firmware":
    case "display":
    case "CPU model":
    case "Hyper-V feature":
      return emulators && onPlatform(requirement, emulators);
    case "TPM":
      return emulators && kernel && onTpm(onPlatform(requirement, emulators), kernel);
    default:
      return assertNever(requirement);
  }
}

function onBridge(name: string, isOpenVswitch: boolean, { kinds }: LinkFacts): Verdict {
  const kind = kinds.get(name);
  if (kind === "bridge" || (isOpenVswitch && kind !== undefined)) return HAS;
  return lacks(
    `the bridge ${name}`,
    "Create it in the host's network configuration, as on the hosts that have it.",
  );
}

function onAddress(name: string, { addresses }: LinkFacts, { nonlocalBind }: KernelFacts): Verdict {
  const isSix = isIPv6(name);
  const address = isSix
    ? new SocketAddress({ address: name.replace(/%.*/, ""), family: "ipv6" }).address
    : name;
  if (addresses.includes(address) || nonlocalBind.includes(isSix ? 6 : 4)) return HAS;
  return lacks(
    `the listen address ${name}`,
    "Let the VM's display or serial port listen on 127.0.0.1 or 0.0.0.0, and define it again.",
  );
}

function onNetwork(
  { name, resolvedAs, portgroup }: Requirement & { kind: "network" },
  libvirt: LibvirtFacts,
  links: LinkFacts,
): Verdict {
  const [network, quoted] = [libvirt.networks.get(name) ?? null, quotedForShell(name)];
  const start = `virsh net-start ${quoted}; virsh net-autostart ${quoted}`;
  const what = `the libvirt network ${name}`;
  if (network === null) return lacks(what, `Define it (virsh net-define FILE), then: ${start}`);
  if (!libvirt.activeNetworks.includes(name))
    return lacks(`${what} (it is not active)`, `Start it: ${start}`);
  if (hasBridge(resolvedAs) && !isGatedAlike(network.kind, resolvedAs))
    return lacks(
      `${what} of the kind ${resolvedAs} (its own is ${network.kind})`,
      `Make it like the other hosts': virsh net-edit ${quoted}`,
    );
  if (portgroup !== "" && !network.portgroups.includes(portgroup))
    return lacks(
      `the portgroup ${portgroup} of ${what}`,
      `Add it: virsh net-update ${quoted} add portgroup FILE --live --config`,
    );
  if (!hasBridge(network.kind)) return HAS;
  const verdict = onBridge(network.bridge, network.kind === "openvswitch", links);
  return verdict.has
    ? { has: true, bridge: network.bridge }
    : lacks(`${verdict.what} of ${what}`, verdict.remedy);
}

function startPool(name: string): string {
  const quoted = quotedForShell(name);
  return `Define the pool if it is missing (virsh pool-define FILE), then: virsh pool-start ${quoted}; virsh pool-autostart ${quoted}`;
}

function onSecret(
  { name, by }: Requirement & { kind: "secret" },
  { secrets }: LibvirtFacts,
  { emptySecrets }: KernelFacts,
): Verdict {
  const uuid = secrets.get(by === "uuid" ? name.replaceAll("-", "") : `usage ${name}`);
  const what = by === "uuid" ? `the libvirt secret ${name}` : `the libvirt secret for ${name}`;
  const setValue = (id: string) => `virsh secret-set-value ${quotedForShell(id)} --interactive`;
  if (uuid === undefined)
    return lacks(
      what,
      `Define it with the same ${by === "uuid" ? "UUID" : "usage"} (virsh secret-define FILE), then: ${setValue(by === "uuid" ? name : "UUID")}`,
    );
  return emptySecrets.has(uuid) ? lacks(`a value for ${what}`, `Set it: ${setValue(uuid)}`) : HAS;
}

function onFile(
  { name, role, pool }: Requirement & { kind: "file" },
  exists: boolean | undefined,
): Verdict | null {
  if (exists !== false) return exists === undefined ? null : HAS;
  if (pool !== "") return lacks(`the ${role} ${name} of the pool ${pool}`, startPool(pool));
  const remedies: Readonly<Record<string, string>> = {
    disk: "Mount or attach its storage at the same path.",
    firmware: `Install the package that has it (${installHint("ovmf")}).`,
    program: "Install the package that has it, or name the path that every host has.",
    directory: "Create or mount it.",
    device: "Attach it, or take it out of the VM's definition.",
  };
  return lacks(`the ${role} ${name}`, remedies[role] ?? "Copy it to the same path.");
}

function onHugepages(
  { sizeKib, totalKib, hostNodes, isMemfd }: Requirement & { kind: "hugepages" },
  kernel: KernelFacts,
): Verdict {
  const size = sizeKib ?? kernel.defaultHugepageKib;
  const pages = Math.ceil(totalKib / size);
  const pools = [
    {
      pool: `hugepages of ${size} KiB`,
      free: kernel.freeHugepages.get(size) ?? 0,
      directory: "/sys/kernel/mm",
    },
  ];
  if (hostNodes !== undefined && kernel.numaNodes !== null) {
    const nodes = numbersOf(hostNodes);
    const own = kernel.freeHugepagesOfNodes.filter((each) => each.sizeKib === size && nodes.has(each.node));
    pools.unshift({
      pool: `hugepages of ${size} KiB on NUMA node ${hostNodes}`,
      free: own.reduce((sum, { free }) => sum + free, 0),
      directory: `/sys/devices/system/node/node${[...nodes][0] ?? 0}`,
    });
  }
  const short = pools.find(({ free }) => free < pages);
  if (short !== undefined)
    return lacks(
      `${pages} free ${short.pool}`,
      `Reserve more in ${short.directory}/hugepages/hugepages-${size}kB/nr_hugepages, and at boot.`,
    );
  if (isMemfd !== true && !kernel.mountedHugepageKib.includes(size))
    return lacks(
      `a mount of hugetlbfs for pages of ${size} KiB`,
      `Mount one, also in /etc/fstab: mount --mkdir -t hugetlbfs -o pagesize=${size}K hugetlbfs /dev/hugepages-${size}K; systemctl restart ${libvirtDaemon()}`,
    );
  return {
    has: true,
    hugepages: pools.map(({ pool, free }) => ({ pool, neededKib: pages * size, freeKib: free * size })),
  };
}

function onNumaNodes(name: string, { numaNodes }: KernelFacts): Verdict | null {
  if (numaNodes === null) return null;
  if (numbersOf(name).isSubsetOf(numbersOf(numaNodes))) return HAS;
  return lacks(
    `the NUMA node ${name}`,
    "Bind the VM's memory (numatune) to nodes that every host has, or not at all, and define it again.",
  );
}

function onBlockDriver(name: string, isLoadable: boolean | undefined): Verdict | null {
  if (isLoadable !== false) return isLoadable === undefined ? null : HAS;
  const isLeftOut = hostFamily() === "el" && name !== "rbd" && name !== "https";
  const remedy = isLeftOut
    ? "Enterprise Linux builds QEMU without it. Let the host's kernel reach the storage: san.md or nfs.md in the manual."
    : `Install it (${installHint("qemu-block-extra")}).`;
  return lacks(`QEMU's block driver ${name}`, remedy);
}

/** The kernel refuses a set that has no online CPU, or one that the host can never have. */
function onCpus(name: string, { onlineCpus, possibleCpus }: KernelFacts): Verdict {
  const wanted = numbersOf(name);
  if (wanted.isSubsetOf(numbersOf(possibleCpus)) && !wanted.isDisjointFrom(numbersOf(onlineCpus))) return HAS;
  return lacks(
    `the pinned CPUs ${name}`,
    "Pin the VM to CPUs that every host has, or not at all, and define it again.",
  );
}

const PLATFORM_LACKS = {
  emulator: (name: string) =>
    lacks(
      `the emulator ${name}`,
      "Install that QEMU, or name one that every host has and define the VM again.",
    ),
  KVM: () =>
    lacks(
      "KVM",
      "Enable virtualisation in its firmware, and load kvm_intel or kvm_amd: virt-host-validate qemu",
    ),
  "machine type": (name: string) =>
    lacks(
      `the machine type ${name}`,
      "Upgrade its QEMU, or give the VM an older machine type and define it again.",
    ),
  firmware: () => lacks("UEFI firmware", `Install it (${installHint("ovmf")}).`),
  display: () =>
    lacks(
      "a QEMU with SPICE",
      `Give the VM a VNC display, or install it (${installHint("qemu-system-modules-spice")}).`,
    ),
  TPM: () => lacks("a TPM emulator", `Install it (${installHint("swtpm", "swtpm-tools")}).`),
  "CPU model": (name: string) =>
    lacks(
      `the CPU model ${name}`,
      "Give the VM a CPU model and features that every host has, and define it again. To find them, append each host's `virsh domcapabilities` to one file, and run: virsh hypervisor-cpu-baseline --migratable FILE",
    ),
  "Hyper-V feature": (name: string) =>
    lacks(
      `the Hyper-V feature ${name}`,
      `Remove <${name}> from <hyperv> in the VM's definition, and define it again.`,
    ),
};

function onTpm(emulator: Verdict | null, { lacksTpmGroup }: KernelFacts): Verdict | null {
  if (emulator?.has !== true || !lacksTpmGroup) return emulator;
  return lacks(
    'the setting swtpm_group = "kvm"',
    `Add it to /etc/libvirt/qemu.conf, then: systemctl restart ${libvirtDaemon()}`,
  );
}

function onPlatform(
  requirement: Exclude<Extract<Requirement, { platform: Platform }>, { kind: "block driver" }>,
  { platforms, incompatibleCpus }: EmulatorFacts,
): Verdict | null {
  const { kind, name, platform } = requirement;
  const at = (change: Partial<Platform>) => platforms.get(platformKey({ ...platform, ...change }));
  const capabilities = at({});
  if (capabilities === undefined) return null;
  if (capabilities === null) {
    const earlier = {
      emulator: undefined,
      KVM: at({ virtType: "", machine: "" }),
      "machine type": at({ machine: "" }),
    };
    // The first stage that libvirt refuses is the cause. The later stages get no verdict.
    const isCause = kind in earlier && earlier[kind as keyof typeof earlier] !== null;
    return isCause ? PLATFORM_LACKS[kind](name) : null;
  }
  if (kind === "emulator" || kind === "KVM" || kind === "machine type") return HAS;
  const isListed = capabilities[kind]?.includes(name) ?? true;
  const isUsable = requirement.kind !== "CPU model" || !incompatibleCpus.has(cpuKey(requirement));
  return isListed && isUsable ? HAS : PLATFORM_LACKS[kind](name);
}

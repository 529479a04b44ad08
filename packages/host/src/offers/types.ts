/** What libvirt's `domcapabilities` is asked for. An empty field leaves the choice to libvirt. */
export interface Platform {
  readonly emulator: string;
  readonly arch: string;
  readonly virtType: string;
  readonly machine: string;
}

export type Requirement = { readonly name: string } & (
  | { readonly kind: "bridge"; readonly isOpenVswitch: boolean }
  | { readonly kind: "interface" | "address" | "pool" | "nwfilter" | "pinned CPU" | "NUMA node" }
  /** `resolvedAs`: the kind of network that the VM's gate was set up for. */
  | { readonly kind: "network"; readonly resolvedAs: string | null; readonly portgroup: string }
  | { readonly kind: "secret"; readonly by: "uuid" | "usage" }
  /** `role`: what the file is to the VM, such as `kernel`. `pool`: the storage pool that provides it, or empty. */
  | { readonly kind: "file"; readonly role: string; readonly pool: string }
  /** `sizeKib` null: the host's default size. `hostNodes`: the NUMA nodes that must provide them, if not any may. */
  | {
      readonly kind: "hugepages";
      readonly sizeKib: number | null;
      readonly totalKib: number;
      readonly hostNodes?: string;
      /** Such memory needs no mount of hugetlbfs. */
      readonly isMemfd?: true;
    }
  /** `name` is a protocol of network disks. */
  | { readonly kind: "block driver"; readonly platform: Platform }
  | { readonly kind: "emulator" | "KVM" | "machine type"; readonly platform: Platform }
  /** `name` is one of the values that libvirt lists for that kind. */
  | { readonly kind: "firmware" | "display" | "TPM" | "Hyper-V feature"; readonly platform: Platform }
  /** `compared`: the `<cpu>` that libvirt compares with the host's at a start; empty if it does not. */
  | { readonly kind: "CPU model"; readonly platform: Platform; readonly compared: string }
);

/** How much of a host's hugepages of one kind a requirement would take, and how much of them is free. */
export interface HugepageUse {
  readonly pool: string;
  readonly neededKib: number;
  readonly freeKib: number;
}

/** `bridge`: the one that a libvirt network uses on this host. */
export type Verdict =
  | { readonly has: true; readonly bridge?: string; readonly hugepages?: readonly HugepageUse[] }
  | { readonly has: false; readonly what: string; readonly remedy: string };

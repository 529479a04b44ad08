/** Whether a running guest can continue on another host's processor. See docs/adr/0098-compare-processors-as-libvirt-sees-them.md. */
import { z } from "zod";

export const ProcessorSchema = z.object({
  /** The model's name and a digest of its features. */
  name: z.string(),
  /** Vendor, family and model number. It is missing where only the name is known. */
  model: z.string().optional(),
  /** The kernel's feature flags, sorted and separated by blanks. */
  flags: z.string().optional(),
  /**
   * The features that libvirt can give a guest, in the same form but by libvirt's names. It is missing on ARM, and
   * until libvirt has answered.
   */
  guestFlags: z.string().optional(),
});
export type Processor = z.infer<typeof ProcessorSchema>;

/** Kernel flags that no guest sees. They vary with the firmware's settings and the kernel's version. */
const HOST_FLAGS: ReadonlySet<string> = new Set(
  [
    // What the kernel does. Linux 6.1 prints the first two, and 6.12 does not.
    "invpcid_single ibpb_exit_to_user pti split_lock_detect tsc_known_freq tdx_host_platform",
    // Power and heat.
    "acc_power aperfmperf cpb cppc dtherm epb est hfi hw_pstate ida pln proc_feedback pts rapl tm2",
    "hwp hwp_act_window hwp_epp hwp_notify hwp_pkg_req",
    // Shares of the cache and of the memory's bandwidth.
    "cat_l2 cat_l3 cdp_l2 cdp_l3 cqm cqm_llc cqm_mbm_local cqm_mbm_total cqm_occup_llc mba rdt_a",
    // The platform.
    "amd_ppin intel_ppin dca sdbg sme smx tme",
  ].flatMap(flagsOf),
);

/** The register IA32_ARCH_CAPABILITIES and its bits. AMD's processors lack it, and KVM emulates it there. */
const ARCH_CAPABILITIES: ReadonlySet<string> = new Set(
  [
    "arch-capabilities rdctl-no ibrs-all rsba skip-l1dfl-vmentry ssb-no mds-no pschange-mc-no tsx-ctrl taa-no",
    "sbdr-ssdp-no fbsdp-no psdp-no fb-clear bhi-no pbrsb-no gds-no rfds-no rfds-clear its-no",
  ].flatMap(flagsOf),
);

/** libvirt 11 names some eighty more features than libvirt 9. */
const MOST_NAMED = 8;

/**
 * Explains why a running guest that uses the processor `source` unchanged (`host-passthrough`, `maximum`) cannot
 * continue on `target`, or returns null if it can. The target may have more features, because an update adds some, and
 * hosts are updated one by one.
 */
export function processorDifference(source: Processor, target: Processor): string | null {
  const isSame = source.name === target.name;
  if (!isSame && (source.model === undefined || source.model !== target.model || source.flags === undefined))
    return `has another processor (${target.name})`;
  if (source.guestFlags !== undefined && target.guestFlags !== undefined)
    return guestFlagsDifference(source.guestFlags, target);
  if (isSame) return null;
  const missing = missingFrom(target.flags, source.flags).filter((flag) => !HOST_FLAGS.has(flag));
  return missing.length === 0 ? null : `lacks the processor features ${listed(missing)}`;
}

/** Explains which of a running guest's features `target` cannot give it. Returns null if there are none, or that is unknown. */
export function guestFlagsDifference(needed: string, { guestFlags, model }: Processor): string | null {
  if (guestFlags === undefined) return null;
  // QEMU 10.1 no longer lists that register on AMD, but still gives it to a guest with an older machine type.
  const hidesRegister =
    /^(AuthenticAMD|HygonGenuine) /.test(model ?? "") && !flagsOf(guestFlags).includes("arch-capabilities");
  const missing = missingFrom(guestFlags, needed).filter(
    (flag) => !(hidesRegister && ARCH_CAPABILITIES.has(flag)),
  );
  return missing.length === 0 ? null : `cannot give a guest the processor features ${listed(missing)}`;
}

function missingFrom(offered: string | undefined, needed: string | undefined): string[] {
  const has = new Set(flagsOf(offered ?? ""));
  return flagsOf(needed ?? "").filter((flag) => !has.has(flag));
}

function flagsOf(text: string): string[] {
  return text === "" ? [] : text.split(" ");
}

function listed(flags: readonly string[]): string {
  const more = flags.length - MOST_NAMED;
  return flags.slice(0, MOST_NAMED).join(" ") + (more > 0 ? ` and ${more} more` : "");
}

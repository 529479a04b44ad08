/** Offers: which of the things that VMs need each host provides. See docs/adr/0050-hosts-report-what-they-offer.md. */
import { z } from "zod";
import { NodeIdSchema } from "../cluster-config.ts";

const UNMET_REQUIREMENT_FIELDS = {
  kind: z.string().describe("Such as `bridge`, `secret` or `emulator`."),
  what: z.string().describe("Such as `the bridge br20`."),
  remedy: z.string().describe("What to do on a host that lacks it."),
};

/** A reason for which a host would refuse a start, whatever the definition requires. */
const HostRefusalSchema = z.object({
  ...UNMET_REQUIREMENT_FIELDS,
  /** Missing if the host would refuse every VM. */
  vms: z.array(z.string()).optional(),
});
export type HostRefusal = z.infer<typeof HostRefusalSchema>;

/** The requirements that one host meets and lacks, by key. A key in neither list has not been checked. */
export const HostOfferSchema = z.object({
  /** Changes with the content. The host's report carries it, and the others fetch the offer when it is new. */
  digest: z.string(),
  has: z.array(z.string()),
  lacks: z.array(z.object({ key: z.string(), ...UNMET_REQUIREMENT_FIELDS })),
  /** The bridge that each libvirt network uses on this host. */
  bridges: z.array(z.object({ network: z.string(), bridge: z.string() })).optional(),
  /** What each requirement that the host meets would take from its pools of hugepages, so that VMs can be added up. */
  hugepages: z
    .array(z.object({ key: z.string(), pool: z.string(), neededKib: z.number(), freeKib: z.number() }))
    .optional(),
  refusals: z.array(HostRefusalSchema).optional(),
});
export type HostOffer = z.infer<typeof HostOfferSchema>;

/** Something that a VM needs, and the hosts that lack it. */
export const UnmetRequirementSchema = z.object({ ...UNMET_REQUIREMENT_FIELDS, nodes: z.array(NodeIdSchema) });
export type UnmetRequirement = z.infer<typeof UnmetRequirementSchema>;

/** Which hosts could start which VMs. It is grouped, because thousands of VMs may need the same bridge. */
export const OfferSummarySchema = z.object({
  /**
   * The members that accept VMs. Each meets all requirements of a VM, unless `lacking` or `unchecked` lists it for that
   * VM.
   */
  hosts: z.array(NodeIdSchema),
  lacking: z.array(UnmetRequirementSchema.extend({ vms: z.array(z.string()) })),
  /** The hosts that have not checked yet, or cannot. */
  unchecked: z.array(z.object({ nodes: z.array(NodeIdSchema), vms: z.array(z.string()) })),
});
export type OfferSummary = z.infer<typeof OfferSummarySchema>;

import {
  type HostRefusal,
  QuorateError,
  quotedForShell,
  runningDefinition,
  type VmRecord,
} from "@quorate/contracts";
import type { HostResources } from "../hypervisor/host-resources.ts";

/** The kind of a refusal that concerns only a VM's next start. Its running instance can still be live-migrated. */
export const VALID_DEFINITION = "valid definition";
/** libvirt may be upgraded meanwhile, or answer again. */
const CHECK_AGAIN_MS = 60_000;

interface Verdict {
  readonly rejection: string | null;
  readonly validUntilMs: number;
}

/**
 * Finds the VMs whose next start this host's libvirt would reject. Their definitions may stem from an older version, or
 * from a host with another libvirt. A check costs a process, so only suspects and redefined running VMs get one.
 */
export class RejectedDefinitions {
  readonly #resources: Pick<HostResources, "rejection">;
  /** By the digest of the definition. */
  readonly #verdicts = new Map<string, Verdict>();

  constructor(resources: Pick<HostResources, "rejection">) {
    this.#resources = resources;
  }

  /** Checks at most one definition, so that many do not hold up the caller. Returns all known refusals. */
  async refresh<Stored extends { readonly record: VmRecord }>(
    all: readonly Stored[],
    suspects: ReadonlySet<unknown>,
    textOf: (stored: Stored) => Promise<string | null>,
  ): Promise<HostRefusal[]> {
    const checked = all.filter(
      ({ record }) =>
        record.wanted !== "undefined" &&
        (suspects.has(record.vm) || runningDefinition(record) !== record.definition),
    );
    const digests = new Set(checked.map(({ record }) => record.definition));
    for (const digest of this.#verdicts.keys()) if (!digests.has(digest)) this.#verdicts.delete(digest);
    const due = checked.find(
      ({ record }) => performance.now() >= (this.#verdicts.get(record.definition)?.validUntilMs ?? 0),
    );
    if (due !== undefined) await this.#check(due.record.definition, textOf(due));
    return checked.flatMap(({ record: { vm, definition } }) => {
      const rejection = this.#verdicts.get(definition)?.rejection ?? null;
      if (rejection === null) return [];
      const remedy = `Libvirt says: ${rejection} Correct what \`quorate vm dumpxml ${quotedForShell(vm)}\` prints, and store it: quorate vm define FILE`;
      return {
        kind: VALID_DEFINITION,
        what: `a definition of ${vm} that libvirt accepts`,
        remedy,
        vms: [vm],
      };
    });
  }

  /** What cannot be found out stays as it was. */
  async #check(digest: string, text: Promise<string | null>): Promise<void> {
    const validUntilMs = performance.now() + CHECK_AGAIN_MS;
    this.#verdicts.set(digest, { rejection: this.#verdicts.get(digest)?.rejection ?? null, validUntilMs });
    try {
      const xml = await text;
      if (xml === null) return;
      const rejection = await this.#resources.rejection(xml);
      this.#verdicts.set(digest, { rejection, validUntilMs: rejection === null ? Infinity : validUntilMs });
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
    }
  }
}

/** Throws QuorateError DEFINITION_BROKEN if libvirt rejects the definition. Returns a warning if it cannot be asked. */
export async function refuseRejected(
  resources: Pick<HostResources, "rejection">,
  vm: string,
  xml: string,
): Promise<string[]> {
  let rejection;
  try {
    rejection = await resources.rejection(xml);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    return [`It is not known whether libvirt accepts this definition. ${error.message}`];
  }
  if (rejection === null) return [];
  throw new QuorateError(
    "DEFINITION_BROKEN",
    `Libvirt rejects the definition of ${vm}: ${rejection}`,
    "Correct it. If it needs a newer libvirt or QEMU, define it on a host that has those.",
  );
}

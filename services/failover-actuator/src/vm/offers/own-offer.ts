import { createHash } from "node:crypto";
import type { HostOffer, HostRefusal } from "@quorate/contracts";
import { coalesced } from "@quorate/contracts/jobs";
import type { HostResources, Requirement, Verdict } from "@quorate/host/resources";

/** The interval for checks that run virsh. `HostResources.mark` detects a change of libvirt's objects sooner. */
const LIBVIRT_EVERY_MS = 60_000;
/** The interval for all other checks, and for unmet or unknown requirements, which an operator may be fixing. */
const OTHERS_EVERY_MS = 15_000;
const OBJECT_KINDS: ReadonlySet<Requirement["kind"]> = new Set(["network", "pool", "secret", "nwfilter"]);
const LINK_KINDS: ReadonlySet<Requirement["kind"]> = new Set(["bridge", "interface", "address", "network"]);

interface Checked {
  readonly requirement: Requirement;
  verdict: Verdict | undefined;
  /** The last known bridge of a libvirt network. */
  bridge?: string | undefined;
  /** When the last check began, or negative infinity if a check is due at once. */
  atMs: number;
}

/** Keeps this host's verdicts on a set of requirements up to date. */
export class OwnOffer {
  readonly #resources: HostResources;
  readonly #checked = new Map<string, Checked>();
  /** By the name of the component that found them. */
  readonly #refusals = new Map<string, readonly HostRefusal[]>();
  #offer = offerOf(this.#checked, []);
  #changeStamp: string | null = null;
  readonly #check = coalesced(() => this.#checkDue());

  constructor(resources: HostResources) {
    this.#resources = resources;
  }

  get offer(): HostOffer {
    return this.#offer;
  }

  /**
   * The bridge that a libvirt network uses on this host, or last used. A deleted bridge matters, because its VMs are
   * cut off.
   */
  bridgeOf(network: string): string | undefined {
    let last: string | undefined;
    for (const { requirement, verdict, bridge } of this.#checked.values()) {
      if (requirement.kind !== "network" || requirement.name !== network) continue;
      if (verdict?.has === true) return verdict.bridge;
      last ??= bridge;
    }
    return last;
  }

  add(requirements: ReadonlyMap<string, Requirement>): void {
    for (const [key, requirement] of requirements)
      if (!this.#checked.has(key))
        this.#checked.set(key, { requirement, verdict: undefined, atMs: -Infinity });
  }

  keepOnly(keys: ReadonlySet<string>): void {
    for (const key of this.#checked.keys()) if (!keys.has(key)) this.#checked.delete(key);
    this.#update();
  }

  /** Replaces the refusals that `source` has set before. */
  setRefusals(source: string, refusals: readonly HostRefusal[]): void {
    if (JSON.stringify(refusals) === JSON.stringify(this.#refusals.get(source) ?? [])) return;
    this.#refusals.set(source, refusals);
    this.#update();
  }

  linksChanged(): void {
    this.#expire(LINK_KINDS);
  }

  /** Checks the requirements that are due, and those in `urgent` that are not known to be met. Checks never overlap. */
  refresh(urgent: Iterable<string> = []): Promise<void> {
    for (const key of urgent) {
      const checked = this.#checked.get(key);
      if (checked !== undefined && checked.verdict?.has !== true) checked.atMs = -Infinity;
    }
    return this.#check();
  }

  #update(): void {
    this.#offer = offerOf(this.#checked, [...this.#refusals.values()].flat());
  }

  #expire(kinds: ReadonlySet<Requirement["kind"]>): void {
    for (const checked of this.#checked.values())
      if (kinds.has(checked.requirement.kind)) checked.atMs = -Infinity;
  }

  async #checkDue(): Promise<void> {
    if (this.#checked.size === 0) return;
    const changeStamp = await this.#resources.changeStamp();
    if (changeStamp !== this.#changeStamp) this.#expire(OBJECT_KINDS);
    this.#changeStamp = changeStamp;
    const nowMs = performance.now();
    // Intervals are counted from a common origin, so that requirements with the same interval share their subprocesses.
    const isDue = ({ requirement, verdict, atMs }: Checked) => {
      const costsVirsh = "platform" in requirement || OBJECT_KINDS.has(requirement.kind);
      const everyMs = costsVirsh && verdict?.has === true ? LIBVIRT_EVERY_MS : OTHERS_EVERY_MS;
      return Math.floor(atMs / everyMs) < Math.floor(nowMs / everyMs);
    };
    const due = [...this.#checked].filter(([, checked]) => isDue(checked));
    if (due.length === 0) return;
    for (const [, checked] of due) checked.atMs = nowMs;
    const verdicts = await this.#resources.check(
      new Map(due.map(([key, { requirement }]) => [key, requirement])),
    );
    for (const [key, checked] of due) {
      checked.verdict = verdicts.get(key);
      if (checked.verdict?.has === true) checked.bridge = checked.verdict.bridge;
    }
    this.#update();
  }
}

function offerOf(checked: ReadonlyMap<string, Checked>, refusals: HostRefusal[]): HostOffer {
  const all = [...checked];
  const has = all.flatMap(([key, { verdict }]) => (verdict?.has === true ? key : []));
  const lacks = all.flatMap(([key, { requirement, verdict }]) =>
    verdict?.has === false ? { key, kind: requirement.kind, what: verdict.what, remedy: verdict.remedy } : [],
  );
  const bridges = all.flatMap(([, { requirement, verdict }]) =>
    verdict?.has === true && verdict.bridge !== undefined
      ? { network: requirement.name, bridge: verdict.bridge }
      : [],
  );
  const hugepages = all.flatMap(([key, { verdict }]) =>
    verdict?.has === true ? (verdict.hugepages ?? []).map((use) => ({ key, ...use })) : [],
  );
  const digest = createHash("sha256")
    .update(JSON.stringify([has, lacks, bridges, ...hugepages, ...refusals]))
    .digest("base64url")
    .slice(0, 10);
  return {
    digest,
    has,
    lacks,
    ...(bridges.length === 0 ? {} : { bridges }),
    ...(hugepages.length === 0 ? {} : { hugepages }),
    ...(refusals.length === 0 ? {} : { refusals }),
  };
}

import {
  type DomainSelection,
  type DomainTable,
  type HostRefusal,
  isSameJson,
  type Leftover,
  type ReceivedReason,
  type SeenDomain,
  type StepArguments,
  type StepRecorder,
  type UnmanagedDisks,
} from "@quorate/contracts";
import type { StepError } from "@quorate/core-step";
import { comparisonKey } from "./comparisons.ts";
import { leftovers, unmanagedDisks } from "./findings.ts";
import { matchDomains } from "./leftovers.ts";
import { runningRecords } from "./running.ts";
import { createDomainsState, type DomainsState } from "./state.ts";
import { type Changes, type DomainsInput, stepDomains } from "./step.ts";
import type { Comparison, DomainOutcome, DomainStep } from "./steps.ts";
import { domainViews, isInTransit, type ViewSources } from "./views.ts";

export interface DomainSources extends ViewSources {
  readonly table: DomainTable;
  /** Changes with `desired` and `catalogOf`. */
  readonly recordsRevision: unknown;
  /** The domains that run here without Quorate, sorted. */
  readonly unmanaged: readonly string[];
  /** Changes with what decides, besides its XML, whether a running VM is behind its gates. */
  gatingOf(vm: string): string;
}

export interface DomainsDeps {
  readonly recorder: StepRecorder<DomainsState, StepArguments<DomainsInput>>;
  nowUs(): number;
  wakeAfter(delayUs: number, wake: () => void): void;
  sources(): DomainSources;
  /** Tells the reader what to read. Each part stays the same object until it changes. */
  select(selection: DomainSelection): void;
  /** Starts a step, and calls `answer` later. */
  begin(step: DomainStep, answer: (outcome: DomainOutcome) => void): void;
  unmanagedChanged(domains: UnmanagedDisks[]): void;
  /** Takes the VMs that libvirt would refuse to start here. */
  refusalsChanged(refusals: readonly HostRefusal[]): void;
  notify(reasons: readonly ReceivedReason[]): void;
  warn(what: string, error: StepError): void;
}

const WAKE_LIMIT_US = 60_000_000;

/** Drives the core for domains. It passes on what has changed in its sources, so that nothing is stepped at rest. */
export class DomainsLoop {
  readonly #deps: DomainsDeps;
  #state: DomainsState;
  #basis: readonly unknown[] = [];
  #selection: DomainSelection = { managedUuids: new Set(), runningNames: [], unmanagedNames: [] };
  #unused: readonly SeenDomain[] = [];
  #unmanaged: readonly string[] = [];
  #sent: { disks: UnmanagedDisks[]; refusals: HostRefusal[] } = { disks: [], refusals: [] };
  #isStopped = false;

  constructor(tokenUs: number, deps: DomainsDeps) {
    this.#deps = deps;
    this.#state = createDomainsState(tokenUs);
  }

  get state(): Readonly<DomainsState> {
    return this.#state;
  }

  /** The definitions that libvirt keeps of managed VMs without `follow`. */
  get leftovers(): Leftover[] {
    return leftovers(this.#state, this.#unused);
  }

  stop(): void {
    this.#isStopped = true;
  }

  onStartRefused(uuid: string): void {
    this.#step({ kind: "start-refused", uuid });
    this.review();
  }

  /** Call it whenever a source may have changed. A change of `baselines` alone is noticed only with `force`. */
  review({ force = false } = {}): void {
    if (this.#isStopped) return;
    const sources = this.#deps.sources();
    const basis = basisOf(sources);
    if (!force && basis.every((each, index) => each === this.#basis[index])) return;
    this.#basis = basis;
    const { table, identities, host } = sources;
    const { own, refusals } = matchDomains(table.listed ?? [], identities.values());
    this.#unused = host.config.followsTools === true ? [] : own;
    this.#unmanaged = sources.unmanaged;
    this.#select(sources);
    const views = table.listed === null ? [] : domainViews(sources, table.listed);
    const domains = changesOf(this.#state.domains, "view", new Map(views.map((each) => [each.uuid, each])));
    const comparisons = changesOf(this.#state.comparisons, "step", comparisonsOf(sources, this.#unused));
    if (Object.keys(domains).length + Object.keys(comparisons).length > 0)
      this.#step({ kind: "views", domains, comparisons });
    this.#sendDisks();
    if (!isSameJson(refusals, this.#sent.refusals))
      this.#deps.refusalsChanged((this.#sent.refusals = refusals));
  }

  #select({ host, identities, baselines, unmanaged }: DomainSources): void {
    const before = this.#selection;
    const known = [...identities.values(), ...baselines.values()].map(({ uuid }) => uuid);
    // A host has no capacity until its libvirt has answered.
    const uuids = new Set(host.config.memoryMib === 0 ? [] : known);
    const names = [...runningRecords(host).keys()];
    const isSame = uuids.size === before.managedUuids.size && uuids.isSubsetOf(before.managedUuids);
    this.#selection = {
      managedUuids: isSame ? before.managedUuids : uuids,
      runningNames: isSameJson(names, before.runningNames) ? before.runningNames : names,
      unmanagedNames: isSameJson(unmanaged, before.unmanagedNames) ? before.unmanagedNames : unmanaged,
    };
    this.#deps.select(this.#selection);
  }

  #sendDisks(): void {
    const disks = unmanagedDisks(this.#state, this.#unmanaged);
    if (!isSameJson(disks, this.#sent.disks)) this.#deps.unmanagedChanged((this.#sent.disks = disks));
  }

  #step(input: DomainsInput): void {
    if (this.#isStopped) return;
    const deps = this.#deps;
    const [before, nowUs] = [this.#state, deps.nowUs()];
    const result = deps.recorder.run(before, { input, nowUs }, () => stepDomains(before, input, nowUs));
    this.#state = result.state;
    deps.wakeAfter(Math.min(result.wakeAtUs - nowUs, WAKE_LIMIT_US), () => {
      this.review();
      this.#step({ kind: "tick" });
    });
    if (result.reasons.length > 0) deps.notify(result.reasons);
    for (const effect of result.effects) {
      if (effect.kind === "warning") deps.warn(effect.what, effect.error);
      else deps.begin(effect.step, (outcome) => this.#onDone(effect.id, effect.step, outcome));
    }
  }

  #onDone(id: number, step: DomainStep, outcome: DomainOutcome): void {
    // A change writes its domain's baseline, and nothing is decided for that domain before the next read.
    this.review({ force: step.kind === "read-list" });
    this.#step({ kind: "done", id, outcome });
    this.#sendDisks();
  }
}

function basisOf(sources: DomainSources): unknown[] {
  const { host, table, records, recordsRevision, identities, unmanaged } = sources;
  let instances = unmanaged.join("\n");
  for (const { name, state } of Object.values(host.unmanagedDomains)) instances += `\n${name} ${state}`;
  for (const { vm, instance } of Object.values(host.vms)) {
    if (isInTransit(sources, vm)) instances += `\n${vm}`;
    if (instance !== null) instances += `\n${vm} ${instance.state} ${sources.gatingOf(vm)}`;
  }
  return [host.config, table.listed, table.live, records, recordsRevision, identities, instances];
}

function comparisonsOf(sources: DomainSources, unused: readonly SeenDomain[]): Map<string, Comparison> {
  const { host, table, records } = sources;
  const all: Comparison[] = [];
  for (const [name, { placement, definition, started, unprotected, onlyByTool }] of runningRecords(host)) {
    const revision = table.live.get(name);
    const basis = JSON.stringify([
      placement,
      definition,
      started?.definition,
      unprotected,
      onlyByTool,
      sources.gatingOf(name),
    ]);
    if (revision !== undefined) all.push({ kind: "compare-running", name, revision, basis });
  }
  for (const name of sources.unmanaged) {
    const revision = table.live.get(name);
    if (revision !== undefined)
      all.push({ kind: "read-disks", name, revision }, { kind: "resolve-disks", name, revision });
  }
  const byName = new Map(unused.map((domain) => [domain.name, domain]));
  for (const { node: holder, record } of records) {
    const [domain, { vm: name, definition }] = [byName.get(record.vm), record];
    if (domain?.definition === undefined || record.wanted === "undefined") continue;
    all.push({
      kind: "compare-leftover",
      name,
      uuid: domain.uuid,
      seen: domain.definition.digest,
      definition,
      holder,
    });
  }
  return new Map(all.map((step) => [comparisonKey(step.kind, step.name), step]));
}

function changesOf<Field extends string, Value>(
  known: Readonly<Record<string, Record<Field, unknown>>>,
  field: Field,
  wanted: ReadonlyMap<string, Value>,
): Changes<Value> {
  const changes: Record<string, Value | null> = {};
  for (const key in known) if (!wanted.has(key)) changes[key] = null;
  for (const [key, value] of wanted) if (!isSameJson(value, known[key]?.[field])) changes[key] = value;
  return changes;
}

import type { DomainBaseline, SeenDomain, VmRecord } from "@quorate/contracts";
import {
  emptyStepLedger,
  type OrderedStep,
  type StepContext,
  type StepError,
  type StepLedger,
} from "@quorate/core-step";
import type { Comparison, ComparisonResult, DomainStep } from "./steps.ts";

/** A baseline without its texts. */
export interface BaselineFacts extends Omit<DomainBaseline, "xml" | "catalog"> {
  readonly digest: string | null;
  readonly hasCatalog: boolean;
}

/** What the cluster has stored about a managed VM. */
export interface StoredDefinition {
  readonly definition: string;
  /** Null while this process has not read the VM's entry in the cluster records. */
  readonly serial: number | null;
  readonly isGated: boolean;
  readonly storages: readonly string[];
  /** The digest of its list of snapshots and checkpoints. */
  readonly catalog: string | null;
}

/** What should become of a domain. */
export type DomainGoal =
  /** It is being started, moved or snapshotted, and is left alone. */
  | { readonly kind: "busy" }
  | {
      readonly kind: "persistent";
      readonly stored: StoredDefinition;
      readonly process: "none" | "paused" | "running" | "migrating";
      readonly placement: string | null;
    }
  /** Without `stored`, no managed VM has this name and UUID any more. */
  | { readonly kind: "absent"; readonly stored: StoredDefinition | null; readonly why: string }
  | { readonly kind: "released"; readonly record: VmRecord };

/** A domain that has a managed VM's UUID, or that this host has written. No other gets a view, and so a change. */
export interface DomainView {
  readonly vm: string;
  readonly uuid: string;
  readonly goal: DomainGoal;
  readonly listed: SeenDomain | null;
  readonly baseline: BaselineFacts | null;
}

export type DomainPhase =
  /** The table may be older than the last change of the domain or of its goal. */
  | "unread"
  /** A change is in flight, or waits for its turn. */
  | "changing"
  /** A tool may not have finished, or an edit may yet be stored. */
  | "waiting"
  | "busy"
  | "failed"
  | "settled";

interface Failure {
  readonly error: StepError;
  readonly sinceUs: number;
  readonly retryAtUs: number;
}

export interface Domain {
  view: DomainView;
  phase: DomainPhase;
  /** Nothing is decided until a `read-list` with this id or a later one has completed. */
  needsRead: number;
  failure: Failure | null;
  /** When a tool's edit was last committed, while libvirt's text has not been replaced since. */
  editedAtUs: number | null;
  undefinedAtUs: number | null;
  /** It was undefined, so libvirt may have dropped the snapshots that the baseline lists. */
  wasUndefined: boolean;
  /** Since when an edit has been refused for a reason that may pass. */
  refusedAtUs: number | null;
  /** The edit that the cluster has refused for good. */
  refusal: { readonly seen: string; readonly why: string } | null;
  /** A tool's start was refused, so the definition is written again. It may lack a backing image. */
  isSuspect: boolean;
  /** Whether libvirt's list of snapshots may be from before `follow`. */
  wasUnknown: boolean;
  /** The `basis` of the last `exchange-catalog` or `hand-back`. */
  catalogBasis: string | null;
  /** The last change, so that one without an effect is not repeated at once. */
  last: { readonly text: string; readonly atUs: number } | null;
}

export interface ComparisonState {
  readonly step: Comparison;
  /** Null if `result` is that of `step`. */
  readonly dueAtUs: number | null;
  readonly result: ComparisonResult | null;
  readonly error: StepError | null;
}

export interface DomainsState extends StepLedger<DomainStep> {
  config: { tokenUs: number };
  /** By UUID. */
  domains: Record<string, Domain>;
  comparisons: Record<string, ComparisonState>;
  /** The id of the last `read-list` that has succeeded. */
  lastRead: number;
  readFailure: Omit<Failure, "sinceUs"> | null;
}

export type DomainsEffect = OrderedStep<DomainStep> | { kind: "warning"; what: string; error: StepError };
export type DomainsContext = StepContext<DomainsState, DomainsEffect>;

export const RETRY_US = 1_000_000;
/** A failure that lasts this long is a problem, and is then retried only this often. */
export const LASTING_US = 15_000_000;

export function createDomainsState(tokenUs: number): DomainsState {
  const empty = { domains: {}, comparisons: {}, lastRead: 0, readFailure: null };
  return { config: { tokenUs }, ...empty, ...emptyStepLedger() };
}

export function newDomain(view: DomainView, needsRead: number): Domain {
  return {
    view,
    phase: "unread",
    needsRead,
    failure: null,
    editedAtUs: null,
    undefinedAtUs: null,
    wasUndefined: view.listed?.persistent !== true,
    refusedAtUs: null,
    refusal: null,
    isSuspect: false,
    wasUnknown: view.baseline === null,
    catalogBasis: null,
    last: null,
  };
}

/** Carries out the changes of persistent domains, in the stages of services/failover-actuator. A crash may come between any two. */
import { assertNever } from "@quorate/contracts";
import type { BaselineFacts, ChangeStep, DomainOutcome } from "@quorate/core-vm";
import type { DomainChecker } from "../checkers/domain-checker.ts";
import type { Host } from "../host/host.ts";
import { failure } from "../vm/hypervisor.ts";
import { prepared, toStore } from "./texts.ts";

/** An edit's `serial` is null if the cluster had that definition already. A text is the code of a refusal. */
export type StoreAnswer = { serial: number | null } | string;

export type ChangeDeps = {
  readonly host: Host;
  readonly checker: DomainChecker;
  serialOf(vm: string): number;
  store(
    vm: string,
    edit: { definition: string; basedOn: number },
    answer: (answer: StoreAnswer) => void,
  ): void;
  /** Continues after the time that libvirt takes for a command on this domain, if the process still lives. */
  later(vm: string, stage: () => void): void;
};

type Answer = (outcome: DomainOutcome) => void;

const DONE = { kind: "done" } as const;
const OUTDATED = { kind: "outdated" } as const;

export function updateBaseline(
  { disk }: Host,
  { vm, uuid }: Pick<BaselineFacts, "vm" | "uuid">,
  change: Partial<BaselineFacts>,
): void {
  const empty = { vm, uuid, digest: null, definition: null, serial: 0, hasCatalog: false };
  disk.baselines.set(uuid, { ...empty, ...disk.baselines.get(uuid), ...change });
}

export function changeDomain(deps: ChangeDeps, step: ChangeStep, answer: Answer): void {
  const { host, checker } = deps;
  const { definitions, savedStates, baselines, isFull } = host.disk;
  const { vm, uuid } = step;
  if (isFull) return answer({ kind: "failed", error: failure("DISK_FULL") });
  switch (step.kind) {
    case "store-edit":
      return storeEdit(deps, step, answer);
    case "keep":
      checker.noteKept(step.seen);
      host.world.countFault("vm-edit-kept");
      updateBaseline(host, step, { digest: step.seen, definition: null });
      return answer({ kind: "kept", path: `${vm}-${host.nowUs()}.xml` });
    case "define":
      return define(deps, step, answer);
    case "undefine":
      if (definitions.get(vm) !== step.seen) return answer(OUTDATED);
      if (savedStates.has(vm)) return answer({ kind: "failed", error: failure("TOOL_FAILED") });
      checker.noteReplacing(host, vm, null);
      definitions.delete(vm);
      return deps.later(vm, () => changeDomain(deps, { kind: "delete-baseline", vm, uuid }, answer));
    case "discard-saved-state":
      if (step.onlyIfRunning && host.vmKernel?.instances.has(vm) !== true) return answer(OUTDATED);
      savedStates.delete(vm);
      return answer(DONE);
    case "hand-back":
      return answer(handBack(deps, step));
    case "update-baseline":
      updateBaseline(host, step, "xml" in step.change ? { digest: null } : step.change);
      return answer(DONE);
    case "delete-baseline":
      baselines.delete(uuid);
      return answer(DONE);
    case "rename":
    case "disable-autostart":
    case "exchange-catalog":
    case "clear-baseline-catalog":
      throw new Error(`${step.kind} of ${vm}: no simulated domain is renamed, or has autostart or snapshots`);
    default:
      assertNever(step);
  }
}

function storeEdit(deps: ChangeDeps, step: ChangeStep & { kind: "store-edit" }, answer: Answer): void {
  const { vm, seen, basedOn } = step;
  const definition = toStore(seen);
  if (definition === null || basedOn === null) return answer({ kind: "refused", error: failure("UNSAFE") });
  deps.store(vm, { definition, basedOn }, (stored) => {
    if (typeof stored === "string") return answer({ kind: "refused", error: failure(stored) });
    const { serial } = stored;
    deps.later(vm, () => {
      const isCurrent = serial !== null && seen === prepared(definition);
      updateBaseline(deps.host, step, {
        digest: seen,
        definition: isCurrent ? definition : null,
        ...(serial !== null && { serial }),
      });
      answer(serial === null ? DONE : { kind: "committed", obstacles: [] });
    });
  });
}

function define(deps: ChangeDeps, step: ChangeStep & { kind: "define" }, answer: Answer): void {
  const { host } = deps;
  const { vm, uuid, seen, definition, serial } = step;
  const { definitions, baselines } = host.disk;
  const digest = baselines.get(uuid)?.digest ?? null;
  updateBaseline(host, step, { digest: null });
  deps.later(vm, () => {
    // The real step finds this out from the text that it has replaced, and puts that back.
    if ((definitions.get(vm) ?? seen) !== seen) {
      updateBaseline(host, step, { digest });
      return answer(OUTDATED);
    }
    const text = prepared(definition);
    deps.checker.noteReplacing(host, vm, text);
    definitions.set(vm, text);
    deps.later(vm, () => {
      baselines.set(uuid, { vm, uuid, digest: text, definition, serial, hasCatalog: false });
      answer(DONE);
    });
  });
}

function handBack(
  deps: ChangeDeps,
  { vm, uuid, seen, record }: ChangeStep & { kind: "hand-back" },
): DomainOutcome {
  const { definitions, baselines } = deps.host.disk;
  const { definition, released } = record;
  if (seen !== null && definitions.get(vm) !== seen) return OUTDATED;
  if (baselines.get(uuid)?.isPlain !== true) {
    deps.checker.noteReplacing(deps.host, vm, definition);
    definitions.set(vm, definition);
    baselines.set(uuid, {
      vm,
      uuid,
      digest: definition,
      definition,
      serial: deps.serialOf(vm),
      hasCatalog: false,
      isPlain: true,
    });
  }
  if (released !== null) baselines.delete(uuid);
  return DONE;
}

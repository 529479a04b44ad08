import {
  type ClusterConfig,
  HostNames,
  type NodeId,
  QuorateError,
  type Reason,
  type VmRecord,
} from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import {
  deciderOfStart,
  notPlacedText,
  obstacleText,
  planToolStart,
  staleSaveText,
  TOOL_START_WAIT_US,
  type StoredRecord,
  type VmsLoop,
} from "@quorate/core-vm";
import type { Hypervisor, VmDefinition } from "@quorate/host";
import {
  type DiskPresence,
  hasSavedState,
  persistentDefinition,
  type PersistentDomains,
  type StartGuard,
  type StartRequest,
} from "@quorate/host/resources";
import { monotonicUs } from "@quorate/runtime";
import type { GateRuleset } from "../gates/ruleset.ts";
import type { Definitions } from "../inventory/definitions.ts";
import type { ReleasedVms } from "./released-vms.ts";
import { definitionToStart, type Startable } from "./snapshot-images.ts";
import { judgeStart } from "./start-obstacles.ts";

interface Deps {
  readonly vmLoop: Pick<VmsLoop, "host" | "inventory" | "toHost">;
  readonly hypervisor: Pick<Hypervisor, "receive" | "resources" | "endOf" | "forgetEnd" | "persistentXml">;
  readonly presence: Pick<DiskPresence, "noteDropped" | "forgetDropped">;
  readonly ruleset: Pick<GateRuleset, "addVm">;
  readonly persistent: Pick<PersistentDomains, "awaitStart">;
  readonly definitions: Pick<Definitions, "get" | "read">;
  readonly startGuard: Pick<StartGuard, "serve">;
  readonly released: Pick<ReleasedVms, "hasAny" | "awaitRemoval">;
  /** Commits that the VM should run, preferably here. Throws QuorateError. */
  requestStart(vm: string, onlyByTool: boolean): Promise<unknown>;
  refused(vm: string): void;
  isSuspect(vm: string): boolean;
  endSnapshotHold(vm: string): Promise<void>;
  storeEdits(vm: string): Promise<void>;
  config(): ClusterConfig;
  otherNodes(): NodeId[];
  otherUserOf(parsed: VmDefinition): Promise<string | undefined>;
  logReason(reason: Reason): void;
  logFailure(error: unknown, what: string): void;
}

const PLACEMENT_WAIT = { everyMs: 20, limitMs: TOOL_START_WAIT_US / 1000 };
/** Once the VM is placed here, its storage may take this long. check.pl waits longer than both together. */
const PREPARATION_WAIT = { everyMs: 20, limitMs: 20_000 };
/** libvirt's event of an end may arrive after its answer that there is no process. */
const EVENT_WAIT = { everyMs: 20, limitMs: 1000 };

/** Who has started a VM. With `tool-ended`, the tool's process has ended again already. */
type Starter = "tool" | "tool-ended" | "own" | "nobody";

interface Waiting extends StartRequest {
  onlyByTool: boolean;
  /** Resolves when the start is refused, or a quorum has stored what it needs. */
  decided?: Promise<void>;
}

/**
 * Turns another tool's start of a VM into a command, and holds it in the start guard until this host is ordered to start
 * that VM (ADR 77). libvirt answers nothing about the domain meanwhile, and lists no domains.
 */
export class ToolStarts {
  readonly #deps: Deps;
  readonly #waiting = new Map<string, Waiting>();
  /** The VMs that Quorate is creating itself. */
  readonly #creating = new Set<string>();
  /** For each start that a tool is carrying out, what ends the wait for it. */
  readonly #allowed = new Map<string, () => void>();
  readonly #closing = new AbortController();
  #serving: Promise<(() => void) | void> | undefined;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Begins to listen once the configuration or a released VM needs it. */
  review(): void {
    const { vmLoop, startGuard, released, logFailure } = this.#deps;
    if (vmLoop.host.config.followsTools !== true && !released.hasAny) return;
    this.#serving ??= startGuard
      .serve((request) => void this.#take({ ...request, onlyByTool: false }))
      .catch((error: unknown) => logFailure(error, "libvirt's tools cannot start VMs"));
  }

  async close(): Promise<void> {
    // A successor is waiting to renew the gates.
    this.#closing.abort();
    for (const request of this.#waiting.values())
      this.#refuse(request, "Quorate is restarting on this host. Try again in a moment.");
    (await this.#serving)?.();
  }

  isWaiting(vm: string): boolean {
    return this.#waiting.has(vm);
  }

  /** What to prepare the storage for. Only a VM that cannot fail over meanwhile may start with other images. */
  async definitionFor({ vm, onlyByTool }: VmRecord, stored: Startable): Promise<Startable> {
    const request = onlyByTool && this.#waiting.get(vm);
    return request === undefined ? stored : await definitionToStart(this.#deps, request, stored);
  }

  /**
   * Starts a VM for whose `prepared` XML everything is set up: by the tool that waits, if it may, or else by `create`.
   * Throws QuorateError.
   */
  async start(
    record: VmRecord,
    parsed: VmDefinition,
    prepared: string,
    create: () => Promise<void>,
  ): Promise<Starter> {
    const { hypervisor, vmLoop } = this.#deps;
    const { vm, onlyByTool } = record;
    this.#creating.add(vm);
    try {
      if (this.#waiting.has(vm)) await hypervisor.receive();
      if (await this.#allow(record, parsed, prepared)) {
        const starter = await this.#awaitTool(parsed, prepared);
        if (starter === null) this.#deps.refused(vm);
        else if (starter === "tool" || onlyByTool !== true) return starter;
      }
      if (onlyByTool === true) return "nobody";
      this.#deps.presence.forgetDropped(vm);
      await create();
      return "own";
    } finally {
      this.#creating.delete(vm);
      vmLoop.toHost({ kind: "tool-done", vm });
    }
  }

  /** Returns null if the tool's start has failed. A script may also end the VM before its process was seen. */
  async #awaitTool({ name: vm, uuid }: VmDefinition, prepared: string): Promise<Starter | null> {
    const { hypervisor, persistent, presence } = this.#deps;
    hypervisor.forgetEnd(vm);
    const done = new AbortController();
    const observe = async () => {
      const result = await persistent.awaitStart(uuid, AbortSignal.any([this.#closing.signal, done.signal]));
      if (result === "started") presence.forgetDropped(vm);
      if (result === "shut-down")
        presence.noteDropped(vm, prepared, (await hypervisor.persistentXml([uuid])).get(uuid) ?? prepared);
      if (result !== "gone") return result === "started" ? "tool" : "tool-ended";
      // libvirt may report a destroy during a monitor command as another end. A failure waits for the tool's next start.
      const hasRun = () => (hypervisor.endOf(vm) ?? "died") !== "died";
      return (await poll(hasRun, EVENT_WAIT)) === null ? null : "tool-ended";
    };
    const nextStart = new Promise<Starter>((resolve) => {
      this.#allowed.set(vm, () => resolve("tool-ended"));
    });
    try {
      return await Promise.race([observe(), nextStart]);
    } finally {
      this.#allowed.delete(vm);
      done.abort();
    }
  }

  /** libvirt begins a start only when the previous one has left no process. */
  async #endPreviousStart(vm: string): Promise<void> {
    const end = this.#allowed.get(vm);
    if (end === undefined) return;
    end();
    await poll(() => this.#deps.vmLoop.host.vms[vm]?.instance?.state !== "starting", PLACEMENT_WAIT);
  }

  async #allow(record: VmRecord, parsed: VmDefinition, prepared: string): Promise<boolean> {
    const request = this.#waiting.get(parsed.name);
    if (request === undefined) return false;
    await request.decided;
    const stale = staleSaveText(record, await hasSavedState(record.vm));
    if (stale !== null) this.#refuse(request, stale);
    const verdict = await judgeStart(this.#deps, request.xml, parsed, prepared);
    if (verdict.obstacle !== null) this.#refuse(request, obstacleText(request, verdict.obstacle));
    if (verdict.obstacle !== null || this.#waiting.get(request.vm) !== request) return false;
    this.#deps.ruleset.addVm(request.vm, { ...parsed, nics: verdict.nics });
    this.#waiting.delete(request.vm);
    request.allow();
    return true;
  }

  async #take(request: Waiting): Promise<void> {
    const { vmLoop, released, logFailure } = this.#deps;
    const { vm } = request;
    await this.#endPreviousStart(vm);
    await this.#deps.endSnapshotHold(vm);
    const stored = vmLoop.inventory.find(vm);
    const decider = stored && deciderOfStart(vmLoop.host, stored, monotonicUs());
    if (stored === undefined || decider === "hook") return request.refuse();
    if (decider === "released")
      return await released
        .awaitRemoval(vm)
        .then(request.allow, (error: unknown) => request.refuse(textOf(error)));
    if (this.#creating.has(vm)) return request.refuse("it is being started already.");
    this.#waiting.set(vm, request);
    request.decided = this.#decide(request, stored).catch((error: unknown) => {
      logFailure(error, `a tool's start of ${vm} has failed`);
      this.#refuse(request, textOf(error));
    });
    await request.decided;
    this.#refuse(request, await this.#whyNotStarted(request));
  }

  async #decide(request: Waiting, stored: StoredRecord): Promise<void> {
    const { vmLoop, hypervisor, definitions, otherNodes, requestStart, storeEdits } = this.#deps;
    const { vm, purpose } = request;
    const known = await definitions.get(stored.record.definition, otherNodes());
    const { xml, parsed } = await definitionToStart(this.#deps, request, known);
    const { obstacle } = await judgeStart(this.#deps, request.xml, parsed, persistentDefinition(xml));
    const hasRun = ["running", "paused"].includes(vmLoop.host.vms[vm]?.instance?.state ?? "");
    const end = hasRun && purpose !== "boot" ? await poll(() => hypervisor.endOf(vm), EVENT_WAIT) : null;
    const start = {
      hasSavedState: await hasSavedState(vm),
      stored: vmLoop.inventory.find(vm) ?? stored,
      purpose,
      end,
      obstacle,
      hasOtherImages: xml !== known.xml,
    };
    const { refusal, onlyByTool, requestsStart } = planToolStart(vmLoop.host, start, monotonicUs());
    request.onlyByTool = onlyByTool;
    if (refusal === null || !onlyByTool) vmLoop.toHost({ kind: "tool-start", vm, onlyByTool });
    if (refusal !== null) this.#refuse(request, refusal);
    // The cause may be an edit of a moment ago, with which the VM should start.
    if (refusal !== null && requestsStart) await storeEdits(vm);
    if (requestsStart) await requestStart(vm, onlyByTool);
  }

  /** Waits while this host may still start the VM. The text is of no use if it has. */
  async #whyNotStarted(request: Waiting): Promise<string> {
    const { vmLoop, config } = this.#deps;
    const { vm } = request;
    const { node } = vmLoop.host.config;
    const hostOf = () => vmLoop.inventory.find(vm)?.node ?? node;
    const isOver = () => this.#waiting.get(vm) !== request || hostOf() !== node;
    const isPreparing = () => vmLoop.host.vms[vm]?.instance?.state === "starting";
    await poll(() => isOver() || isPreparing(), PLACEMENT_WAIT);
    await poll(() => isOver() || !isPreparing(), PREPARATION_WAIT);
    return notPlacedText(request, hostOf() === node ? null : new HostNames(config().nodes).of(hostOf()));
  }

  /** Does nothing if the request has been answered. */
  #refuse(request: Waiting, text: string): void {
    const { vm } = request;
    if (this.#waiting.get(vm) !== request) return;
    this.#waiting.delete(vm);
    request.refuse(text);
    this.#deps.vmLoop.toHost({ kind: "tool-done", vm });
    this.#deps.refused(vm);
    const message = `A libvirt tool's start of ${vm} was refused: ${text}`;
    this.#deps.logReason({ code: "VM_TOOL_START_REFUSED", message, facts: { vm } });
  }
}

function textOf(error: unknown): string {
  return error instanceof QuorateError ? `${error.message} ${error.hint}` : String(error);
}

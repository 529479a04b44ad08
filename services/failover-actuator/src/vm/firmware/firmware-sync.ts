import {
  type ClusterConfig,
  type FirmwareClaim,
  type FirmwareContent,
  type FirmwareIndex,
  type FirmwareState,
  type FirmwareVersion,
  type NodeId,
  type PlacementName,
  QuorateError,
  type Reason,
  runningDefinition,
  type VmReport,
} from "@quorate/contracts";
import { coalesced, poll } from "@quorate/contracts/jobs";
import {
  domainStateOf,
  FIRST_PLACEMENT,
  type VmsLoop,
  samePlacement,
  type StoredRecord,
} from "@quorate/core-vm";
import { type FirmwareDisk, firmwareOf, type VmFirmware, withoutSharedFiles } from "@quorate/host/resources";
import type { Bus } from "@quorate/runtime";
import { LocalFiles } from "./local-files.ts";
import { FirmwarePeers } from "./peers.ts";
import {
  isMajority,
  isNewer,
  isSaved,
  isSuperseded,
  type KnownIndex,
  knownIndex,
  roleOfFiles,
} from "./rules.ts";
import { FirmwareStore } from "./store.ts";

const POLL_MS = 1000;
const NOTICE_DELAY_MS = 20;
/**
 * How long files may keep changing before that is reported. Firmware writes its variables for several seconds at boot.
 */
const BUSY_LIMIT_MS = 60_000;
/** How long a host that is being stopped waits for another to fetch a VM's last writes. */
const HANDOVER_LIMIT_MS = 3000;

export interface FirmwareSyncOptions {
  readonly bus: Bus;
  readonly disk: FirmwareDisk;
  readonly stateDir: string;
  readonly vmLoop: Pick<VmsLoop, "host" | "cluster">;
  /** Up to this placement, the host ran a version that did not save firmware state. */
  readonly unsavedUntil: PlacementName;
  config(): ClusterConfig;
  /** The firmware files of each managed definition that has any, by digest. */
  definitions(): ReadonlyMap<string, VmFirmware>;
  logFailure(error: unknown): void;
  logReason(reason: Reason): void;
}

/** Collects what takes a command's changes back if it is refused. */
export type Undo = Pick<AsyncDisposableStack, "defer">;

/** The files of a VM that this host has to save. */
interface Source {
  readonly firmware: VmFirmware;
  readonly placement: PlacementName;
  readonly role: "running" | "stopped";
}

/**
 * Saves the UEFI variables and TPM state of this host's VMs, fetches those of the others, and installs the newest before a
 * start. See docs/adr/0053-replicate-uefi-and-tpm-state.md.
 */
export class FirmwareSync {
  readonly store: FirmwareStore;
  readonly #options: FirmwareSyncOptions;
  readonly #peers: FirmwarePeers;
  readonly #files: LocalFiles;
  readonly #queues = new Map<string, Promise<unknown>>();
  /** For each VM, how many times in a row its files were read with the same stamps, placement and stored version. */
  readonly #read = new Map<string, { basis: string; times: number }>();
  readonly #failing = new Map<string, { vm: string; error: QuorateError; reportAtMs: number }>();
  /** The failing VMs whose files are being retried. */
  readonly #retrying = new Set<string>();
  /** The file stamps at which each VM's leftover files were last recorded. */
  #noted = new Map<string, string>();
  #fetchProblem: QuorateError | null = null;
  #changes = 0;
  #own: KnownIndex | undefined;
  #timer: NodeJS.Timeout | undefined;
  readonly #poll = coalesced(() => this.#pollOnce());
  readonly #fetch = coalesced(() => this.#fetchNewer());
  readonly #note = coalesced(() => this.#noteLeftovers());

  constructor(options: FirmwareSyncOptions) {
    const { bus, disk, stateDir, logFailure } = options;
    this.#options = options;
    this.store = new FirmwareStore(stateDir, () => this.#changed(), logFailure);
    this.#peers = new FirmwarePeers(bus, this.store, () => this.#run(this.#fetch));
    this.#files = new LocalFiles(bus.nodeId, disk, this.store, options.logReason);
  }

  start(): void {
    this.#timer = setInterval(() => this.poll(), POLL_MS);
    this.poll();
  }

  close(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  poll(): void {
    this.#run(this.#poll);
    this.#run(this.#fetch);
    this.#run(this.#note);
  }

  /** The revision of this host's index, for its report. It is undefined while the index is empty. */
  get revision(): string | undefined {
    return this.#changes === 0 ? undefined : `${this.#options.vmLoop.host.incarnation}.${this.#changes}`;
  }

  get index(): FirmwareIndex {
    return { revision: this.revision ?? "", entries: this.store.entries, failing: [...this.#failing.keys()] };
  }

  get problems(): Reason[] {
    const due = [...this.#failing.values()].filter(({ reportAtMs }) => reportAtMs <= performance.now());
    const failing = due.map(
      ({ vm, error }): Reason => ({
        code: "FIRMWARE_STATE_UNAVAILABLE",
        message: `${vm} would lose changes of its UEFI variables or TPM in a failover. ${error.message} ${error.hint}`,
        facts: { subject: `firmware/${vm}` },
      }),
    );
    if (this.#fetchProblem === null) return failing;
    const { code, message, hint } = this.#fetchProblem;
    const text = `This host cannot store the UEFI variables and TPM state of other hosts' VMs. ${message} ${hint}`;
    return [...failing, { code, message: text, facts: { subject: "firmware" } }];
  }

  onReport({ node, firmware = "" }: Pick<VmReport, "node" | "firmware">): void {
    this.onRevision(node, firmware);
  }

  onRevision(node: NodeId, revision: string): void {
    if (node !== this.#options.bus.nodeId) this.#peers.onRevision(node, revision);
  }

  /**
   * Returns the definition's firmware files that must be copied between hosts. Throws QuorateError DEFINITION_BROKEN.
   */
  of(xml: string): VmFirmware | null {
    return this.#unshared(firmwareOf(xml));
  }

  /** Like `of`, for the digest of a managed definition. It also returns null until the definition has been parsed. */
  ofDigest(digest: string): VmFirmware | null {
    return this.#unshared(this.#options.definitions().get(digest) ?? null);
  }

  /** Returns false while a failover could lose the VM's current firmware state. */
  isSaved({ node, record }: StoredRecord): boolean {
    const uuid = this.ofDigest(runningDefinition(record))?.uuid;
    if (uuid === undefined) return true;
    if (this.#own?.revision !== (this.revision ?? "")) this.#own = knownIndex(this.index);
    const hosts = this.#hosts();
    const indexes = new Map([...this.#peers.indexes].filter(([host]) => hosts.includes(host)));
    return isSaved({ uuid, node, record }, indexes.set(this.#options.bus.nodeId, this.#own), hosts);
  }

  /** Returns this host's state of a VM, including its latest writes here, if that is newer than `after`. */
  async stateAfter(uuid: string, after: FirmwareVersion | null): Promise<FirmwareState | null> {
    await this.#capture(uuid);
    // A VM leaves a host whose disk is full with its last writes. While it runs, one version could get several contents.
    const unwritten = this.store.unwritten(uuid);
    if (unwritten?.vm != null && this.#options.vmLoop.host.vms[unwritten.vm]?.instance == null)
      return isNewer(unwritten.version, after ?? undefined) ? unwritten : null;
    return isNewer(this.store.header(uuid)?.version, after ?? undefined) ? this.store.read(uuid) : null;
  }

  /**
   * Fetches the newest state from all members. `isCertain` means that no host can have newer files. Throws QuorateError
   * if too few answer, because a VM that starts with an empty TPM would overwrite the good state everywhere.
   */
  async collect({ uuid, vm }: VmFirmware): Promise<{ state: FirmwareState | null; isCertain: boolean }> {
    await this.#capture(uuid);
    // This read detects a damaged local file. Otherwise the other hosts would be asked only for newer versions.
    this.store.read(uuid);
    const asked = this.#members();
    const answered = await Promise.all(asked.map((node) => this.#peers.fetch(node, uuid)));
    const silent = asked.filter((_, index) => answered[index] !== true);
    const count = 1 + asked.length - silent.length;
    if (silent.length > 0 && !isMajority(count, this.#hosts()))
      throw new QuorateError(
        "FIRMWARE_STATE_UNAVAILABLE",
        `Node ${silent.join(", node ")} may have newer UEFI variables or TPM state of ${vm}, and does not answer.`,
        "Run quorate status there.",
      );
    return {
      state: this.store.read(uuid),
      isCertain: count === this.#hosts().length && !this.isFailing(uuid),
    };
  }

  /** Whether some host cannot save the VM's files. */
  isFailing(uuid: string): boolean {
    return [...this.#peers.indexes.values(), this.#failing].some((each) =>
      ("failing" in each ? each.failing : each).has(uuid),
    );
  }

  /** Installs the newest state before a VM starts. Throws QuorateError. */
  async install(xml: string, placement: PlacementName): Promise<void> {
    const firmware = this.of(xml);
    if (firmware === null) return;
    await this.collect(firmware);
    const [ahead] = this.#peers.ahead(firmware.uuid, this.#hosts());
    if (ahead !== undefined) this.#options.logFailure(startsWithOlderState(firmware.vm, ahead));
    const isActive = (vm: string) => domainStateOf(this.#options.vmLoop.host, vm) !== null;
    await this.#enqueue(firmware.uuid, () => this.#files.install(firmware, placement, isActive));
  }

  /** Saves the files of a VM that has ended, before its record allows it to start elsewhere or to be forgotten. */
  async captureLast(vm: string): Promise<void> {
    const record = this.#options.vmLoop.host.vms[vm]?.record ?? null;
    const firmware = record === null ? null : this.ofDigest(runningDefinition(record));
    if (firmware === null) return;
    await this.#capture(firmware.uuid);
    // A stopping host waits for another host to fetch the state, because it cannot be asked once it is down.
    const isAwaited = () => this.#options.vmLoop.host.leaving !== null && this.#isOnlyHere(firmware.uuid);
    await poll(() => !isAwaited(), { everyMs: NOTICE_DELAY_MS, limitMs: HANDOVER_LIMIT_MS });
  }

  /** Prepares for an incoming live migration. Throws QuorateError. */
  async expectArrival(xml: string): Promise<void> {
    const firmware = this.of(xml);
    if (firmware !== null) await this.#enqueue(firmware.uuid, () => this.#files.expectArrival(firmware));
  }

  /** Stores the local files of a newly defined VM as its state, or claims them if it `runsUnder` a placement. Throws QuorateError. */
  async adopt(xml: string, undo: Undo, runsUnder?: PlacementName): Promise<void> {
    const firmware = this.of(xml);
    if (firmware === null) return;
    await this.collect(firmware);
    await this.#changeFor(firmware.uuid, undo, () =>
      runsUnder === undefined ? this.#files.adopt(firmware) : this.#files.adoptRunning(firmware, runsUnder),
    );
  }

  /** Stores the files of a backup, unless the cluster still has a state of the VM. Throws QuorateError. */
  async restore(xml: string, undo: Undo, files: readonly FirmwareContent[]): Promise<void> {
    const firmware = this.of(xml);
    if (firmware === null || files.length === 0 || (await this.collect(firmware)).state !== null) return;
    const version = { placement: FIRST_PLACEMENT, sequence: 0, node: this.#options.bus.nodeId };
    const state = { uuid: firmware.uuid, vm: null, version, files: [...files] };
    await this.#changeFor(firmware.uuid, undo, () => this.store.put(state));
  }

  #changeFor(uuid: string, undo: Undo, change: () => Promise<void>): Promise<void> {
    return this.#enqueue(uuid, async () => {
      const revoke = await this.store.revocably(uuid, change);
      undo.defer(() => this.#enqueue(uuid, revoke));
    });
  }

  /** Whether there are other members, and none of them has this host's version yet. */
  #isOnlyHere(uuid: string): boolean {
    const [own, members] = [this.store.header(uuid)?.version, this.#members()];
    const isBehind = (node: NodeId) => isNewer(own, this.#peers.indexes.get(node)?.versions.get(uuid));
    return members.length > 0 && members.every(isBehind);
  }

  #unshared(firmware: VmFirmware | null): VmFirmware | null {
    return withoutSharedFiles(firmware, this.#options.config().machines?.sharedMounts ?? []);
  }

  #hosts(): NodeId[] {
    return this.#options.config().nodes.map(({ id }) => id);
  }

  /** The other hosts in the view. */
  #members(): NodeId[] {
    const { bus, vmLoop } = this.#options;
    const members = vmLoop.cluster.members ?? this.#hosts();
    return this.#hosts().filter((node) => node !== bus.nodeId && members.includes(node));
  }

  #sources(): Source[] {
    const { vmLoop, unsavedUntil, definitions } = this.#options;
    if (vmLoop.host.instancesSeenAtUs === null || definitions().size === 0) return [];
    return Object.values(vmLoop.host.vms).flatMap(({ record, instance }) => {
      const defined = record === null ? null : this.ofDigest(runningDefinition(record));
      // A hold installs no files, so those of this host may be outdated.
      if (record === null || defined === null || record.started?.hold !== undefined) return [];
      if (vmLoop.host.unmanagedDomains[record.vm] !== undefined) return [];
      const { placement } = record;
      const [claim, stored] = [this.store.claim(defined.uuid), this.store.header(defined.uuid)?.version];
      const role = roleOfFiles({
        record,
        instance,
        claimed: claim?.placement ?? null,
        stored,
        unsavedUntil,
      });
      if (role === null) return [];
      // A stopped VM may have been redefined with other files, so the claim names those that it ran with.
      const ran = role === "stopped" && samePlacement(claim?.placement, placement) ? claim : undefined;
      return [{ firmware: ran ?? defined, placement, role }];
    });
  }

  async #pollOnce(): Promise<void> {
    await this.store.load();
    const sources = this.#sources();
    for (const uuid of this.#read.keys()) {
      if (sources.some(({ firmware }) => firmware.uuid === uuid)) continue;
      this.#read.delete(uuid);
      if (this.#failing.delete(uuid)) this.#changed();
    }
    // Failing VMs are retried separately, so that a file that hangs does not delay saving the other VMs.
    for (const uuid of this.#failing.keys()) this.#run(() => this.#retry(uuid));
    const healthy = sources.filter(({ firmware }) => !this.#failing.has(firmware.uuid));
    // If the batch fails because a file has started to hang, each VM is tried separately.
    const stamps = await this.#options.disk
      .stamps(healthy.flatMap(({ firmware }) => firmware.files))
      .catch(() => null);
    for (const source of healthy) {
      const own = stamps?.splice(0, source.firmware.files.length) ?? null;
      if (this.#timer !== undefined && (own === null || !this.#isSettled(source, own)))
        await this.#capture(source.firmware.uuid);
    }
  }

  async #retry(uuid: string): Promise<void> {
    if (this.#retrying.has(uuid)) return;
    this.#retrying.add(uuid);
    await this.#capture(uuid).finally(() => this.#retrying.delete(uuid));
  }

  /** The claims to files of managed VMs that have since run on another host. */
  #supersededClaims(): FirmwareClaim[] {
    const uuids = new Set([...this.#options.definitions().values()].map(({ uuid }) => uuid));
    for (const { firmware } of this.#sources()) uuids.delete(firmware.uuid);
    return [...uuids]
      .flatMap((uuid) => this.store.claim(uuid) ?? [])
      .filter((claim) => isSuperseded(claim, this.store.header(claim.uuid)?.version));
  }

  /**
   * Records the files that a failed migration or a power cut left behind, so they are not mistaken for an operator's
   * own.
   */
  async #noteLeftovers(): Promise<void> {
    await this.store.load();
    const claims = this.#supersededClaims();
    const stamps = await this.#options.disk.stamps(claims.flatMap(({ files }) => files)).catch(() => null);
    if (stamps === null) return;
    const noted = new Map<string, string>();
    for (const claim of claims) {
      const { uuid, files } = claim;
      const basis = JSON.stringify([files, stamps.splice(0, files.length)]);
      noted.set(uuid, basis);
      if (this.#noted.get(uuid) === basis) continue;
      await this.#enqueue(uuid, async () => {
        if (this.#supersededClaims().includes(claim)) await this.#files.noteLeftovers(claim);
      });
    }
    this.#noted = noted;
  }

  #basisOf({ firmware, placement, role }: Source, stamps: readonly string[]): string {
    return JSON.stringify([stamps, placement, role, this.store.header(firmware.uuid)?.version]);
  }

  /** Files are read once more after a change, because a second write within the same clock tick leaves the same stamp. */
  #isSettled(source: Source, stamps: readonly string[]): boolean {
    const read = this.#read.get(source.firmware.uuid);
    return read?.basis === this.#basisOf(source, stamps) && read.times > 1;
  }

  /**
   * Saves a VM's files if they have changed. A failure is reported as a problem, and never stops the VM or its host.
   */
  #capture(uuid: string): Promise<void> {
    const find = () => this.#sources().find(({ firmware }) => firmware.uuid === uuid);
    return this.#enqueue(uuid, async () => {
      const source = find();
      if (source === undefined) return;
      try {
        const stamps = await this.#options.disk.stamps(source.firmware.files);
        if (this.#isSettled(source, stamps)) return;
        await this.#files.capture(source.firmware, source.placement, source.role);
        const [basis, before] = [this.#basisOf(source, stamps), this.#read.get(uuid)];
        this.#read.set(uuid, { basis, times: before?.basis === basis ? before.times + 1 : 1 });
        if (this.#failing.delete(uuid)) this.#changed();
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        this.#read.set(uuid, { basis: "", times: 0 });
        // libvirt may have deleted the files of a VM that has just left.
        if (source.role !== find()?.role || this.#failing.get(uuid)?.error.message === error.message) return;
        const isBusy = error.code === "MACHINE_BUSY";
        this.#failing.set(uuid, {
          vm: source.firmware.vm,
          error,
          reportAtMs: isBusy ? performance.now() + BUSY_LIMIT_MS : 0,
        });
        if (!isBusy) this.#options.logFailure(error);
        this.#changed();
      }
    });
  }

  /** Only the state of managed VMs is fetched, so that the state of a forgotten VM can be deleted. */
  async #fetchNewer(): Promise<void> {
    await this.store.load();
    const members = this.#members();
    const silent = new Set<NodeId>();
    try {
      for (const uuid of new Set(
        this.#options
          .definitions()
          .values()
          .map((each) => each.uuid),
      )) {
        const node = this.#peers.ahead(uuid, members).find((each) => !silent.has(each));
        if (node !== undefined && this.#timer !== undefined && !(await this.#peers.fetch(node, uuid)))
          silent.add(node);
      }
      this.#fetchProblem = null;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      this.#fetchProblem = error;
    }
  }

  #changed(): void {
    this.#changes += 1;
    const changes = this.#changes;
    // The delay merges a burst of changes, such as at startup, into one notification.
    setTimeout(() => {
      if (changes === this.#changes && this.#timer !== undefined)
        this.#peers.notify(this.#members(), this.revision ?? "");
    }, NOTICE_DELAY_MS).unref();
  }

  #run(job: () => Promise<void>): void {
    if (this.#timer !== undefined) job().catch((error: unknown) => this.#options.logFailure(error));
  }

  #enqueue(uuid: string, act: () => Promise<void>): Promise<void> {
    const queued = (this.#queues.get(uuid) ?? this.store.load()).then(act);
    this.#queues.set(
      uuid,
      queued.catch(() => null),
    );
    return queued;
  }
}

function startsWithOlderState(vm: string, node: NodeId): QuorateError {
  return new QuorateError(
    "FIRMWARE_STATE_UNAVAILABLE",
    `${vm} is started without the newest UEFI variables or TPM state, which node ${node} has.`,
    "If the guest asks for its recovery key: the host where it ran last still has libvirt's files.",
  );
}

import {
  type ClusterConfig,
  type CopyReport,
  type CopyVerification,
  isPreviousRelease,
  type NodeId,
  QuorateError,
  quotedForShell,
  type ReceivedReason,
  type Replication,
  REPLICATION_DEFAULTS,
  runningDefinition,
  type VmReport,
} from "@quorate/contracts";
import {
  accessTo,
  isReleased,
  mayFreeLeaks,
  peerCopies,
  useOfCopy,
  type UseSources,
  vmOfReplication,
  type VmsLoop,
} from "@quorate/core-vm";
import {
  type Drbd,
  qcow2DevicesOf,
  replicationMarks,
  type StorageDriver,
  type StorageVm,
  switchDisks,
} from "@quorate/host";
import { monotonicUs } from "@quorate/runtime";
import type { GateRuleset } from "../gates/ruleset.ts";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import { type Definitions, storagesOf } from "../inventory/definitions.ts";
import { VerificationJobs } from "../verification/jobs.ts";
import type { StoredResults } from "../verification/stored-results.ts";
import { DiskSwitches } from "./disk-switches.ts";
import { DrbdWatch } from "./drbd-watch.ts";
import { Encryption, type EncryptionOptions } from "./encryption.ts";
import { LocalCopies } from "./local-copies.ts";

export interface ReplicatedDisksOptions {
  readonly node: NodeId;
  readonly vmLoop: Pick<VmsLoop, "host" | "cluster">;
  readonly records: Pick<ClusterRecords, "desired" | "replications" | "commitReplication">;
  readonly definitions: Pick<Definitions, "peek">;
  readonly ruleset: Pick<GateRuleset, "numberOf">;
  readonly results: StoredResults;
  drbd(onChange: () => void): Drbd;
  config(): ClusterConfig;
  readonly askPeer: EncryptionOptions["ask"];
  /** `quorate upgrade` is about to install a version that cannot encrypt. */
  isClearAsked(): boolean;
  /** The URI of libvirt. */
  readonly hypervisor: string;
  logReason(reason: ReceivedReason): void;
  logFailure(error: unknown, what: string): void;
}

/** A promotion may need a commit, and that an election. */
const ACCESS_TIMEOUT_MS = 60_000;

/** Connects this host's copies of replicated disks to its VMs. */
export class ReplicatedDisks {
  readonly drbd: Drbd;
  readonly drbdWatch = new DrbdWatch(() => this.drbd.lacks());
  readonly copies: LocalCopies;
  readonly encryption: Encryption;
  readonly results: StoredResults;
  readonly jobs: VerificationJobs;
  readonly #options: ReplicatedDisksOptions;
  readonly #switches: DiskSwitches;
  /** The numbers of the VMs whose instances are being destroyed. */
  readonly #aborted = new Set<number>();

  constructor(options: ReplicatedDisksOptions) {
    const { node, records, vmLoop, config, ruleset, definitions } = options;
    this.#options = options;
    this.results = options.results;
    this.jobs = new VerificationJobs(options.logFailure);
    this.drbd = options.drbd(() => this.copies.input({ kind: "changed" }));
    const sources: UseSources = {
      numberOf: (vm) => ruleset.numberOf(vm),
      storagesOf: (digest) => {
        const parsed = definitions.peek(digest)?.parsed;
        return parsed === undefined ? undefined : storagesOf(parsed);
      },
      vmOf: (replication) => this.vmOf(replication),
      isSwitching: (replication) => this.#switches.running(replication) !== null,
      isAborted: (vmNumber) => this.#aborted.has(vmNumber),
      networksGoneAt: (peer) => vmLoop.cluster.reports[peer]?.networkGone ?? [],
    };
    this.copies = new LocalCopies({
      node,
      records,
      resources: this.drbd.resources,
      tokenUs: () => vmLoop.host.config.tokenUs,
      // Both hosts must choose the same ring, and must keep it.
      addressOf: (wanted) => config().nodes.find(({ id }) => id === wanted)?.addresses[0] ?? null,
      useOf: (id, vmNumber) =>
        useOfCopy({ host: vmLoop.host, copies: this.copies.state }, { id, vmNumber }, sources, monotonicUs()),
      peers: () => peerCopies(vmLoop.cluster, node),
      resyncMibPerS: () => this.settings.resyncMibPerS,
      beforeConnect: (record) => this.encryption.beforeConnect(record),
      onCreated: (replication, copy) => this.results.created({ replication, copy }),
      onReason: (reason, replication) => this.#logReason(reason, replication),
    });
    this.encryption = new Encryption({
      node,
      drbd: this.drbd,
      nodes: () => config().nodes,
      records: () => records.replications.values(),
      copies: () => this.copies.state,
      isOn: () => config().machines?.replicationEncryption !== "off" && !options.isClearAsked(),
      isOlder: (peer) => isPreviousRelease(vmLoop.cluster.reports[peer]),
      ask: options.askPeer,
      onReason: (reason, replication) => this.#logReason(reason, replication),
    });
    this.#switches = new DiskSwitches({
      hasStarted: (replication) => this.hasStarted(this.vmOf(replication) ?? ""),
      switchDisks: async (record) =>
        switchDisks(this.domain(this.#uuidOf(record)), record, () =>
          this.#logReason(
            {
              code: "DISKS_SWITCHING",
              message: "It is being paused for the switch to its replicated disks.",
            },
            record.id,
          ),
        ),
      onReason: (reason, replication) => this.#logReason(reason, replication),
      logFailure: options.logFailure,
    });
  }

  get settings(): { resyncMibPerS: number; rebuildAfterMs: number } {
    const { machines } = this.#options.config();
    return {
      resyncMibPerS: machines?.resyncMibPerS ?? REPLICATION_DEFAULTS.resyncMibPerS,
      rebuildAfterMs: machines?.rebuildAfterMs ?? REPLICATION_DEFAULTS.rebuildAfterMs,
    };
  }

  /** The switch of the VM's disks that is in progress. */
  switchOf(vm: string): Promise<unknown> | null {
    const id = this.#switches.inProgress.find(
      (each) => this.vmOf(each) === vm && this.active.some((record) => record.id === each),
    );
    return id === undefined ? null : this.#switches.running(id);
  }

  hasStarted(vm: string): boolean {
    const { instance, record } = this.#options.vmLoop.host.vms[vm] ?? {};
    return (
      (instance?.state === "running" || instance?.state === "paused") && record?.started?.hold === undefined
    );
  }

  domain(uuid: string): ReturnType<Drbd["domain"]> {
    return this.drbd.domain(this.#options.hypervisor, uuid);
  }

  /** The managed VM whose next start uses the replication. */
  vmOf(replication: string): string | undefined {
    return vmOfReplication(this.#options.records.desired, replication);
  }

  /** The replications that have not ended. */
  get active(): Replication[] {
    return [...this.#options.records.replications.values()].filter(({ end }) => end !== "ended");
  }

  /** Called for each report of the VM core, which follows every change of an instance. */
  reported(): Pick<VmReport, "diskCopies"> {
    this.copies.follow();
    this.#switches.follow(this.copies.state);
    const diskCopies = this.copies.reports.map((each) => ({
      ...each,
      ...this.#switches.reported(each.replication),
      verification: this.#verificationOf(each),
    }));
    return diskCopies.length === 0 ? {} : { diskCopies };
  }

  readonly driver: StorageDriver = {
    recognise: (images, number) => {
      const replication = this.active.find(({ vmNumber }) => vmNumber === number);
      const marks = replication === undefined ? [] : replicationMarks(replication, images);
      return Promise.resolve({ marks, warnings: [] });
    },
    prepare: async (vm, arrival) => {
      await this.#untilGranted(vm);
      // The source of a live migration still has the images open.
      const devices = arrival.by === "start" ? qcow2DevicesOf(vm) : [];
      if (devices.length === 0 || !this.#mayFreeLeaks(vm)) return;
      // The VM starts even if this fails.
      const failed = (error: unknown) =>
        this.#options.logFailure(error, `the leaked clusters of ${vm.vm} were not freed`);
      await Promise.all(
        devices.map((device) => this.drbd.freeLeakedClusters(device, vm.number).catch(failed)),
      );
      await this.#untilGranted(vm);
    },
    abort: (number) => {
      this.#aborted.add(number);
      this.copies.follow();
      return Promise.resolve();
    },
    release: async (number) => {
      // Other VMs must start even if DRBD cannot be inspected.
      const all = [...this.#options.records.replications.values()];
      if (!all.some(({ vmNumber }) => vmNumber === number)) return void this.#aborted.delete(number);
      const isOver = await this.copies.until((state) => isReleased(state, number) || null, ACCESS_TIMEOUT_MS);
      if (isOver === null)
        throw new QuorateError(
          "TOOL_FAILED",
          "A replicated disk is still in use.",
          "It is tried again automatically.",
        );
      this.#aborted.delete(number);
    },
    canProbe: () => false,
    probe: (name) => Promise.reject(new Error(`${name} cannot be probed`)),
    close: () => Promise.resolve(),
  };

  async #untilGranted({ vm, number, marks }: StorageVm): Promise<void> {
    const id = marks[0]?.["replication"] ?? "";
    const access = await this.copies.until((state) => {
      const verdict = this.#aborted.has(number) ? "refused" : accessTo(state, id);
      return verdict === "pending" ? null : verdict;
    }, ACCESS_TIMEOUT_MS);
    if (access === "granted") return;
    const why =
      access === "refused" ? "is not known to be current" : `did not become writable${this.#failureOf(id)}`;
    const hint = `See: quorate vm show ${quotedForShell(vm)}`;
    throw new QuorateError("STORAGE_UNREACHABLE", `This host's copy of the disks of ${vm} ${why}.`, hint);
  }

  #logReason(reason: ReceivedReason, replication: string | undefined): void {
    const vm = replication === undefined ? undefined : this.vmOf(replication);
    const named = {
      ...reason,
      message: `${vm}: ${reason.message}`,
      facts: { ...reason.facts, vm: vm ?? null },
    };
    this.#options.logReason(vm === undefined ? reason : named);
  }

  #mayFreeLeaks({ marks }: StorageVm): boolean {
    const seen = this.copies.state.copies[marks[0]?.["replication"] ?? ""]?.seen;
    return seen != null && mayFreeLeaks(this.results.of(seen));
  }

  #verificationOf({ replication, copy }: CopyReport): CopyVerification {
    if (this.copies.state.copies[replication]?.seen?.copy !== copy) return { isUnverified: false };
    const { isUnverified, result } = this.results.of({ replication, copy });
    const last = result && {
      copies: result.copies,
      atMs: result.atMs,
      differingBytes: result.differingBytes,
    };
    return { isUnverified, last, ...this.jobs.reported(replication) };
  }

  #uuidOf({ id }: Replication): string {
    const { vmLoop, definitions } = this.#options;
    const record = vmLoop.host.vms[this.vmOf(id) ?? ""]?.record;
    const uuid = record == null ? undefined : definitions.peek(runningDefinition(record))?.parsed.uuid;
    if (uuid !== undefined) return uuid;
    throw new QuorateError("MACHINE_UNKNOWN", "The VM is no longer managed.", "See: quorate vm list");
  }

  #failureOf(id: string): string {
    const failure = this.copies.reports.find(({ replication }) => replication === id)?.failure;
    return failure === undefined ? "" : `: ${failure.replace(/\.$/, "")}`;
  }
}

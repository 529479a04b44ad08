import { type MigrationProgress, QuorateError } from "@quorate/contracts";
import { completeDefinition } from "../definition/complete-definition.ts";
import { uuidOf } from "../definition/identity.ts";
import { liftMirrorLimits, mirrorFlags } from "../disk-moves/mirror-jobs.ts";
import { withMovedProcess } from "../disk-moves/moved-definitions.ts";
import { copyBootFiles } from "./boot-files.ts";
import { mustMigratePaused } from "./emulated-guests.ts";
import type { HostResources } from "./host-resources.ts";
import { currentJob } from "./guest-checks.ts";
import type { LiveVm, MemoryDestination, MigrationResult, MigrationTarget } from "./hypervisor.ts";
import { parseDomain } from "../definition/parse-domain.ts";
import { isStartedOutside, prepareDefinition, withPersistentTpm } from "../definition/prepare-definition.ts";
import { vmNumber } from "../definition/vm-number.ts";
import type { MigrationTracker } from "./migration-tracker.ts";
import { resolveDefinition } from "../definition/resolve-definition.ts";
import { withMarksOf } from "../storage/kinds.ts";
import { withErrorDefaults } from "../definition/error-defaults.ts";
import { withPreparedDisks } from "../definition/hotplugged-disks.ts";
import { queryStates } from "./state-query.ts";
import { withFile } from "./with-file.ts";
import type { DomainProcess } from "./domain-states.ts";
import { hostOf, resetIfStalled } from "./migration-connections.ts";
import { DEFAULT_DOWNTIME_MS, FIRST_DOWNTIME_MS, nextDowntimeMs, setDowntime } from "./migration-downtime.ts";
import { readResult, recordingResult, watchConfirmation } from "./migration-result.ts";
import { qemuPidOf, untilExiting } from "./qemu-exit.ts";
import { virsh } from "./virsh.ts";
import { migrationFlags, migrationRefused, parseMigrationProgress } from "./migration-job.ts";
import { JOBS_TIMEOUT_MS, type LibvirtClient, noDomain } from "./libvirt-client.ts";
import { listDomains, listSnapshots, liveDomains } from "./known-domains.ts";

/** The longest timer that Node supports. The caller cancels a migration that makes no progress. */
const MIGRATE_TIMEOUT_MS = 2 ** 31 - 1;
const OUTGOING_MIGRATION = "Outgoing migration";
/** How long the last round may stall. A migration that nobody has cancelled gets more time, since its target may be busy. */
const STALL_MS = { cancelled: 1000, wanted: 4000 };

interface Outgoing {
  readonly destination: MigrationTarget;
  /** How many of its disks are known to have no limit in QEMU. */
  unlimitedDisks: number;
  downtimeMs: number;
  progress: MigrationProgress | null;
}

/** Runs, watches and cancels the live migrations that leave this host. */
export class OutgoingMigrations {
  readonly #libvirt: LibvirtClient;
  readonly #tracker: MigrationTracker;
  readonly #resources: HostResources;
  readonly #statusDirectory: string;
  readonly #outgoing = new Map<string, Outgoing>();
  readonly #toRestore = new Set<string>();

  constructor(
    libvirt: LibvirtClient,
    tracker: MigrationTracker,
    resources: HostResources,
    statusDirectory: string,
  ) {
    this.#libvirt = libvirt;
    this.#tracker = tracker;
    this.#resources = resources;
    this.#statusDirectory = statusDirectory;
  }

  async migrate(name: string, target: MigrationTarget): Promise<void> {
    try {
      const [live] = await liveDomains(this.#libvirt, [name]);
      if (live === undefined) throw noDomain(name);
      const isPaused = await mustMigratePaused(this.#libvirt, name, live.xml);
      const { disks } = target;
      const flags = [
        ...migrationFlags(target.bandwidthMibPerS, isPaused),
        ...(disks ? mirrorFlags(disks.files, target.loopback ?? hostOf(target.address), disks.port) : []),
      ];
      const migrate = (more: readonly string[]) =>
        this.#tracker.track(name, () => this.#run(name, target, [...flags, ...more]), isPaused);
      const gated = await this.#targetXml(live, target);
      await disks?.check();
      if (gated === null) return await migrate([]);
      const isDefined =
        gated.isAdopted &&
        (await listDomains(this.#libvirt)).some((each) => each.name === name && each.persistent);
      // libvirt could start an adopted VM's own definition past the gates. Any other may hold an edit.
      const undefine = gated.isAdopted ? ["--undefinesource"] : [];
      await withFile(gated.xml, (path) => migrate([...undefine, "--xml", path]));
      if (isDefined) target.onUndefined?.();
    } catch (error) {
      if (!(error instanceof QuorateError) || ["HYPERVISOR_DOWN", "MIGRATION_REFUSED"].includes(error.code))
        throw error;
      const snapshots = await listSnapshots(this.#libvirt, name).catch(() => []);
      throw migrationRefused(name, error, snapshots);
    }
  }

  async #run(name: string, target: MigrationTarget, flags: readonly string[]): Promise<void> {
    const { resultFile, onConfirmed = () => {}, onClosed = () => {} } = target;
    const { context } = this.#libvirt;
    const command = (domain: string) => ["migrate", ...flags, domain, ...migrationUris(target)];
    await setDowntime(this.#libvirt, name, FIRST_DOWNTIME_MS);
    this.#outgoing.set(name, {
      destination: target,
      unlimitedDisks: 0,
      downtimeMs: FIRST_DOWNTIME_MS,
      progress: null,
    });
    const ended = new AbortController();
    const pid = qemuPidOf(this.#statusDirectory, name);
    const unwatch = watchConfirmation(this.#statusDirectory, name, () => {
      onConfirmed();
      if (pid !== null) void untilExiting(pid, ended.signal).then(onClosed, () => {});
    });
    try {
      const uuid = await this.#libvirt.claims.uuidOf(name);
      if (uuid === null) throw noDomain(name);
      const recording = resultFile === undefined ? context : recordingResult(context, resultFile);
      await virsh(recording, this.#libvirt.options(MIGRATE_TIMEOUT_MS), command(uuid));
    } catch (error) {
      // A QEMU that hangs would delay the report of the failure.
      void setDowntime(this.#libvirt, name, DEFAULT_DOWNTIME_MS);
      throw error;
    } finally {
      unwatch();
      ended.abort();
      this.#outgoing.delete(name);
    }
  }

  async inherit(name: string, resultFile: string, destination: MemoryDestination): Promise<MigrationResult> {
    const { context } = this.#libvirt;
    const result = await readResult(context, resultFile);
    if (result === "running") await resetIfStalled(context, destination, STALL_MS.cancelled).catch(() => {});
    if (result === "failed") this.#toRestore.add(name);
    return result;
  }

  /** Call this after an inspection, which claims the VMs of the migrations that an earlier process has left. */
  restoreDowntimes(): void {
    for (const name of this.#toRestore) void setDowntime(this.#libvirt, name, DEFAULT_DOWNTIME_MS);
    this.#toRestore.clear();
  }

  async #targetXml(
    live: LiveVm,
    target: MigrationTarget,
  ): Promise<{ xml: string; isAdopted: boolean } | null> {
    const gated = await this.#gatedXml(live, target);
    if (target.disks === undefined) return gated;
    const { xml, isAdopted } = gated ?? { xml: await this.#migratableXml(live.name), isAdopted: false };
    return { xml: withMovedProcess(xml, target.disks.files), isAdopted };
  }

  async #migratableXml(name: string): Promise<string> {
    const command = (domain: string) => ["dumpxml", domain, "--migratable", "--security-info"];
    return (await this.#libvirt.runOnActive(name, command)) ?? "";
  }

  /**
   * Returns the gated XML for the target if the VM was started outside Quorate or has new disks, or null if it can
   * migrate unchanged.
   */
  async #gatedXml(
    { name, xml: liveXml }: LiveVm,
    { knowsErrorDefaults = false, definition = "", keepsUser = false }: MigrationTarget,
  ): Promise<{ xml: string; isAdopted: boolean } | null> {
    const isOutside = isStartedOutside(parseDomain(liveXml, name));
    // The migratable XML omits the process's user if libvirt chose it.
    const xml = await this.#migratableXml(name);
    if (!isOutside) {
      const changed = xml === "" ? null : withPreparedDisks(xml, definition, knowsErrorDefaults);
      return changed === null ? null : { xml: changed, isAdopted: false };
    }
    if (keepsUser) return { xml: withPersistentTpm(xml), isAdopted: true };
    const uuid = uuidOf(xml) ?? "";
    // The NICs and storage must match the stored definition, from which the target's gates are loaded.
    const resolved = await resolveDefinition(xml, name, this.#resources);
    const complete = await completeDefinition(resolved, name, () => Promise.resolve(uuid));
    const gated = prepareDefinition(withMarksOf(definition, complete), { number: vmNumber(uuid) });
    const prepared = knowsErrorDefaults ? withErrorDefaults(gated) : gated;
    return { xml: await copyBootFiles(this.#libvirt.context, name, prepared), isAdopted: true };
  }

  async cancel(name: string): Promise<void> {
    const job = () => currentJob((command) => this.#libvirt.runOnActive(name, command, JOBS_TIMEOUT_MS));
    const running = await job().catch(async () => {
      // A migration that hangs may block the query too, and must still be aborted, even if the reset fails.
      await this.#resetIfStalled(name, STALL_MS.cancelled);
      return OUTGOING_MIGRATION;
    });
    // `domjobabort` ends whichever job runs.
    if (running !== OUTGOING_MIGRATION) return;
    try {
      await this.#libvirt.runOnActive(name, (domain) => ["domjobabort", domain]);
    } catch (error) {
      if ((await job()) !== null) throw error;
    }
  }

  async progress(name: string): Promise<MigrationProgress | null> {
    const command = (domain: string) => ["domjobinfo", domain, "--rawstats"];
    const stats = await this.#libvirt.runOnActive(name, command, JOBS_TIMEOUT_MS).catch(async () => {
      const isPaused = (each: DomainProcess) => each.name === name && each.process === "between";
      if ((await queryStates(this.#libvirt.session)).some(isPaused))
        await this.#resetIfStalled(name, STALL_MS.wanted);
      // A busy host answers late, and a migration without samples would count as stalled.
      return await this.#libvirt.runOnActive(name, command);
    });
    const progress = parseMigrationProgress(stats ?? "");
    const outgoing = this.#outgoing.get(name);
    if (progress === null || outgoing === undefined) return progress;
    if (progress.round === 0) {
      if (outgoing.unlimitedDisks < (outgoing.destination.disks?.files.images.length ?? 0))
        outgoing.unlimitedDisks = await liftMirrorLimits(this.#libvirt, name).catch(() => 0);
      return progress;
    }
    const downtimeMs = nextDowntimeMs(outgoing.downtimeMs, outgoing.progress, progress);
    if (downtimeMs !== outgoing.downtimeMs) await setDowntime(this.#libvirt, name, downtimeMs);
    Object.assign(outgoing, { downtimeMs, progress });
    return progress;
  }

  async #resetIfStalled(name: string, withinMs: number): Promise<void> {
    const destination = this.#outgoing.get(name)?.destination;
    if (destination === undefined) return;
    const ports = [destination.port, ...(destination.disks ? [destination.disks.port] : [])];
    await Promise.allSettled(
      ports.map((port) => resetIfStalled(this.#libvirt.context, { ...destination, port }, withinMs)),
    );
  }
}

function migrationUris({ address, port, libvirtSocket, loopback }: MigrationTarget): string[] {
  const daemon = `qemu+unix:///system?socket=${libvirtSocket}`;
  return loopback === undefined
    ? [daemon, `tcp://${hostOf(address)}:${port}`]
    : [daemon, `tcp://${loopback}:${port}`, "--listen-address", loopback];
}

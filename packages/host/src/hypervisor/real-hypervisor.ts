import { readdir } from "node:fs/promises";
import { dirname } from "node:path";
import {
  type ListedDomain,
  KEEP_FIRMWARE_STATE,
  type MigrationProgress,
  QuorateError,
} from "@quorate/contracts";
import type { HostContext } from "../tools/host-context.ts";
import { completeDefinition } from "../definition/complete-definition.ts";
import { copyBootFiles, removeBootFiles } from "./boot-files.ts";
import { Claims } from "./claims.ts";
import { DOMAIN_LIST_COMMAND, parseDomainList } from "./domain-list.ts";
import { DomainEvents } from "./domain-events.ts";
import { domainJobsCommand, type DomainJobs, type DomainProcess, parseDomainJobs } from "./domain-states.ts";
import type { HostResources } from "./host-resources.ts";
import { currentJob, pingAgent, setClock, signOfBackup } from "./guest-checks.ts";
import type {
  DomainIdentity,
  GuestEvent,
  HostCapacity,
  Hypervisor,
  KnownDomain,
  LiveVm,
  ManagedVms,
  VmEnd,
  MigrationTarget,
  ObservedVm,
} from "./hypervisor.ts";
import { parseDomain } from "../definition/parse-domain.ts";
import { isStartedOutside, prepareDefinition } from "../definition/prepare-definition.ts";
import { domainXml, nameOfRunning, uuidOf } from "./domain-xml.ts";
import { statusStampOf, STATUS_DIRECTORY, StatusDirectory } from "./status-files.ts";
import { openVswitchBypass } from "../definition/open-vswitch.ts";
import { hostLinks } from "../tools/host-links.ts";
import { hasDetachedTap, replugTaps } from "./replug.ts";
import { vmNumber } from "../definition/vm-number.ts";
import { MigrationTracker, observed } from "./migration-tracker.ts";
import { createRealResources } from "./real-resources.ts";
import { resolveDefinition } from "../definition/resolve-definition.ts";
import { restoreDisks, withMarksOf } from "../storage/kinds.ts";
import { withPreparedDisks } from "../definition/hotplugged-disks.ts";
import { StartPreparation } from "./start-preparation.ts";
import { queryActive, queryStates } from "./state-query.ts";
import { isTestDomain } from "./test-domains.ts";
import { withFile } from "./with-file.ts";
import { VirshSession } from "./virsh-session.ts";
import {
  type DomainCommand,
  isAmbiguousName,
  linesOf,
  SYSTEM_URI,
  virsh,
  type VirshOptions,
  virshOfDomain,
} from "./virsh.ts";
import { MacAnnouncements } from "./mac-announcements.ts";
import { resetStalledMigrations } from "./migration-connections.ts";
import { migrationFlags, migrationRefused, parseMigrationProgress } from "./migration-job.ts";
import { isInContainer } from "../tools/host-mounts.ts";

export interface RealHypervisorOptions {
  readonly uri: string;
  /** The timeout of one command, 10 s by default. Starts, stops and migrations have their own timeouts. */
  readonly timeoutMs?: number;
  /** The directory of this libvirt's domain status files. */
  readonly statusDirectory?: string;
}

const DEFAULT_TIMEOUT_MS = 10_000;
/** A single hung QEMU can block libvirt's reply to the job query. */
const JOBS_TIMEOUT_MS = 3_000;
const START_TIMEOUT_MS = 60_000;
/** Libvirt itself gives up on a process that does not die after 15 s (SIGTERM, then SIGKILL). */
const DESTROY_TIMEOUT_MS = 40_000;
const WARM_UP_TIMEOUT_MS = 120_000;
/** The longest timer that Node supports. The caller cancels a migration that makes no progress. */
const MIGRATE_TIMEOUT_MS = 2 ** 31 - 1;
/** A guest that is still booting ignores the power button, so the request is repeated. */
const PRESS_AGAIN_MS = 5000;
const OUTGOING_MIGRATION = "Outgoing migration";

/**
 * Drives libvirt through virsh: one process per command (20 to 35 ms), plus two long-lived read-only ones, for events and
 * for states and XML.
 */
export function createRealHypervisor(context: HostContext, options: RealHypervisorOptions): Hypervisor {
  return new RealHypervisor(context, options);
}

class RealHypervisor implements Hypervisor {
  readonly resources: HostResources;
  readonly #context: HostContext;
  readonly #uri: string;
  readonly #timeoutMs: number;
  readonly #events: DomainEvents;
  readonly #reading: VirshOptions;
  readonly #session: VirshSession;
  /** For announcements and XML with passwords. It connects only once it is used. */
  readonly #fullSession: VirshSession;
  readonly #claims = new Claims({
    active: () => queryActive(this.#session),
    liveXml: async (uuid) => (await domainXml(this.#session, [uuid]))[0],
  });
  readonly #announcements: MacAnnouncements;
  readonly #migrations = new MigrationTracker();
  readonly #statusDirectory: string;
  readonly #preparation: StartPreparation;
  #status: StatusDirectory | undefined;

  constructor(context: HostContext, { uri, timeoutMs, statusDirectory }: RealHypervisorOptions) {
    this.#statusDirectory = statusDirectory ?? STATUS_DIRECTORY;
    this.#context = context;
    this.#uri = uri;
    this.#timeoutMs = timeoutMs ?? DEFAULT_TIMEOUT_MS;
    this.#preparation = new StartPreparation(context);
    this.#reading = { ...this.#options(), readOnly: {} };
    this.#events = new DomainEvents(context, this.#reading);
    this.resources = createRealResources(context, this.#options());
    this.#session = new VirshSession(context, this.#reading);
    this.#fullSession = new VirshSession(context, this.#options());
    this.#announcements = new MacAnnouncements(this.#options(), this.#fullSession);
  }

  /**
   * Libvirt's directory in /run outlives the daemon, and holds its systemd activation sockets. A Docker mount creates
   * an empty one.
   */
  async isAbsent(): Promise<boolean> {
    // The directory of any other libvirt is unknown.
    if (this.#uri !== SYSTEM_URI) return false;
    return await readdir(dirname(this.#statusDirectory)).then(
      (names) => names.length === 0,
      // In a container, a missing directory only means that it is not mounted, and says nothing about the host.
      (error: NodeJS.ErrnoException) => error.code === "ENOENT" && !isInContainer(),
    );
  }

  async inspect(managed?: ManagedVms): Promise<ObservedVm[]> {
    const all = await queryStates(this.#session);
    const states = all.filter(({ name }) => !isTestDomain(name) || managed?.(name) != null);
    const seen =
      managed === undefined ? states.map((each) => observed(each)) : await this.#classify(states, managed);
    await this.#events.awaitEnds(seen.map(({ name }) => name));
    return seen;
  }

  async #classify(states: readonly DomainProcess[], managed: ManagedVms): Promise<ObservedVm[]> {
    const others = await this.#claims.identify(
      states.map(({ name }) => name),
      managed,
    );
    const isPlaced = (name: string) => !others.has(name) && managed(name)?.isPlaced === true;
    const seen = await this.#migrations.classify(states, (domains) => this.#jobsOf(domains), isPlaced);
    return seen.map((each) => ({ ...each, ...others.get(each.name) }));
  }

  claim(domain: DomainIdentity): void {
    this.#claims.add(domain);
  }

  async live(names: readonly string[]): Promise<LiveVm[]> {
    const active = names.some(isAmbiguousName) ? await queryActive(this.#session) : [];
    const running = names.flatMap((name) =>
      isAmbiguousName(name) ? (active.find((each) => each.name === name)?.uuid ?? []) : name,
    );
    const found = await domainXml(this.#session, running);
    return found.flatMap((xml) => {
      const name = nameOfRunning(xml);
      return name === null ? [] : [{ name, xml: restoreDisks(xml) }];
    });
  }

  async liveStamp(name: string): Promise<string | null> {
    return statusStampOf(this.#statusDirectory, name);
  }

  async definitions(): Promise<KnownDomain[]> {
    const domains = await this.domains();
    const texts = await this.persistentXml(domains.map(({ uuid }) => uuid));
    return domains.flatMap((domain) => {
      const xml = texts.get(domain.uuid);
      return xml === undefined ? [] : { ...domain, xml };
    });
  }

  async domains(): Promise<ListedDomain[]> {
    const all = parseDomainList(await this.#read([DOMAIN_LIST_COMMAND]));
    return all.filter(({ name, persistent }) => persistent || !isTestDomain(name));
  }

  async persistentXml(uuids: readonly string[]): Promise<Map<string, string>> {
    const found = await domainXml(this.#fullSession, uuids, "--inactive --security-info");
    return new Map(found.map((xml) => [uuidOf(xml) ?? "", xml]));
  }

  async undefine(uuid: string): Promise<void> {
    await this.#virsh(["undefine", uuid, ...KEEP_FIRMWARE_STATE]);
  }

  async snapshots(name: string): Promise<string[]> {
    const domain = (await queryActive(this.#session)).find((each) => each.name === name);
    if (domain === undefined) return [];
    const list = (uuid: string) => ["snapshot-list", uuid, "--name"];
    return linesOf((await virshOfDomain(this.#context, this.#reading, domain.uuid, list)) ?? "");
  }

  async autostarting(): Promise<string[]> {
    return linesOf(await this.#read(["list", "--all", "--autostart", "--name"]));
  }

  async setAutostart({ name, uuid }: DomainIdentity, isOn: boolean): Promise<void> {
    const domain = (await this.domains()).find((each) => each.uuid === uuid.toLowerCase());
    if (domain?.name === name && domain.autostart !== isOn)
      await this.#virsh(["autostart", ...(isOn ? [] : ["--disable"]), uuid]);
  }

  async renamePersistent(uuid: string, name: string): Promise<void> {
    const persistent = linesOf(await this.#read(["list", "--inactive", "--uuid", "--name"]));
    const [, old] = persistent.find((line) => line.startsWith(uuid.toLowerCase()))?.split(/\s+(.*)/, 2) ?? [];
    if (old !== undefined && old !== name) await this.#virsh(["domrename", uuid, "--new-name", name]);
  }

  async capacity(): Promise<HostCapacity> {
    const text = await this.#read(["nodeinfo"]);
    const vcpus = Number(/^CPU\(s\):\s+(\d+)/m.exec(text)?.[1]);
    const memoryKib = Number(/^Memory size:\s+(\d+)/m.exec(text)?.[1]);
    if (vcpus > 0 && memoryKib > 0) return { vcpus, memoryMib: Math.floor(memoryKib / 1024) };
    throw new QuorateError(
      "TOOL_FAILED",
      "virsh nodeinfo does not report the memory and processors of this host.",
      "Run it by hand to see its output.",
    );
  }

  /**
   * Libvirt probes each QEMU binary's capabilities once, which takes up to 40 s on a busy host, and caches them on
   * disk.
   */
  async warmUp(): Promise<void> {
    await this.#virsh(["domcapabilities"], WARM_UP_TIMEOUT_MS);
  }

  copyBootFiles(name: string, xml: string): Promise<string> {
    return copyBootFiles(this.#context, name, xml);
  }

  async start(name: string, xml: string, { paused = false } = {}): Promise<void> {
    await this.#preparation.prepare();
    await withFile(xml, (path) =>
      this.#virsh(["create", path, ...(paused ? ["--paused"] : [])], START_TIMEOUT_MS),
    );
    this.#claims.noteStart(name, xml);
  }

  async receive(): Promise<void> {
    await this.#preparation.makeDirectoryTraversable();
  }

  async replug(names: readonly string[], reactivated?: ReadonlySet<string>): Promise<string[]> {
    if (names.length === 0) return [];
    const links = await hostLinks(this.#context);
    if (!hasDetachedTap(links)) return [];
    const found = [];
    const failures: unknown[] = [];
    for (const { name, xml } of await this.live(names)) {
      try {
        if (uuidOf(xml) !== (await this.#claims.uuidOf(name))) continue;
        if (!(await replugTaps(this.#context, xml, links, reactivated))) continue;
        found.push(name);
        // The new bridge has not learnt the guest's addresses, and the switches may have dropped them.
        await this.announce(name);
      } catch (error) {
        // One VM's port must not keep the others off the network.
        failures.push(error);
      }
    }
    if (failures.length > 0) throw failures[0];
    return found;
  }

  openVswitchBypass(bridge: string): Promise<string | null> {
    return openVswitchBypass(this.#context, bridge);
  }

  async pause(name: string): Promise<void> {
    this.#assertExists(name, await this.#runOnActive(name, (domain) => ["suspend", domain]));
  }

  async resume(name: string): Promise<void> {
    try {
      this.#assertExists(name, await this.#runOnActive(name, (domain) => ["resume", domain]));
    } catch (error) {
      // The error is harmless if the VM is already running.
      const isRunning = (each: DomainProcess) => each.name === name && each.process === "running";
      if (!(await queryStates(this.#session)).some(isRunning)) throw error;
    }
    if (this.#migrations.forgetArrival(name)) await this.#discardArrival(name);
  }

  /** Reading the completed job makes libvirt forget it. Otherwise the next pause would look like a fresh arrival. */
  async #discardArrival(name: string): Promise<void> {
    await this.#runOnActive(name, (domain) => ["domjobinfo", domain, "--completed"]);
  }

  async destroy(name: string, { isGone = false } = {}): Promise<void> {
    if (!isGone) await this.#runOnActive(name, (domain) => ["destroy", domain], DESTROY_TIMEOUT_MS);
    this.#migrations.forgetArrival(name);
    await removeBootFiles(this.#context, name);
  }

  async shutDown(name: string, graceMs: number, whileDestroying?: () => Promise<void>): Promise<boolean> {
    // libvirt refuses to press the power button of a guest that sleeps.
    const sleeps = (each: DomainProcess) => each.name === name && each.condition === "suspended";
    if ((await queryStates(this.#session)).some(sleeps))
      await this.#runOnActive(name, (domain) => ["dompmwakeup", domain]);
    const press = () => this.#runOnActive(name, (domain) => ["shutdown", domain]);
    if ((await press()) === null) return true;
    // The first request was accepted, so the failure of a later one does not matter.
    const again = setInterval(() => void press().catch(() => null), PRESS_AGAIN_MS);
    if (await this.#endsWithin(name, graceMs).finally(() => clearInterval(again))) return true;
    await Promise.all([this.destroy(name), whileDestroying?.()]);
    return false;
  }

  async migrate(name: string, target: MigrationTarget): Promise<void> {
    const { address, port, socket, relay, bandwidthMibPerS } = target;
    const host = address.includes(":") ? `[${address}]` : address;
    const flags = migrationFlags(bandwidthMibPerS);
    const targetUri =
      socket === null ? `qemu+tcp://${host}:${port}/system` : `qemu+unix:///system?socket=${socket}`;
    const uris =
      relay === undefined
        ? [targetUri, `tcp://${host}`]
        : [targetUri, `tcp://${relay.loopback}:${relay.port}`, "--listen-address", relay.loopback];
    const migrate = (more: readonly string[]) =>
      this.#migrations.track(name, host, async () => {
        const command = (domain: string) => ["migrate", ...flags, ...more, domain, ...uris];
        this.#assertExists(name, await this.#runOnActive(name, command, MIGRATE_TIMEOUT_MS));
      });
    try {
      const gated = await this.#gatedXml(name, target);
      if (gated === null) return await migrate([]);
      const isDefined =
        gated.isAdopted && (await this.domains()).some((each) => each.name === name && each.persistent);
      // libvirt could start an adopted VM's own definition past the gates. Any other may hold an edit.
      const undefine = gated.isAdopted ? ["--undefinesource"] : [];
      await withFile(gated.xml, (path) => migrate([...undefine, "--xml", path]));
      if (isDefined) target.onUndefined?.();
    } catch (error) {
      if (!(error instanceof QuorateError) || error.code === "HYPERVISOR_DOWN") throw error;
      const snapshots = await this.snapshots(name).catch(() => []);
      throw migrationRefused(name, error, { snapshots, hasTunnel: socket !== null });
    }
  }

  /**
   * Returns the gated XML for the target if the VM was started outside Quorate or has new disks, or null if it can
   * migrate unchanged.
   */
  async #gatedXml(
    name: string,
    { copiesBootFiles, definition = "" }: MigrationTarget,
  ): Promise<{ xml: string; isAdopted: boolean } | null> {
    const [live] = await this.live([name]);
    if (live === undefined) return null;
    const isOutside = isStartedOutside(parseDomain(live.xml, name));
    // The migratable XML omits the process's user if libvirt chose it.
    const command = (domain: string) => ["dumpxml", domain, "--migratable", "--security-info"];
    const xml = (await this.#runOnActive(name, command)) ?? "";
    if (!isOutside) {
      const changed = xml === "" ? null : withPreparedDisks(xml, definition);
      return changed === null ? null : { xml: changed, isAdopted: false };
    }
    const uuid = uuidOf(xml) ?? "";
    // The NICs and storage must match the stored definition, from which the target's gates are loaded.
    const resolved = await resolveDefinition(xml, name, this.resources);
    const complete = await completeDefinition(resolved, name, () => Promise.resolve(uuid));
    const prepared = prepareDefinition(withMarksOf(definition, complete), { number: vmNumber(uuid) });
    return {
      xml: copiesBootFiles === true ? await this.copyBootFiles(name, prepared) : prepared,
      isAdopted: true,
    };
  }

  async cancelMigration(name: string): Promise<void> {
    const job = () => currentJob((command) => this.#runOnActive(name, command, JOBS_TIMEOUT_MS));
    const running = await job().catch(async () => {
      // A migration that hangs may block the query too, and must still be aborted, even if the reset fails.
      const target = this.#migrations.targetOf(name);
      if (target !== undefined) await resetStalledMigrations(this.#context, target).catch(() => {});
      return OUTGOING_MIGRATION;
    });
    // `domjobabort` ends whichever job runs.
    if (running !== OUTGOING_MIGRATION) return;
    try {
      await this.#runOnActive(name, (domain) => ["domjobabort", domain]);
    } catch (error) {
      if ((await job()) !== null) throw error;
    }
  }

  async migrationProgress(name: string): Promise<MigrationProgress | null> {
    const stats = await this.#runOnActive(name, (domain) => ["domjobinfo", domain, "--rawstats"]);
    return parseMigrationProgress(stats ?? "");
  }

  async announce(name: string): Promise<void> {
    const uuid = await this.#claims.uuidOf(name);
    if (uuid !== null) await this.#announcements.announce(uuid);
  }

  takeGuestEvents(): GuestEvent[] {
    return this.#events.log.take();
  }

  pingAgent(name: string): Promise<string | null> {
    return pingAgent((command) => this.#runOnActive(name, command));
  }

  signOfBackup(name: string): Promise<string | null> {
    return signOfBackup((command) => this.#runOnActive(name, command));
  }

  setClock(name: string): Promise<string | null> {
    return setClock((command) => this.#runOnActive(name, command));
  }

  async rebootInPlace(name: string): Promise<void> {
    const [live] = await this.live([name]);
    if (live?.xml.includes("<on_reboot>destroy<") === false) return;
    const command = (domain: string) => ["set-lifecycle-action", domain, "reboot", "restart", "--live"];
    this.#assertExists(name, await this.#runOnActive(name, command));
  }

  async isHostStopping({ orGuests = false } = {}): Promise<boolean> {
    return (
      (await this.#preparation.isHostStopping()) ||
      (orGuests && (await this.#preparation.areGuestsStopping()))
    );
  }

  endOf(name: string): VmEnd | null {
    return this.#events.log.ends.get(name) ?? null;
  }

  forgetEnd(name: string): void {
    this.#events.log.ends.delete(name);
  }

  onChange(callback: (what: "state" | "definition") => void): void {
    this.#status ??= new StatusDirectory(this.#statusDirectory);
    this.#status.listen(() => callback("definition"));
    this.#events.listen(() => {
      this.#status?.follow();
      callback("state");
    });
  }

  async close(): Promise<void> {
    this.#events.close();
    this.#status?.close();
    await Promise.all([this.#session.close(), this.#fullSession.close()]);
  }

  /** Waits for the VM to stop, driven by lifecycle events rather than by polling. */
  async #endsWithin(name: string, graceMs: number): Promise<boolean> {
    const isGone = async () => !(await this.inspect()).some((each) => each.name === name);
    return new Promise<boolean>((resolve, reject) => {
      const finish = (gone: boolean) => {
        clearTimeout(timer);
        unlisten();
        resolve(gone);
      };
      const check = async () => {
        if (await isGone()) finish(true);
      };
      const timer = setTimeout(() => finish(false), graceMs);
      const unlisten = this.#events.listen(() => void check().catch(reject));
      void check().catch(reject);
    });
  }

  #assertExists(name: string, output: string | null): void {
    if (output !== null) return;
    throw new QuorateError(
      "MACHINE_UNKNOWN",
      `Libvirt has no running domain ${name}.`,
      "Its state is checked again automatically.",
    );
  }

  async #jobsOf(domains: readonly DomainProcess[]): Promise<Map<string, DomainJobs>> {
    const handles = new Map<string, string>();
    for (const { name } of domains) handles.set(name, (await this.#claims.uuidOf(name)) ?? name);
    const asked = domains.map((each) => ({ ...each, name: handles.get(each.name) ?? each.name }));
    const jobs = parseDomainJobs(await this.#read([domainJobsCommand(asked)], JOBS_TIMEOUT_MS));
    for (const { name, process } of domains)
      if (process === "running" && jobs.get(handles.get(name) ?? name)?.arrived === true)
        await this.#discardArrival(name);
    return new Map(
      domains.flatMap(({ name }) => {
        const found = jobs.get(handles.get(name) ?? name);
        return found === undefined ? [] : [[name, found] as const];
      }),
    );
  }

  #options(timeoutMs = this.#timeoutMs): VirshOptions {
    return { uri: this.#uri, timeoutMs };
  }

  #virsh(command: readonly string[], timeoutMs = this.#timeoutMs): Promise<string> {
    return virsh(this.#context, this.#options(timeoutMs), command);
  }

  #read(command: readonly string[], timeoutMs = this.#timeoutMs): Promise<string> {
    return virsh(this.#context, { ...this.#reading, timeoutMs }, command);
  }

  /** Runs a command on a claimed domain. Returns null if that has no process. */
  async #runOnActive(name: string, command: DomainCommand, timeoutMs?: number): Promise<string | null> {
    const uuid = await this.#claims.uuidOf(name);
    return uuid === null ? null : await virshOfDomain(this.#context, this.#options(timeoutMs), uuid, command);
  }
}

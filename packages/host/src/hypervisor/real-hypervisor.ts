import { readdir } from "node:fs/promises";
import { dirname } from "node:path";
import {
  type ListedDomain,
  KEEP_FIRMWARE_STATE,
  type MigrationProgress,
  QuorateError,
  startLimitMs,
} from "@quorate/contracts";
import { uuidOf } from "../definition/identity.ts";
import { readXml, textAt } from "../definition/xml-elements.ts";
import type { HostContext } from "../tools/host-context.ts";
import { copyBootFiles, removeBootFiles } from "./boot-files.ts";
import { DomainEvents } from "./domain-events.ts";
import { domainJobsCommand, type DomainJobs, type DomainProcess, parseDomainJobs } from "./domain-states.ts";
import { queryBlockers } from "./blocker-query.ts";
import { withFullDisks } from "./full-disks.ts";
import { LINK_DIRECTORY } from "./held-ports.ts";
import type { HostResources } from "./host-resources.ts";
import { pingAgent, setClock, signOfBackup } from "./guest-checks.ts";
import type {
  DomainIdentity,
  GuestEvent,
  HostCapacity,
  Hypervisor,
  KnownDomain,
  LiveVm,
  MigrationBlockers,
  ManagedVms,
  VmEnd,
  MemoryDestination,
  MigrationResult,
  MigrationTarget,
  ObservedVm,
} from "./hypervisor.ts";
import { statusStampOf, STATUS_DIRECTORY, StatusDirectory } from "./status-files.ts";
import { openVswitchBypass } from "../definition/open-vswitch.ts";
import { hostLinks } from "../tools/host-links.ts";
import { DetachedNics } from "./detached-nics.ts";
import { detachedTaps, replugTaps } from "./replug.ts";
import { MigrationTracker, observed } from "./migration-tracker.ts";
import { createRealResources } from "./real-resources.ts";
import { StartPreparation } from "./start-preparation.ts";
import { queryStates } from "./state-query.ts";
import { isTestDomain } from "./test-domains.ts";
import { withFile } from "./with-file.ts";
import { linesOf, SYSTEM_URI } from "./virsh.ts";
import { MacAnnouncements } from "./mac-announcements.ts";
import { isInContainer } from "../tools/host-mounts.ts";
import { JOBS_TIMEOUT_MS, LibvirtClient, noDomain } from "./libvirt-client.ts";
import {
  listDefinitions,
  listDomains,
  listSnapshots,
  liveDomains,
  persistentXml,
  renamePersistent,
  setAutostart,
} from "./known-domains.ts";
import { OutgoingMigrations } from "./outgoing-migrations.ts";

export interface RealHypervisorOptions {
  readonly uri: string;
  /** The timeout of one command, 10 s by default. Starts, stops and migrations have their own timeouts. */
  readonly timeoutMs?: number;
  /** The directory of this libvirt's domain status files. */
  readonly statusDirectory?: string;
  /** The directory in which sysfs shows the links of this libvirt's host. */
  readonly linkDirectory?: string;
}

const DEFAULT_TIMEOUT_MS = 10_000;
/** Libvirt itself gives up on a process that does not die after 40 s, plus 2 s for each device that is passed through. */
const DESTROY_TIMEOUT_MS = 60_000;
/** With a guest agent, libvirt answers only when the guest is off, or after 60 s. */
const SHUTDOWN_REQUEST_TIMEOUT_MS = 70_000;
const WARM_UP_TIMEOUT_MS = 120_000;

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
  readonly #libvirt: LibvirtClient;
  readonly #outgoing: OutgoingMigrations;
  readonly #events: DomainEvents;
  readonly #announcements: MacAnnouncements;
  readonly #migrations = new MigrationTracker();
  readonly #detachedNics = new DetachedNics((names) => this.live(names));
  readonly #statusDirectory: string;
  readonly #preparation: StartPreparation;
  #status: StatusDirectory | undefined;

  constructor(
    context: HostContext,
    { uri, timeoutMs, statusDirectory, linkDirectory }: RealHypervisorOptions,
  ) {
    this.#statusDirectory = statusDirectory ?? STATUS_DIRECTORY;
    this.#context = context;
    this.#uri = uri;
    this.#libvirt = new LibvirtClient(context, { uri, timeoutMs: timeoutMs ?? DEFAULT_TIMEOUT_MS });
    this.#preparation = new StartPreparation(context);
    this.#events = new DomainEvents(context, this.#libvirt.reading);
    this.resources = createRealResources(context, this.#libvirt.options());
    this.#outgoing = new OutgoingMigrations(
      this.#libvirt,
      this.#migrations,
      this.resources,
      this.#statusDirectory,
    );
    this.#announcements = new MacAnnouncements(
      this.#libvirt.options(),
      this.#libvirt.fullSession,
      linkDirectory ?? LINK_DIRECTORY,
    );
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
    const all = await queryStates(this.#libvirt.session);
    const states = all.filter(({ name }) => !isTestDomain(name) || managed?.(name) != null);
    const seen =
      managed === undefined ? states.map((each) => observed(each)) : await this.#classify(states, managed);
    await this.#events.awaitEnds(seen.map(({ name }) => name));
    return await withFullDisks(seen, this.#events.log.fullDisks, (names) => this.live(names));
  }

  async #classify(states: readonly DomainProcess[], managed: ManagedVms): Promise<ObservedVm[]> {
    const others = await this.#libvirt.claims.identify(
      states.map(({ name }) => name),
      managed,
    );
    const isPlaced = (name: string) => !others.has(name) && managed(name)?.isPlaced === true;
    const seen = await this.#migrations.classify(states, (domains) => this.#jobsOf(domains), isPlaced);
    this.#outgoing.restoreDowntimes();
    return seen.map((each) => ({ ...each, ...others.get(each.name) }));
  }

  claim(domain: DomainIdentity): void {
    this.#libvirt.claims.add(domain);
  }

  live(names: readonly string[]): Promise<LiveVm[]> {
    return liveDomains(this.#libvirt, names);
  }

  async liveStamp(name: string): Promise<string | null> {
    return statusStampOf(this.#statusDirectory, name);
  }

  definitions(): Promise<KnownDomain[]> {
    return listDefinitions(this.#libvirt);
  }

  domains(): Promise<ListedDomain[]> {
    return listDomains(this.#libvirt);
  }

  persistentXml(uuids: readonly string[]): Promise<Map<string, string>> {
    return persistentXml(this.#libvirt.fullSession, uuids);
  }

  async undefine(uuid: string): Promise<void> {
    await this.#libvirt.virsh(["undefine", uuid, ...KEEP_FIRMWARE_STATE]);
  }

  snapshots(name: string): Promise<string[]> {
    return listSnapshots(this.#libvirt, name);
  }

  checkpoints(name: string): Promise<string[]> {
    return listSnapshots(this.#libvirt, name, "checkpoint");
  }

  async autostarting(): Promise<string[]> {
    return linesOf(await this.#libvirt.read(["list", "--all", "--autostart", "--name"]));
  }

  setAutostart(domain: DomainIdentity, isOn: boolean): Promise<void> {
    return setAutostart(this.#libvirt, domain, isOn);
  }

  renamePersistent(uuid: string, name: string): Promise<void> {
    return renamePersistent(this.#libvirt, uuid, name);
  }

  async capacity(): Promise<HostCapacity> {
    const text = await this.#libvirt.read(["nodeinfo"]);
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
    await this.#libvirt.virsh(["domcapabilities"], WARM_UP_TIMEOUT_MS);
  }

  copyBootFiles(name: string, xml: string): Promise<string> {
    return copyBootFiles(this.#context, name, xml);
  }

  async start(name: string, xml: string, { paused = false, memoryMib = 0 } = {}): Promise<void> {
    await this.#preparation.prepare();
    const timeoutMs = startLimitMs(memoryMib);
    await withFile(xml, (path) =>
      this.#libvirt.virsh(["create", path, ...(paused ? ["--paused"] : [])], timeoutMs),
    );
    this.#libvirt.claims.noteStart(name, xml);
  }

  async receive(): Promise<void> {
    // The guest would otherwise wait for the start of a virsh.
    void this.#libvirt.fullSession.connect();
    await this.#preparation.makeDirectoryTraversable();
  }

  async replug(names: readonly string[], reactivated?: ReadonlySet<string>): Promise<string[]> {
    if (names.length === 0) return [];
    const links = await hostLinks(this.#context);
    if (detachedTaps(links).length === 0) return [];
    const found = [];
    const failures: unknown[] = [];
    for (const { name, xml } of await this.live(names)) {
      try {
        if (uuidOf(xml) !== (await this.#libvirt.claims.uuidOf(name))) continue;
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

  async detachedNics(names: readonly string[]) {
    return names.length === 0 ? [] : this.#detachedNics.of(names, await hostLinks(this.#context));
  }

  openVswitchBypass(bridge: string): Promise<string | null> {
    return openVswitchBypass(this.#context, bridge);
  }

  async pause(name: string): Promise<void> {
    await this.#libvirt.allowWorkers();
    await this.#libvirt.runOnExisting(name, (domain) => ["suspend", domain]);
  }

  async resume(name: string): Promise<void> {
    const uuid = await this.#libvirt.claims.uuidOf(name);
    if (uuid === null) throw noDomain(name);
    try {
      await this.#libvirt.fullSession.run({
        line: `resume ${uuid}; domstate ${uuid}`,
        parse: (text) => (/^running$/m.test(text) ? text : null),
        runSeparately: () => this.#libvirt.runOnExisting(name, (domain) => ["resume", domain]).then(() => ""),
      });
    } catch (error) {
      // The error is harmless if the VM is already running.
      const isRunning = (each: DomainProcess) => each.name === name && each.process === "running";
      if (!(await queryStates(this.#libvirt.session)).some(isRunning)) throw error;
    }
    // The guest's network opens once this has resolved.
    if (this.#migrations.forgetArrival(name)) this.#migrations.discarding(name, this.#discardArrival(name));
  }

  /** Reading the completed job makes libvirt forget it. Otherwise the next pause would look like a fresh arrival. */
  async #discardArrival(name: string): Promise<void> {
    await this.#libvirt.runOnActive(name, (domain) => ["domjobinfo", domain, "--completed"]);
  }

  async destroy(name: string, { isGone = false } = {}): Promise<void> {
    if (!isGone) await this.#libvirt.runOnActive(name, (domain) => ["destroy", domain], DESTROY_TIMEOUT_MS);
    this.#migrations.forgetArrival(name);
    await removeBootFiles(this.#context, name);
  }

  async askToShutDown(name: string): Promise<void> {
    // libvirt refuses to press the power button of a guest that sleeps.
    const sleeps = (each: DomainProcess) => each.name === name && each.condition === "suspended";
    if ((await queryStates(this.#libvirt.session)).some(sleeps))
      await this.#libvirt.runOnActive(name, (domain) => ["dompmwakeup", domain]);
    await this.#libvirt.runOnActive(name, (domain) => ["shutdown", domain], SHUTDOWN_REQUEST_TIMEOUT_MS);
  }

  migrate(name: string, target: MigrationTarget): Promise<void> {
    return this.#outgoing.migrate(name, target);
  }

  inheritMigration(
    name: string,
    resultFile: string,
    destination: MemoryDestination,
  ): Promise<MigrationResult> {
    return this.#outgoing.inherit(name, resultFile, destination);
  }

  cancelMigration(name: string): Promise<void> {
    return this.#outgoing.cancel(name);
  }

  migrationProgress(name: string): Promise<MigrationProgress | null> {
    return this.#outgoing.progress(name);
  }

  async announce(name: string): Promise<void> {
    const uuid = await this.#libvirt.claims.uuidOf(name);
    if (uuid !== null) await this.#announcements.announce(uuid);
  }

  takeGuestEvents(): GuestEvent[] {
    return this.#events.log.take();
  }

  async isPauseStuck(name: string): Promise<boolean> {
    const isPaused = (each: DomainProcess) => each.name === name && each.process === "paused";
    if (!(await queryStates(this.#libvirt.session)).some(isPaused)) return false;
    return await this.#libvirt
      .runOnActive(name, (domain) => ["domblkerror", domain], JOBS_TIMEOUT_MS)
      .then(
        () => false,
        () => true,
      );
  }

  pingAgent(name: string): Promise<string | null> {
    return pingAgent((command) => this.#libvirt.runOnActive(name, command));
  }

  signOfBackup(name: string): Promise<string | null> {
    return signOfBackup((command) => this.#libvirt.runOnActive(name, command));
  }

  migrationBlockers(vms: readonly LiveVm[]): Promise<Map<string, MigrationBlockers>> {
    return queryBlockers((line) => this.#libvirt.virsh([line]), vms);
  }

  setClock(name: string): Promise<string | null> {
    return setClock((command) => this.#libvirt.runOnActive(name, command));
  }

  async rebootInPlace(name: string): Promise<void> {
    const [live] = await this.live([name]);
    if (live !== undefined && textAt(readXml(live.xml), "on_reboot") !== "destroy") return;
    const command = (domain: string) => ["set-lifecycle-action", domain, "reboot", "restart", "--live"];
    await this.#libvirt.runOnExisting(name, command);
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
    this.#announcements.close();
    this.#status?.close();
    await this.#libvirt.close();
  }

  async #jobsOf(domains: readonly DomainProcess[]): Promise<Map<string, DomainJobs>> {
    const handles = new Map<string, string>();
    for (const { name } of domains) handles.set(name, (await this.#libvirt.claims.uuidOf(name)) ?? name);
    const asked = domains.map((each) => ({ ...each, name: handles.get(each.name) ?? each.name }));
    const jobs = parseDomainJobs(await this.#libvirt.read([domainJobsCommand(asked)], JOBS_TIMEOUT_MS));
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
}

import { type MigrationProgress, QuorateError } from "@quorate/contracts";
import { completeDefinition } from "../definition/complete-definition.ts";
import { copyBootFiles } from "./boot-files.ts";
import type { HostResources } from "./host-resources.ts";
import { currentJob } from "./guest-checks.ts";
import type { MigrationTarget } from "./hypervisor.ts";
import { parseDomain } from "../definition/parse-domain.ts";
import { isStartedOutside, prepareDefinition } from "../definition/prepare-definition.ts";
import { uuidOf } from "./domain-xml.ts";
import { vmNumber } from "../definition/vm-number.ts";
import type { MigrationTracker } from "./migration-tracker.ts";
import { resolveDefinition } from "../definition/resolve-definition.ts";
import { withMarksOf } from "../storage/kinds.ts";
import { withPreparedDisks } from "../definition/hotplugged-disks.ts";
import { queryStates } from "./state-query.ts";
import { withFile } from "./with-file.ts";
import { MigrationConnections } from "./migration-connections.ts";
import { migrationFlags, migrationRefused, parseMigrationProgress } from "./migration-job.ts";
import { JOBS_TIMEOUT_MS, type LibvirtClient } from "./libvirt-client.ts";
import { listDomains, listSnapshots, liveDomains } from "./known-domains.ts";

/** The longest timer that Node supports. The caller cancels a migration that makes no progress. */
const MIGRATE_TIMEOUT_MS = 2 ** 31 - 1;
const OUTGOING_MIGRATION = "Outgoing migration";

/** Runs, watches and cancels the live migrations that leave this host. */
export class OutgoingMigrations {
  readonly #libvirt: LibvirtClient;
  readonly #tracker: MigrationTracker;
  readonly #resources: HostResources;
  readonly #connections: MigrationConnections;

  constructor(libvirt: LibvirtClient, tracker: MigrationTracker, resources: HostResources) {
    this.#libvirt = libvirt;
    this.#tracker = tracker;
    this.#resources = resources;
    this.#connections = new MigrationConnections(libvirt.context);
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
      this.#tracker.track(name, async () => {
        const command = (domain: string) => ["migrate", ...flags, ...more, domain, ...uris];
        await this.#connections.during(name, { host, port: relay?.port }, () =>
          this.#libvirt.runOnExisting(name, command, MIGRATE_TIMEOUT_MS),
        );
      });
    try {
      const gated = await this.#gatedXml(name, target);
      if (gated === null) return await migrate([]);
      const isDefined =
        gated.isAdopted &&
        (await listDomains(this.#libvirt)).some((each) => each.name === name && each.persistent);
      // libvirt could start an adopted VM's own definition past the gates. Any other may hold an edit.
      const undefine = gated.isAdopted ? ["--undefinesource"] : [];
      await withFile(gated.xml, (path) => migrate([...undefine, "--xml", path]));
      if (isDefined) target.onUndefined?.();
    } catch (error) {
      if (!(error instanceof QuorateError) || error.code === "HYPERVISOR_DOWN") throw error;
      const snapshots = await listSnapshots(this.#libvirt, name).catch(() => []);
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
    const [live] = await liveDomains(this.#libvirt, [name]);
    if (live === undefined) return null;
    const isOutside = isStartedOutside(parseDomain(live.xml, name));
    // The migratable XML omits the process's user if libvirt chose it.
    const command = (domain: string) => ["dumpxml", domain, "--migratable", "--security-info"];
    const xml = (await this.#libvirt.runOnActive(name, command)) ?? "";
    if (!isOutside) {
      const changed = xml === "" ? null : withPreparedDisks(xml, definition);
      return changed === null ? null : { xml: changed, isAdopted: false };
    }
    const uuid = uuidOf(xml) ?? "";
    // The NICs and storage must match the stored definition, from which the target's gates are loaded.
    const resolved = await resolveDefinition(xml, name, this.#resources);
    const complete = await completeDefinition(resolved, name, () => Promise.resolve(uuid));
    const prepared = prepareDefinition(withMarksOf(definition, complete), { number: vmNumber(uuid) });
    return {
      xml: copiesBootFiles === true ? await copyBootFiles(this.#libvirt.context, name, prepared) : prepared,
      isAdopted: true,
    };
  }

  async cancel(name: string): Promise<void> {
    const job = () => currentJob((command) => this.#libvirt.runOnActive(name, command, JOBS_TIMEOUT_MS));
    let unproven: string[] = [];
    const running = await job().catch(async () => {
      // A migration that hangs may block the query too, and must still be aborted, even if the reset fails.
      unproven = await this.#resetConnection(name).catch(() => []);
      return OUTGOING_MIGRATION;
    });
    // `domjobabort` ends whichever job runs.
    if (running !== OUTGOING_MIGRATION) return;
    try {
      await this.#libvirt.runOnActive(name, (domain) => ["domjobabort", domain]);
    } catch (error) {
      if (unproven.length > 0) throw unprovenConnection(name, unproven, error);
      if ((await job()) !== null) throw error;
    }
  }

  async #resetConnection(name: string): Promise<string[]> {
    // A small guest reaches its last round before the first sample of its progress.
    const states = await queryStates(this.#libvirt.session).catch(() => []);
    if (states.some((each) => each.name === name && each.process === "between"))
      await this.#connections.noteSending(name);
    return await this.#connections.resetIfStalled(name);
  }

  async progress(name: string): Promise<MigrationProgress | null> {
    const stats = await this.#libvirt.runOnActive(name, (domain) => ["domjobinfo", domain, "--rawstats"]);
    const progress = parseMigrationProgress(stats ?? "");
    if (progress !== null) await this.#connections.noteSending(name).catch(() => {});
    return progress;
  }
}

function unprovenConnection(name: string, filters: readonly string[], cause: unknown): QuorateError {
  return new QuorateError(
    "TOOL_FAILED",
    `The migration of ${name} hangs, and its connection cannot be told from another one that was opened at the same time.`,
    `To reset the stalled ones, which may abort another program's migration, run on this host: ss -tK '( ${filters.join(" ) or ( ")} )'`,
    { cause },
  );
}

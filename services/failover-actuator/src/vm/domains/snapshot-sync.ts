import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import {
  CATALOG_LIMIT_BYTES,
  type CatalogEntry,
  type DomainBaseline,
  isSameJson,
  QuorateError,
  type Reason,
  type SnapshotCatalog,
  SnapshotCatalogSchema,
} from "@quorate/contracts";
import type { Hypervisor } from "@quorate/host";
import {
  definitionDigest,
  baselineOf,
  keyOf,
  mergeCatalogs,
  type PersistentDomains,
  preparedSnapshot,
  printedWithoutErrorDefaults,
  resolveDefinition,
} from "@quorate/host/resources";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import type { Baselines } from "./baselines.ts";

interface Deps {
  readonly hypervisor: Pick<Hypervisor, "resources">;
  readonly persistent: Pick<PersistentDomains, "catalog" | "redefine" | "forget" | "deleteIfBroken">;
  readonly records: Pick<
    ClusterRecords,
    "readLatest" | "basis" | "catalogOf" | "commitCatalog" | "definition"
  >;
  readonly baselines: Baselines;
  logReason(reason: Reason): void;
}

type Domain = Pick<DomainBaseline, "vm" | "uuid">;

const EMPTY: SnapshotCatalog = { entries: [], current: null };

/** Exchanges the metadata of snapshots and checkpoints between libvirt and the cluster records. Calls throw QuorateError. */
export class SnapshotSync {
  readonly #deps: Deps;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Commits what tools have changed here. Returns the catalog that libvirt has. */
  async store(domain: Domain): Promise<SnapshotCatalog> {
    const { persistent, records, baselines } = this.#deps;
    const local = await persistent.catalog(domain.uuid);
    const [before, catalog] = [baselines.of(domain).catalog, baselineOf(local)];
    if (isSameJson(before, catalog)) return local;
    await records.readLatest();
    const { basis } = records;
    const stored = await this.#stored(domain);
    const { entries, current } = mergeCatalogs(stored, before, local);
    // A host with 1.1.0 would refuse to revert to a snapshot that has the error defaults.
    const merged = {
      entries: entries.map((each) => ({ ...each, xml: printedWithoutErrorDefaults(each.xml) })),
      current,
    };
    if (!isSameJson(merged, stored)) await this.#commit(domain, basis, merged);
    await baselines.update(domain, { catalog });
    return local;
  }

  /** Stores this host's changes, and gives libvirt the cluster's catalog. `definition` is the VM's stored one. */
  async exchange(domain: Domain, definition: string, isRunning: boolean): Promise<void> {
    const { persistent, records, baselines } = this.#deps;
    const local = await this.store(domain);
    // A process that has not read the records yet must not take that for an empty catalog.
    if (records.catalogOf(domain.uuid) === null) return;
    const { entries, current } = await this.#stored(domain);
    const wanted = new Set(entries.map(keyOf));
    const known = new Map(local.entries.map((entry) => [keyOf(entry), entry.xml]));
    const surplus = local.entries.filter((entry) => !wanted.has(keyOf(entry)));
    const outdated: CatalogEntry[] = [];
    // Making a snapshot current once more would erase its overlays, and the next revert would delete its child's images instead.
    const becomesCurrent = ({ kind, name }: CatalogEntry) =>
      kind === "snapshot" && name === current && local.current !== current;
    for (const stored of entries) {
      const own = known.get(keyOf(stored)) ?? "";
      const xml = printedWithoutErrorDefaults(own) === stored.xml ? own : stored.xml;
      const entry = await this.#prepared({ ...stored, xml }, definition);
      if (own !== entry.xml || becomesCurrent(entry)) outdated.push(entry);
    }
    if (outdated.length + surplus.length === 0)
      return isRunning ? await this.#dropBrokenCheckpoints(domain, local) : undefined;
    // A revert since the first read has given its snapshot new overlays. That change causes another pass.
    if (!isSameJson(await persistent.catalog(domain.uuid), local)) return;
    await this.#forget(domain, surplus, "the cluster's list no longer has them");
    for (const entry of outdated) await persistent.redefine(domain.uuid, entry, becomesCurrent(entry));
    const written = new Set(outdated.map(keyOf));
    // The next pass stores how libvirt prints these. Until then the baseline only has to show that they were here.
    const untouched = local.entries.filter((entry) => wanted.has(keyOf(entry)) && !written.has(keyOf(entry)));
    const now = [...untouched, ...entries.filter((entry) => written.has(keyOf(entry)))];
    await baselines.update(domain, { catalog: baselineOf({ entries: now, current }) });
  }

  /** libvirt migrates no domain that has snapshots. The host that has the VM afterwards gets them back. */
  async removeForMigration(domain: Domain): Promise<void> {
    const { baselines } = this.#deps;
    const { entries } = await this.store(domain);
    const { snapshot = [], checkpoint = [] } = Object.groupBy(entries, ({ kind }) => kind);
    if (snapshot.length === 0) return;
    await baselines.update(domain, { catalog: baselineOf({ entries: checkpoint, current: null }) });
    await this.#forget(domain, snapshot, "libvirt migrates no VM that has any. Its next host gets them back");
  }

  async #forget({ vm, uuid }: Domain, entries: readonly CatalogEntry[], why: string): Promise<void> {
    if (entries.length === 0) return;
    const message = `libvirt's metadata of ${entries.length} snapshots or checkpoints of ${vm} is being removed here, because ${why}.`;
    this.#deps.logReason({ code: "VM_SNAPSHOT_METADATA_REMOVED", message, facts: { vm } });
    for (const entry of entries.toReversed()) await this.#deps.persistent.forget(uuid, entry);
  }

  /** A crash breaks them all, and backup programs then fail even at a full backup. The next pass stores the deletion. */
  async #dropBrokenCheckpoints({ vm, uuid }: Domain, { entries }: SnapshotCatalog): Promise<void> {
    let checkpoints = 0;
    for (const entry of entries.filter(({ kind }) => kind === "checkpoint").toReversed()) {
      if (!(await this.#deps.persistent.deleteIfBroken(uuid, entry))) break;
      checkpoints += 1;
    }
    if (checkpoints === 0) return;
    const message = `The next backup of ${vm} must be a full one: ${checkpoints} of its checkpoints had lost their bitmaps, as after a crash, and were deleted.`;
    this.#deps.logReason({ code: "VM_CHECKPOINTS_DROPPED", message, facts: { vm, checkpoints } });
  }

  async #prepared(entry: CatalogEntry, definition: string): Promise<CatalogEntry> {
    if (entry.kind !== "snapshot") return entry;
    // Parsing blocks the event loop, which also renews the leases.
    await yieldToEventLoop();
    const resolve = (xml: string) => resolveDefinition(xml, "the snapshot", this.#deps.hypervisor.resources);
    try {
      return { ...entry, xml: await preparedSnapshot(entry.xml, definition, resolve) };
    } catch (error) {
      // It can still be listed and deleted. The start guard refuses to start it.
      if (error instanceof QuorateError && error.code === "DEFINITION_BROKEN") return entry;
      throw error;
    }
  }

  async #stored({ uuid }: Domain): Promise<SnapshotCatalog> {
    const { records } = this.#deps;
    const digest = records.catalogOf(uuid);
    if (digest === null) return EMPTY;
    const text = await records.definition(digest);
    if (text !== null) return SnapshotCatalogSchema.parse(JSON.parse(text));
    throw new QuorateError("DEFINITION_MISSING", "Its list of snapshots could not be fetched.", "");
  }

  async #commit({ vm, uuid }: Domain, basis: ClusterRecords["basis"], catalog: SnapshotCatalog) {
    const text = JSON.stringify(catalog);
    const snapshots = catalog.entries.filter(({ kind }) => kind === "snapshot").length;
    const checkpoints = catalog.entries.length - snapshots;
    if (Buffer.byteLength(text) > CATALOG_LIMIT_BYTES)
      throw new QuorateError(
        "DEFINITION_BROKEN",
        `The metadata of its ${snapshots} snapshots and ${checkpoints} checkpoints exceeds ${CATALOG_LIMIT_BYTES / 2 ** 20} MiB.`,
        "Delete some of them.",
      );
    if (!(await this.#deps.records.commitCatalog(basis, uuid, { digest: definitionDigest(text), text })))
      throw new QuorateError("MACHINE_BUSY", "Another host has changed its list of snapshots.", "");
    const message = `The list of the snapshots (${snapshots}) and checkpoints (${checkpoints}) of ${vm} was stored.`;
    this.#deps.logReason({ code: "VM_SNAPSHOTS_STORED", message, facts: { vm, snapshots, checkpoints } });
  }
}

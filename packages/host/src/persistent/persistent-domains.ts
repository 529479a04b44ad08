/** Writes libvirt's persistent definitions, and reads and writes its metadata of snapshots and checkpoints. */
import {
  type CatalogEntry,
  KEEP_FIRMWARE_STATE,
  QuorateError,
  quotedForShell,
  type SnapshotCatalog,
} from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { attribute, elementsIn, readXml } from "../definition/xml-elements.ts";
import { parseDomainStates } from "../hypervisor/domain-states.ts";
import { domainsIn } from "../hypervisor/domain-xml.ts";
import { unanswered, virsh } from "../hypervisor/virsh.ts";
import { withFile } from "../hypervisor/with-file.ts";
import type { HostContext } from "../tools/host-context.ts";
import { toolFailed } from "../tools/run-tool.ts";

const TIMEOUT_MS = 30_000;
const OUTPUT_LIMIT_BYTES = 33_554_432;
/** How many entries one virsh prints. */
const BATCH_SIZE = 100;
/** A revert reads the guest's whole memory from its disk, and merging an overlay can take hours. */
const START_WAIT = { everyMs: 100, limitMs: 86_400_000 };
/** VIR_DOMAIN_SHUTOFF with VIR_DOMAIN_SHUTOFF_SHUTDOWN. */
const SHUT_DOWN = /state\.state=5\s+state\.reason=1\b/;
const DUMP_FLAGS = { snapshot: "--security-info", checkpoint: "--no-domain" };

/** Its calls throw as documented on `Hypervisor`. */
export class PersistentDomains {
  readonly #context: HostContext;
  readonly #uri: string;

  constructor(context: HostContext, uri: string) {
    this.#context = context;
    this.#uri = uri;
  }

  /**
   * Replaces the persistent definition `expected`, and leaves a running domain alone. Returns what libvirt prints afterwards.
   * libvirt has no compare-and-swap, so an edit that turns out to have come first is put back. `lost` is then an edit that
   * libvirt no longer has.
   */
  async replace(
    uuid: string,
    expected: string | null,
    xml: string,
  ): Promise<{ after: string } | { lost: string | null }> {
    const { before, after } = await this.#define(uuid, xml);
    // libvirt also prints a transient domain.
    if (expected === null || before === undefined || before === expected) return { after };
    const { before: overwritten = after } = await this.#define(uuid, before).catch(() => ({ before }));
    return { lost: overwritten === after ? null : overwritten };
  }

  #define(uuid: string, xml: string): Promise<{ before: string | undefined; after: string }> {
    const dump = `dumpxml --inactive --security-info ${uuid}`;
    return withFile(xml, async (path) => {
      const line = `${dump}; define ${quotedForShell(path)}; ${dump}`;
      const options = { uri: this.#uri, timeoutMs: TIMEOUT_MS, failure: /Failed to define domain[^]*/ };
      const dumps = domainsIn(await virsh(this.#context, options, [line], OUTPUT_LIMIT_BYTES));
      return { before: dumps.at(-2), after: dumps.at(-1) ?? "" };
    });
  }

  /**
   * Keeps the disks with their snapshots, the UEFI variables and the TPM state. A running domain runs on.
   * It fails if there is a saved state.
   */
  async remove(uuid: string): Promise<void> {
    const metadata = ["--snapshots-metadata", "--checkpoints-metadata"];
    await this.#virsh("undefine", uuid, ...metadata, ...KEEP_FIRMWARE_STATE);
  }

  async removeSavedState(uuid: string): Promise<void> {
    await this.#virsh("managedsave-remove", uuid);
  }

  /**
   * Waits for a start that another tool has begun. To delete an external snapshot, libvirt starts a paused process and
   * ends it without an event, which gives `shut-down`.
   */
  async awaitStart(uuid: string, signal: AbortSignal): Promise<"started" | "shut-down" | "gone"> {
    const found = await poll(async () => {
      if (signal.aborted) throw unanswered("start", 0);
      try {
        const text = await this.#virsh("domstats", "--state", uuid);
        const process = parseDomainStates(text)[0]?.process;
        if (process === undefined) return SHUT_DOWN.test(text) ? "shut-down" : "gone";
        return process === "running" || (process === "paused" && !(await this.hasJob(uuid)))
          ? "started"
          : null;
      } catch (error) {
        // libvirt does not answer during some stages of a start.
        if (error instanceof QuorateError && error.code === "HYPERVISOR_DOWN") return null;
        throw error;
      }
    }, START_WAIT);
    if (found === null) throw unanswered("start", START_WAIT.limitMs);
    return found;
  }

  /** A backup does not count. libvirt fails to describe the job of a snapshot, and so it does for a domain that has just ended. */
  async hasJob(uuid: string): Promise<boolean> {
    return !/^Job type:\s+None|^Operation:\s+Backup/m.test(
      await this.#virsh("domjobinfo", uuid).catch(() => ""),
    );
  }

  async catalog(uuid: string): Promise<SnapshotCatalog> {
    const snapshots = await this.#entries(uuid, "snapshot");
    const entries = [...snapshots, ...(await this.#entries(uuid, "checkpoint"))];
    if (snapshots.length === 0) return { entries, current: null };
    // The first command fails if no snapshot is current.
    const current = await this.#virsh(`snapshot-current ${uuid} --name; echo`);
    // A snapshot that was taken since the listing is found by the next call.
    return {
      entries,
      current: snapshots.find(({ name }) => name === current.replace(/\n+$/, ""))?.name ?? null,
    };
  }

  /** Changes only libvirt's metadata. */
  async redefine(uuid: string, { kind, xml }: CatalogEntry, isCurrent: boolean): Promise<void> {
    const flags = ["--redefine", ...(isCurrent ? ["--current"] : [])];
    await withFile(xml, (path) => this.#virsh(`${kind}-create`, uuid, path, ...flags));
  }

  /** Changes only libvirt's metadata. */
  async forget(uuid: string, { kind, name }: CatalogEntry): Promise<void> {
    await this.#virsh(`${kind}-delete`, uuid, `--${kind}name`, name, "--metadata");
  }

  /** Deletes a checkpoint of a running domain if none of its bitmaps can be used. Returns whether it has. */
  async deleteIfBroken(uuid: string, checkpoint: CatalogEntry): Promise<boolean> {
    const which = [uuid, "--checkpointname", checkpoint.name];
    // libvirt omits the size for a bitmap that is missing or inconsistent. It may refuse during a backup.
    const xml = await this.#virsh("checkpoint-dumpxml", ...which, "--size", "--no-domain").catch(() => "");
    const disks = elementsIn(readXml(xml), "disk").filter(
      (disk) => attribute(disk, "checkpoint") === "bitmap",
    );
    if (disks.length === 0 || disks.some((disk) => disk.hasAttribute("size"))) return false;
    // This removes an inconsistent bitmap, whose name would stay taken, but fails for a missing one.
    await this.#virsh("checkpoint-delete", ...which).catch(() => this.forget(uuid, checkpoint));
    return true;
  }

  async #entries(uuid: string, kind: CatalogEntry["kind"]): Promise<CatalogEntry[]> {
    const listed = await this.#virsh(`${kind}-list`, uuid, "--name", "--topological");
    const names = listed.split("\n").filter((name) => name !== "");
    const texts: string[] = [];
    for (let at = 0; at < names.length; at += BATCH_SIZE) {
      // virsh reads quotes as a shell does.
      const dump = (name: string) =>
        `${kind}-dumpxml ${uuid} ${DUMP_FLAGS[kind]} --${kind}name ${quotedForShell(name)}`;
      const batch = names.slice(at, at + BATCH_SIZE);
      const output = await this.#virsh(batch.map(dump).join("; "));
      texts.push(...(output.match(/^<domain(snapshot|checkpoint)>[^]*?^<\/domain\1>$/gm) ?? []));
    }
    if (texts.length !== names.length) throw toolFailed("virsh", `not every ${kind} could be read`);
    return names.map((name, index) => ({ kind, name, xml: texts[index] ?? "" }));
  }

  #virsh(...command: string[]): Promise<string> {
    return virsh(this.#context, { uri: this.#uri, timeoutMs: TIMEOUT_MS }, command, OUTPUT_LIMIT_BYTES);
  }
}

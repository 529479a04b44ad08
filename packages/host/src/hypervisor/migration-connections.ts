/**
 * Resets the connection of a live migration whose target no longer receives. QEMU sends the last round with the guest paused
 * and its monitor blocked, so libvirt cannot cancel it, and TCP gives up only after a quarter of an hour.
 */
import { setTimeout as delay } from "node:timers/promises";
import { MIGRATION_PORTS } from "@quorate/contracts";
import type { HostContext } from "../tools/host-context.ts";
import { runToolOrThrow } from "../tools/run-tool.ts";

const PORT_FILTER = `dport >= :${MIGRATION_PORTS.first} and dport <= :${MIGRATION_PORTS.last}`;
const STALLED_AFTER_MS = 1000;
const TOOL_TIMEOUT_MS = 3000;

interface Migration {
  /** Selects the connections to the target. */
  readonly filter: string;
  /** Those that are older than the migration. */
  readonly earlier: readonly string[];
  /** Those that had been added when it was first seen to send. One of them is its own. */
  added?: readonly string[];
}

/**
 * Tells the connections of this process's migrations from those of other programs. A node in a container cannot see which
 * process has a socket, and without a relay the target's libvirt chooses the port, so it goes by when they were opened.
 */
export class MigrationConnections {
  readonly #context: HostContext;
  readonly #migrations = new Map<string, Migration>();

  constructor(context: HostContext) {
    this.#context = context;
  }

  /** `host` is the target's address as in a URI, and `port` that of its relay. */
  async during(
    name: string,
    { host, port }: { host: string; port: number | undefined },
    migrate: () => Promise<void>,
  ): Promise<void> {
    const filter = `dst ${host} and ${port === undefined ? PORT_FILTER : `dport = :${port}`}`;
    this.#migrations.set(name, { filter, earlier: connectionsIn(await this.#list(filter).catch(() => "")) });
    await migrate().finally(() => this.#migrations.delete(name));
  }

  /** Call it as soon as the migration is known to have its connection. */
  async noteSending(name: string): Promise<void> {
    const migration = this.#migrations.get(name);
    if (migration === undefined || migration.added !== undefined) return;
    const open = connectionsIn(await this.#list(migration.filter));
    migration.added ??= open.filter((each) => !migration.earlier.includes(each));
  }

  /** Returns the filters of the stalled connections that it has left alone, because one of them is another program's. */
  async resetIfStalled(name: string): Promise<string[]> {
    const { filter, added } = this.#migrations.get(name) ?? {};
    if (filter === undefined || added === undefined) return [];
    const before = await this.#list(filter);
    await delay(STALLED_AFTER_MS);
    const after = await this.#list(filter);
    const stalled = stalledConnections(before, after).filter((each) => added.includes(each));
    const open = new Set(connectionsIn(after));
    const all = [...this.#migrations.values()].map((each) => new Set(each.added).intersection(open));
    if (!areAllOurs(new Set(added).intersection(open), all)) return stalled;
    for (const each of stalled) await this.#ss("-HtnK", each);
    return [];
  }

  #list(filter: string): Promise<string> {
    return this.#ss("-HOtnei", filter);
  }

  #ss(flags: string, filter: string): Promise<string> {
    const command = ["ss", flags, "state", "established", "state", "close-wait", filter];
    return runToolOrThrow(this.#context, command, { timeoutMs: TOOL_TIMEOUT_MS });
  }
}

/** Each migration has one of its candidates. Those that began together share theirs, and must account for all of them. */
function areAllOurs(own: ReadonlySet<string>, all: readonly ReadonlySet<string>[]): boolean {
  const sharing = all.filter((each) => !each.isDisjointFrom(own));
  if (sharing.filter((each) => each.isSubsetOf(own)).length >= own.size) return true;
  const wider = sharing.reduce((union, each) => union.union(each), own);
  return wider.size > own.size && areAllOurs(wider, all);
}

function connectionsIn(listing: string): string[] {
  return parseListing(listing).map(({ filter }) => filter);
}

/** Compares two listings of `ss`, and returns a filter for each connection whose waiting bytes have made no progress. */
export function stalledConnections(before: string, after: string): string[] {
  const earlier = acknowledgedBytes(before);
  return [...acknowledgedBytes(after)].flatMap(([filter, bytes]) =>
    earlier.get(filter) === bytes ? filter : [],
  );
}

function acknowledgedBytes(listing: string): Map<string, number> {
  const waiting = parseListing(listing).filter(({ isWaiting }) => isWaiting);
  return new Map(waiting.map(({ filter, acknowledged }) => [filter, acknowledged]));
}

function parseListing(listing: string) {
  return listing.split("\n").flatMap((line) => {
    const [, , waiting, local, peer] = line.trim().split(/\s+/);
    // libvirt or the relay opens a migration's connection as root, for whom `ss` prints no uid. Those of a VM's disks have its user.
    if (peer === undefined || line.includes(" uid:")) return [];
    const acknowledged = Number(/\bbytes_acked:(\d+)/.exec(line)?.[1] ?? 0);
    return { filter: `src ${local} and dst ${peer}`, isWaiting: waiting !== "0", acknowledged };
  });
}

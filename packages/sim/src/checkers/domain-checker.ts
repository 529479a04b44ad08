import { newestRecordOf, type ReceivedReason } from "@quorate/contracts";
import { editsIn, hasOwnUser, prepared } from "../domains/texts.ts";
import type { Host } from "../host/host.ts";
import type { Violate } from "../options.ts";
import type { Schedule } from "../schedule.ts";

/** Checks INV-11: no edit is lost silently, and no stale saved state is restored. */
export class DomainChecker {
  private readonly violate: Violate;
  private readonly edits = new Map<string, "made" | "stored" | "kept">();
  private readonly reportedPaths = new Set<unknown>();

  constructor(violate: Violate) {
    this.violate = violate;
  }

  noteEdited(text: string): void {
    for (const edit of editsIn(text)) if (!this.edits.has(edit)) this.edits.set(edit, "made");
  }

  /** An edit that was made to an older definition would undo the changes since. */
  noteStored(before: string, definition: string): void {
    if (before.split(" ").some((word) => !definition.split(" ").includes(word)))
      this.violate("INV-11", `the edit "${definition}" has replaced "${before}", on which it is not based`);
    for (const edit of editsIn(definition)) this.edits.set(edit, "stored");
  }

  noteKept(text: string): void {
    for (const edit of editsIn(text)) if (this.edits.get(edit) === "made") this.edits.set(edit, "kept");
  }

  noteReasons(reasons: readonly ReceivedReason[]): void {
    for (const { facts } of reasons) this.reportedPaths.add(facts?.["path"]);
  }

  expectReported(path: string): void {
    if (!this.reportedPaths.has(path)) this.violate("INV-11", `no reason names the kept definition ${path}`);
  }

  /** Call it before Quorate replaces a definition, or removes it with a null `next`. */
  noteReplacing({ id, disk }: Host, vm: string, next: string | null): void {
    const [before, after] = [editsIn(disk.definitions.get(vm) ?? ""), editsIn(next ?? "")];
    // A stored edit may reach another host before its own has got the answer.
    for (const edit of after) if (!before.includes(edit)) this.edits.set(edit, "stored");
    const lost = before.find((edit) => this.edits.get(edit) === "made" && !after.includes(edit));
    if (lost !== undefined)
      this.violate("INV-11", `node ${id} overwrites ${lost} of ${vm}, which is neither stored nor kept`);
  }

  /** libvirt restores a saved state at a tool's start, and then deletes it. */
  noteRestore({ id, disk, world }: Host, vm: string): void {
    const [saved, current] = [disk.savedStates.get(vm), world.storage.currentOf(vm).id];
    if (!disk.savedStates.delete(vm)) return;
    world.countFault("vm-restored");
    if (saved !== current)
      this.violate(
        "INV-11",
        `node ${id} restores the memory of execution ${saved} of ${vm}, after execution ${current} had its disk`,
      );
  }

  expectStored(): void {
    for (const [edit, state] of this.edits)
      if (state !== "stored") this.violate("LIVENESS", `${edit} should be stored by now`);
  }
}

/**
 * With `follow`, each VM is persistent on exactly the host with its newest record, unless its disks are held.
 * A host that was removed while it was off never learns what has become of its VMs, so only `listed` hosts count.
 */
export function misplacedDomains(
  { all, libvirtTools }: { all: readonly Host[]; libvirtTools: Schedule["libvirtTools"] },
  listed: readonly { id: number }[],
): string[] {
  const hosts = all.filter((host) => host.up && listed.some(({ id }) => id === host.id));
  const stored = all.flatMap(({ id, disk }) =>
    disk.vmInventory.records.map((record) => ({ node: id, record })),
  );
  return [...Map.groupBy(stored, ({ record }) => record.vm).values()].flatMap((records) => {
    const newest = newestRecordOf(records);
    const owner = hosts.find(({ id }) => id === newest?.node);
    if (newest === undefined || owner === undefined) return [];
    const { vm, wanted, hold, definition } = newest.record;
    const isFollowed = libvirtTools === "follow" && wanted !== "undefined";
    return hosts.flatMap((host) => {
      const text = host.disk.definitions.get(vm);
      const expected = isFollowed && host === owner && hold === undefined ? prepared(definition) : undefined;
      const isPlain = !isFollowed && text !== undefined && !hasOwnUser(text);
      return isPlain || text === expected
        ? []
        : `node ${host.id} defines ${vm} as "${text ?? ""}", not "${expected ?? ""}"`;
    });
  });
}

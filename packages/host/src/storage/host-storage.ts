import { QuorateError, type StorageFence } from "@quorate/contracts";
import type { Element } from "@xmldom/xmldom";
import { layersOf, pathOf } from "../definition/disk-layers.ts";
import { otherWrittenFilesOf } from "../definition/other-files.ts";
import { domainText, parseDomain } from "../definition/parse-domain.ts";
import { readUuid } from "../definition/read-definition.ts";
import { hostImagesOf } from "../definition/read-disks.ts";
import { disksOf } from "../definition/running-disks.ts";
import { vmNumber } from "../definition/vm-number.ts";
import type { StorageReachability } from "../storage-probe/storage-probe.ts";
import { withBackingImages } from "./backing-images.ts";
import { mergeJoinResults } from "./join-results.ts";
import { STORAGE_KINDS } from "./kinds.ts";
import { refuseLostMarks } from "./lost-marks.ts";
import { marksOf, mayHaveMarks, setMarks } from "./marks.ts";
import type {
  FenceTest,
  HostImage,
  JoiningUse,
  JoinOrder,
  JoinResult,
  RecogniseOptions,
  StorageDriver,
  StorageVm,
} from "./storage-kind.ts";

/** A VM's name, and the stored definition that its instance runs with. */
export interface DefinedVm {
  readonly vm: string;
  readonly xml: string;
}

/** What each kind tells the target of a live migration, by the kind's name. */
export type StorageHandover = Readonly<Record<string, string>>;

type MarkOptions = Omit<RecogniseOptions, "otherFiles"> & { readonly before?: string };

/** Calls the drivers of the kinds that a VM uses. `StorageDriver` documents each call. */
export class HostStorage {
  readonly #drivers: ReadonlyMap<string, StorageDriver>;
  /** By VM, the files that it has opened since its start, with their real paths as far as those are known. */
  readonly #opened = new Map<string, ReadonlyMap<string, string>>();

  constructor(drivers: ReadonlyMap<string, StorageDriver>) {
    this.#drivers = drivers;
  }

  /**
   * Replaces the definition's marks with what this host finds. A definition without any is returned byte for byte.
   * `mayMark` tells whether a definition may get its first marks of a kind that `needsAllHosts`, and `before` is the
   * definition that this one replaces. Throws QuorateError if an image would lose its mark.
   */
  async recognise(xml: string, mayMark: (kind: string) => boolean, options: MarkOptions = {}) {
    const domain = parseDomain(xml, "the definition");
    const { isChanged, warnings } = await this.mark(domain, mayMark, options);
    return { xml: isChanged ? domainText(domain) : xml, warnings };
  }

  /** Like `recognise`, in place. */
  async mark(
    domain: Element,
    mayMark: (kind: string) => boolean,
    { before = "", ...checks }: MarkOptions = {},
  ) {
    const earlier = mayHaveMarks(before) ? parseDomain(before, "the VM's definition") : null;
    const options = { otherFiles: otherWrittenFilesOf(domain), ...checks };
    const [images, warnings] = [hostImagesOf(domain), [] as string[]];
    let isChanged = false;
    for (const kind of STORAGE_KINDS) {
      const { name, needsAllHosts = false } = kind;
      const driver = images.length === 0 ? undefined : this.#drivers.get(name);
      const found = await driver?.recognise(images, numberOf(domain), options);
      const mayGetMarks = () =>
        !needsAllHosts || (earlier !== null && marksOf(earlier, name).length > 0) || mayMark(name);
      const isTooEarly = (found?.marks.length ?? 0) > 0 && !mayGetMarks();
      warnings.push(...(isTooEarly ? [tooEarly(name, images)] : (found?.warnings ?? [])));
      const marks = isTooEarly ? [] : (found?.marks ?? []);
      if (JSON.stringify(marks) === JSON.stringify(marksOf(domain, name))) continue;
      if (marks.length === 0 && kind.refuseUnmarked !== undefined)
        throw kind.refuseUnmarked(marksOf(domain, name));
      setMarks(domain, name, marks);
      isChanged = true;
    }
    if (earlier !== null) refuseLostMarks(earlier, domain, warnings);
    return { isChanged, warnings };
  }

  async join(
    users: readonly (DefinedVm & JoiningUse)[],
    order: Omit<JoinOrder, "users">,
  ): Promise<JoinResult> {
    const uses = users.flatMap((user) => this.#usedBy(user).map((use) => ({ ...use, user })));
    const results: JoinResult[] = [];
    for (const driver of this.#drivers.values()) {
      const own = uses.flatMap(({ user: { mayWrite, isUngated }, ...use }) =>
        use.driver === driver ? { vm: use.used, mayWrite, isUngated } : [],
      );
      if (driver.join !== undefined) results.push(await driver.join({ ...order, users: own }));
    }
    return mergeJoinResults(results);
  }

  async fence(vm: DefinedVm, order: StorageFence): Promise<void> {
    for (const { driver, used } of this.#usedBy(vm)) await driver.fence?.(used, order);
  }

  /** Throws QuorateError if no kind has such a test. */
  fenceTest(): FenceTest {
    const [found] = [...this.#drivers.values()].flatMap(({ fenceTest }) => fenceTest ?? []);
    if (found !== undefined) return found;
    throw new QuorateError(
      "USAGE",
      "This host has no storage that can be tested.",
      "See: quorate storage list",
    );
  }

  needsPreparing(vm: DefinedVm): boolean {
    return this.#usedBy(vm).length > 0;
  }

  /** `handover` is null for a start, and otherwise comes from the source of the live migration. */
  async prepare(vm: DefinedVm, handover: StorageHandover | null): Promise<void> {
    for (const { kind, driver, used } of this.#usedBy(vm))
      await driver.prepare(
        used,
        handover === null ? { by: "start" } : { by: "migration", handover: handover[kind] ?? null },
      );
  }

  /** Returns the definition of a prepared VM with its whole backing chains. */
  withBackingImages(vm: DefinedVm): string {
    const found = this.#usedBy(vm).flatMap(({ driver, used }) => [
      ...(driver.backingImages?.(used.number) ?? []),
    ]);
    return withBackingImages(vm.xml, new Map(found));
  }

  /**
   * Returns the XML of a running VM with the real paths of the images that it has opened since its start. A link may lead
   * away from the storage that its path seems to be on.
   */
  async withRealPaths(vm: DefinedVm, live: string): Promise<string> {
    for (const { driver, used } of this.#usedBy(vm)) {
      if (driver.realPaths === undefined) continue;
      const domain = parseDomain(live, "the running VM");
      // After an answer that came too late, the definition has the link's path, which must still be resolved.
      const before = this.#opened.get(vm.vm);
      const isAdded = (path: string) =>
        before?.has(path) === true || used.images.every((image) => image.path !== path);
      const added = [...disksOf(domain).values()]
        .flatMap(layersOf)
        .filter(({ type, source }) => type === "file" && isAdded(pathOf(source)));
      const paths = added.map(({ source }) => pathOf(source));
      const found = await driver.realPaths(used, paths);
      const real = new Map(paths.map((path) => [path, found.get(path) ?? before?.get(path) ?? path]));
      if (real.size === 0) this.#opened.delete(vm.vm);
      else this.#opened.set(vm.vm, real);
      if (paths.every((path) => real.get(path) === path)) continue;
      for (const { source } of added) source.setAttribute("file", real.get(pathOf(source)) ?? pathOf(source));
      return domainText(domain);
    }
    return live;
  }

  /** Whether the guest must start paused, and wait for `confine`. */
  needsConfining(vm: DefinedVm): boolean {
    return this.#usedBy(vm).some(({ driver }) => driver.confine !== undefined);
  }

  async confine(vm: DefinedVm): Promise<void> {
    for (const { driver, used } of this.#usedBy(vm)) await driver.confine?.(used);
  }

  async showReadOnly(vm: DefinedVm): Promise<void> {
    for (const { driver, used } of this.#usedBy(vm)) await driver.showReadOnly?.(used);
  }

  async reconnect(vm: DefinedVm): Promise<void> {
    for (const { driver, used } of this.#usedBy(vm)) await driver.reconnect?.(used);
  }

  async handBack(vm: DefinedVm): Promise<void> {
    for (const { driver, used } of this.#usedBy(vm)) await driver.handBack?.(used);
  }

  handover(number: number): StorageHandover {
    return Object.fromEntries(
      [...this.#drivers].flatMap(([kind, driver]) => {
        const value = driver.handover?.(number) ?? null;
        return value === null ? [] : [[kind, value]];
      }),
    );
  }

  /** This and `release` ask every driver, because the instance's definition may be lost or replaced. */
  async leave(number: number, { isExiting = false } = {}): Promise<void> {
    for (const driver of this.#drivers.values()) await driver.leave?.(number, isExiting);
  }

  async abort(number: number): Promise<void> {
    await Promise.all([...this.#drivers.values()].map(async (driver) => await driver.abort?.(number)));
  }

  async release(number: number): Promise<void> {
    for (const driver of this.#drivers.values()) await driver.release(number);
  }

  canProbe(name: string): boolean {
    return [...this.#drivers.values()].some((driver) => driver.canProbe(name));
  }

  async probe(name: string, timeoutMs: number): Promise<StorageReachability> {
    const driver = [...this.#drivers.values()].find((each) => each.canProbe(name));
    if (driver === undefined) throw new Error(`no driver probes ${name}`);
    return await driver.probe(name, timeoutMs);
  }

  async served(name: string): Promise<readonly number[]> {
    return (await [...this.#drivers.values()].find((each) => each.canProbe(name))?.served?.(name)) ?? [];
  }

  async isStalled(vm: DefinedVm): Promise<boolean> {
    for (const { driver, used } of this.#usedBy(vm)) if (await driver.isStalled?.(used)) return true;
    return false;
  }

  async review(): Promise<QuorateError[]> {
    const problems = [];
    for (const driver of this.#drivers.values()) problems.push(...((await driver.review?.()) ?? []));
    return problems;
  }

  async close(): Promise<void> {
    await Promise.allSettled([...this.#drivers.values()].map((driver) => driver.close()));
  }

  #usedBy({ vm, xml }: DefinedVm): { kind: string; driver: StorageDriver; used: StorageVm }[] {
    if (!mayHaveMarks(xml)) return [];
    const domain = parseDomain(xml, vm);
    const [number, images] = [numberOf(domain), hostImagesOf(domain)];
    return [...this.#drivers].flatMap(([kind, driver]) => {
      const marks = marksOf(domain, kind);
      return marks.length === 0 ? [] : [{ kind, driver, used: { vm, number, images, marks } }];
    });
  }
}

function numberOf(domain: Element): number {
  return vmNumber(readUuid(domain, "the VM", "the definition"));
}

function tooEarly(kind: string, images: readonly HostImage[]): string {
  const hasDevices = images.some(({ type }) => type === "block");
  const volumes = hasDevices
    ? " Nor are its logical volumes activated, so it starts only where they are active."
    : "";
  return `its ${kind} storage is not fenced, because a host has not reported version 1.1.0 or later yet.${volumes} Define the VM again once every host is up and has it`;
}

import { setTimeout as delay } from "node:timers/promises";
import {
  type DiscoveredDomain,
  keptNetworksOf,
  printable,
  QuorateError,
  quotedForShell,
} from "@quorate/contracts";
import {
  matchDomains,
  type Inventory,
  runsHandedBack,
  type StoredRecord,
  type VmsLoop,
  releasedError,
} from "@quorate/core-vm";
import {
  completeDefinition,
  hostProcessor,
  type Hypervisor,
  liveObstacles,
  needsSameProcessor,
  snapshotObstacle,
} from "@quorate/host";
import { resolveDefinition } from "@quorate/host/resources";
import { type Definitions, relocatabilityOf, storagesOf } from "../inventory/definitions.ts";
import type { Replicas } from "../inventory/replicas.ts";
import type { GuardWatch } from "../outside/guard-watch.ts";
import type { VmStorage } from "../storage/vm-storage.ts";

/** How long the next domain waits for one whose storage is slow to examine. */
const STAGGER_MS = 50;

export interface DiscoverDeps {
  readonly vmLoop: {
    readonly host: { readonly config: Pick<VmsLoop["host"]["config"], "followsTools" | "rules"> };
  };
  readonly hypervisor: Pick<Hypervisor, "definitions" | "inspect" | "live" | "snapshots" | "resources">;
  readonly replicas: Pick<Replicas, "records">;
  readonly inventory: Pick<Inventory, "find">;
  readonly definitions: Pick<Definitions, "read" | "withConfig">;
  readonly storage: Pick<VmStorage, "recognise">;
  readonly guard: Pick<GuardWatch, "vms">;
}

/** A domain's XML as `vm define` would store it, or as it is if its storage could not be examined. */
interface Resolved {
  readonly xml: string;
  readonly error?: QuorateError;
}

/** Lists the unmanaged domains of this host's libvirt, sorted by name. Throws QuorateError HYPERVISOR_DOWN. */
export async function discover(deps: DiscoverDeps) {
  const [known, seen, replica] = await Promise.all([
    deps.hypervisor.definitions(),
    deps.hypervisor.inspect(),
    deps.replicas.records(),
  ]);
  const outside = known.filter(
    ({ name }) =>
      (deps.inventory.find(name, replica ?? undefined)?.record.wanted ?? "undefined") === "undefined",
  );
  const states = new Map(seen.map(({ name, state }) => [name, state]));
  const running = outside.flatMap(({ name }) => (states.get(name) === "running" ? name : []));
  const resolve = resolver(deps);
  const [resolved, live] = await Promise.all([
    resolveAll(outside, resolve),
    deps.hypervisor.live(running).then((found) => resolveAll(found, resolve)),
  ]);
  const leaving = new Map<string, Awaited<ReturnType<typeof migrationNeedsOf>>>();
  for (const [name, each] of live) leaving.set(name, await migrationNeedsOf(deps, name, each));
  const domains = outside
    .toSorted((left, right) => (left.name < right.name ? -1 : 1))
    .map((domain) => ({
      ...domain,
      state: states.get(domain.name) ?? "off",
      ...summaryOf(deps, domain.name, resolved.get(domain.name) ?? domain),
      ...(domain.hasSavedState ? { problem: savedStateProblem(domain.name) } : {}),
      ...releasedProblem(deps.inventory.find(domain.name)),
      ...(leaving.has(domain.name) ? { leaving: leaving.get(domain.name) } : {}),
    }));
  const { refusals } = matchDomains(known, deps.guard.vms.values());
  return {
    domains,
    processor: (await hostProcessor()).name,
    ...(refusals.length === 0 ? {} : { clashes: refusals.map(({ what, remedy }) => ({ what, remedy })) }),
  };
}

function releasedProblem(stored: StoredRecord | undefined): { problem?: string } {
  if (stored === undefined || !runsHandedBack(stored.record)) return {};
  const { message, hint } = releasedError(stored);
  return { problem: `${message} ${hint}` };
}

function savedStateProblem(name: string): string {
  const domain = quotedForShell(name);
  return `libvirt has saved its memory, which Quorate would not restore. Resume it first (virsh start ${domain}), or discard that state: virsh managedsave-remove ${domain}`;
}

/** The waits for a hung file server overlap, so that its domains cost one timeout together. */
async function resolveAll(
  domains: readonly { name: string; xml: string }[],
  resolve: ReturnType<typeof resolver>,
): Promise<Map<string, Resolved>> {
  const all = [];
  for (const { name, xml } of domains) {
    const next = resolve(xml, name).then((resolved) => [name, resolved] as const);
    all.push(next);
    await Promise.race([next.catch(() => undefined), delay(STAGGER_MS)]);
  }
  return new Map(await Promise.all(all));
}

/** Resolves a domain's XML as `vm define` would, and queries libvirt only once for each network and pool. */
export function resolver({
  hypervisor: { resources },
  storage,
  definitions,
}: DiscoverDeps): (xml: string, name: string) => Promise<Resolved> {
  const once = (ask: (name: string) => Promise<string | null>) => {
    const answers = new Map<string, Promise<string | null>>();
    return (name: string) => answers.getOrInsertComputed(name, () => ask(name));
  };
  const objects = {
    network: once((name) => resources.network(name)),
    pool: once((name) => resources.pool(name)),
    volumePath: (pool: string, volume: string) => resources.volumePath(pool, volume),
  };
  return async (xml, name) => {
    try {
      const resolved = await resolveDefinition(xml, name, objects);
      const complete = await completeDefinition(resolved, name, () => Promise.resolve(""));
      return { xml: definitions.withConfig((await storage.recognise(complete, { marksOnly: true })).xml) };
    } catch (error) {
      // An error in one domain's XML or storage is reported for that domain alone.
      if (!(error instanceof QuorateError) || error.code === "HYPERVISOR_DOWN") throw error;
      return error.code === "DEFINITION_BROKEN" ? { xml } : { xml, error };
    }
  };
}

/** Derives from a domain's live XML what a live migration away from this host requires, and what prevents it. */
async function migrationNeedsOf(
  deps: DiscoverDeps,
  name: string,
  { xml: live, error: failure }: Resolved,
): Promise<NonNullable<DiscoveredDomain["leaving"]>> {
  try {
    if (failure !== undefined) throw failure;
    const parsed = deps.definitions.read(live, name);
    const snapshots =
      deps.vmLoop.host.config.followsTools === true ? [] : await deps.hypervisor.snapshots(name);
    const adopt = `On its host: quorate vm adopt ${quotedForShell(name)}`;
    const obstacles: { why: string; hint: string }[] = liveObstacles(live, parsed).map((why) => ({
      why,
      hint: adopt,
      isInPlace: true,
    }));
    if (snapshots.length > 0) {
      const { why, hint } = snapshotObstacle(name, snapshots);
      const keep =
        "To keep its snapshots, let Quorate follow libvirt's tools (quorate config set libvirt_tools=follow)";
      obstacles.push({ why, hint: `${keep}. Otherwise: ${hint}` });
    }
    return { obstacles, sameProcessor: needsSameProcessor(live), storages: storagesOf(parsed) };
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    const { message: why, hint } = error;
    return { obstacles: [{ why, hint }], sameProcessor: false, storages: [] };
  }
}

function summaryOf(deps: DiscoverDeps, name: string, { xml, error: failure }: Resolved) {
  try {
    if (failure !== undefined) throw failure;
    const parsed = deps.definitions.read(xml, name);
    const { memoryMib, vcpus, disks, obstacles } = parsed;
    const { hostNetworks } = relocatabilityOf(parsed);
    const kept = keptNetworksOf(
      { vm: name, hostNetworks, keepsNetworks: true },
      deps.vmLoop.host.config.rules,
    );
    const networks = kept.length > 0 && { hostNetworks: kept.map(printable) };
    const shown = disks.map(({ target, kind, source }) => ({ target, kind, source }));
    return {
      meaning: { memoryMib, vcpus, disks: shown, obstacles: [...obstacles], ...networks },
      problem: null,
    };
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    return { meaning: null, problem: `${error.message} ${error.hint}` };
  }
}

import { QuorateError } from "@quorate/contracts";
import {
  completeDefinition,
  hostProcessor,
  type KnownDomain,
  liveObstacles,
  needsSameProcessor,
  snapshotObstacle,
} from "@quorate/host";
import { resolveDefinition } from "@quorate/host/resources";
import { storagesOf } from "../inventory/definitions.ts";
import type { VmComponents } from "../components.ts";

/** Lists the unmanaged domains of this host's libvirt, sorted by name. Throws QuorateError HYPERVISOR_DOWN. */
export async function discover(components: VmComponents) {
  const [known, seen, replica] = await Promise.all([
    components.hypervisor.definitions(),
    components.hypervisor.inspect(),
    components.replicas.records(),
  ]);
  const stored = components.inventory.all(replica ?? []);
  const managed = new Set(stored.flatMap(({ record }) => (record.wanted === "undefined" ? [] : record.vm)));
  const outside = known.filter(({ name }) => !managed.has(name)).map(({ name }) => name);
  const running = seen.flatMap(({ name, state }) =>
    state === "running" && outside.includes(name) ? name : [],
  );
  const resolve = resolver(components);
  const resolved = new Map<string, string>();
  for (const { name, xml } of known) if (!managed.has(name)) resolved.set(name, await resolve(xml, name));
  const leaving = new Map<string, Awaited<ReturnType<typeof migrationNeedsOf>>>();
  for (const { name, xml } of await components.hypervisor.live(running)) {
    const found = await migrationNeedsOf(components, name, await resolve(xml, name));
    leaving.set(name, found);
  }
  const domains = known
    .filter(({ name }) => !managed.has(name))
    .sort((left, right) => (left.name < right.name ? -1 : 1))
    .map((domain) => ({
      ...domain,
      state: seen.find(({ name }) => name === domain.name)?.state ?? "off",
      ...summaryOf(components, { ...domain, xml: resolved.get(domain.name) ?? domain.xml }),
      ...(leaving.has(domain.name) ? { leaving: leaving.get(domain.name) } : {}),
    }));
  return { domains, processor: (await hostProcessor()).name };
}

/** Resolves a domain's XML as `vm define` would, and queries libvirt only once for each network and pool. */
function resolver({
  hypervisor: { resources },
  storage,
}: VmComponents): (xml: string, name: string) => Promise<string> {
  const once = (ask: (name: string) => Promise<string | null>) => {
    const answers = new Map<string, Promise<string | null>>();
    return (name: string) => {
      const answer = answers.get(name) ?? ask(name);
      answers.set(name, answer);
      return answer;
    };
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
      return (await storage.recognise(complete)).xml;
    } catch (error) {
      // An error in one domain's XML is reported for that domain alone, when it is parsed.
      if (error instanceof QuorateError && error.code === "DEFINITION_BROKEN") return xml;
      throw error;
    }
  };
}

/** Derives from a domain's live XML what a live migration away from this host requires, and what prevents it. */
async function migrationNeedsOf(components: VmComponents, name: string, live: string) {
  try {
    const parsed = components.definitions.read(live, name);
    const snapshots = await components.hypervisor.snapshots(name);
    const obstacles = liveObstacles(live, parsed);
    if (snapshots.length > 0) obstacles.push(snapshotObstacle(name, snapshots));
    return { obstacles, sameProcessor: needsSameProcessor(live), storages: storagesOf(parsed) };
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    const { message: why, hint } = error;
    return { obstacles: [{ why, hint }], sameProcessor: false, storages: [] };
  }
}

function summaryOf(components: VmComponents, { name, xml }: KnownDomain) {
  try {
    const { memoryMib, vcpus, disks, obstacles } = components.definitions.read(xml, name);
    const shown = disks.map(({ target, kind, source }) => ({ target, kind, source }));
    return { meaning: { memoryMib, vcpus, disks: shown, obstacles: [...obstacles] }, problem: null };
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    return { meaning: null, problem: `${error.message} ${error.hint}` };
  }
}

import { stat } from "node:fs/promises";
import { QuorateError } from "@quorate/contracts";
import { coalesced } from "@quorate/contracts/jobs";
import { localDirectoryOf } from "../definition/libvirt-volumes.ts";
import { pacemakerVms } from "../offers/pacemaker.ts";
import { definitionChecker } from "../offers/definition-check.ts";
import { readBlockDrivers } from "../offers/block-drivers.ts";
import { findFullDirectory, testStart } from "../offers/start-checks.ts";
import { readEmulatorFacts, readLibvirtFacts } from "../offers/libvirt-facts.ts";
import type { Requirement } from "../offers/types.ts";
import { FileProbe, readKernelFacts, readLinkFacts } from "../offers/system-facts.ts";
import { type HostFacts, verdictOn } from "../offers/verdicts.ts";
import { SpaceProbe } from "../storage/space-probe.ts";
import type { HostContext } from "../tools/host-context.ts";
import { readGuestFlags } from "./guest-flags.ts";
import { readMemoryUse } from "./host-memory.ts";
import type { HostResources } from "./host-resources.ts";
import { virsh, type VirshOptions } from "./virsh.ts";
import { isInContainer } from "../tools/host-mounts.ts";

/** libvirt rewrites a file in these whenever such an object changes. Its events would cost a resident virsh for each kind. */
const OBJECT_DIRECTORIES = [
  "/run/libvirt/network",
  "/run/libvirt/storage",
  "/etc/libvirt/secrets",
  "/etc/libvirt/nwfilter",
];
/** libvirt's first probe of a QEMU binary takes up to 40 s on a busy host. */
const CHECK_TIMEOUT_MS = 60_000;
const CHECK_LIMIT_BYTES = 8_388_608;

export function createRealResources(context: HostContext, options: VirshOptions): HostResources {
  /** Returns null if libvirt answers that it has no such object, or no driver for that kind. */
  const ask = (...command: string[]) =>
    virsh(context, options, command).catch((error: unknown) => {
      const isAnswer =
        error instanceof QuorateError && !["HYPERVISOR_DOWN", "TOOL_MISSING"].includes(error.code);
      if (!isAnswer) throw error;
      return null;
    });
  /**
   * virsh also prints "failed to get network" when libvirtd has just died, so a second query must confirm the absence.
   */
  const find = async (...command: string[]) => (await ask(...command)) ?? (await ask(...command));
  const files = new FileProbe(context);
  const space = new SpaceProbe(context);
  const resources: HostResources = {
    async check(requirements) {
      const facts = await readFacts(context, options, files, [...requirements.values()]);
      return new Map(
        [...requirements].flatMap(([key, requirement]) => {
          const verdict = verdictOn(requirement, facts);
          return verdict === null ? [] : [[key, verdict]];
        }),
      );
    },
    async changeStamp() {
      const changed = (path: string) =>
        stat(path).then(
          ({ mtimeMs }) => mtimeMs,
          () => 0,
        );
      return (await Promise.all(OBJECT_DIRECTORIES.map(changed))).join();
    },
    rejection: definitionChecker(context, options.uri, (requirements) => resources.check(requirements)),
    guestFlags: (cpu) => readGuestFlags(context, { ...options, timeoutMs: CHECK_TIMEOUT_MS }, cpu),
    pacemakerVms: coalesced(() => pacemakerVms(context)),
    fullDirectory: () => findFullDirectory(context),
    // A container does not see the files of its host.
    spaceOf: (paths) => space.measure(isInContainer() ? [] : paths),
    memoryUse: () => readMemoryUse(context),
    testStart: () => testStart(context, options),
    network: (name) => find("net-dumpxml", "--network", name),
    pool: (name) => find("pool-dumpxml", "--pool", name),
    async poolDirectories() {
      const uuids = (await find("pool-list", "--all", "--uuid"))?.match(/\S+/g) ?? [];
      const pools = await Array.fromAsync(uuids, (uuid) => resources.pool(uuid));
      return pools.flatMap((xml) => (xml === null ? [] : (localDirectoryOf(xml) ?? [])));
    },
    volumePath: async (pool, volume) =>
      (await find("vol-path", "--pool", pool, "--vol", volume))?.trim() ?? null,
  };
  return resources;
}

/** Reads only the facts that are needed, one process at a time. */
async function readFacts(
  context: HostContext,
  { uri }: VirshOptions,
  files: FileProbe,
  requirements: readonly Requirement[],
): Promise<HostFacts> {
  const run = (line: string) =>
    virsh(context, { uri, timeoutMs: CHECK_TIMEOUT_MS }, [line], CHECK_LIMIT_BYTES);
  const readIf = async <Facts>(kinds: readonly Requirement["kind"][], read: () => Promise<Facts>) =>
    requirements.some(({ kind }) => kinds.includes(kind)) ? await read().catch(() => null) : null;
  // A container does not see the files of its host.
  const isContainer = isInContainer();
  const paths = requirements.flatMap(({ kind, name }) => (kind === "file" && !isContainer ? name : []));
  const facts = {
    links: await readIf(["bridge", "interface", "address", "network"], () => readLinkFacts(context)),
    kernel: await readIf(["address", "secret", "hugepages", "NUMA node", "pinned CPU", "TPM"], () =>
      readKernelFacts(context),
    ),
    libvirt: await readLibvirtFacts(run, requirements).catch(() => null),
    emulators: await readEmulatorFacts(run, requirements).catch(() => null),
    files: await files.check(paths),
  };
  return { ...facts, blockDrivers: await readBlockDrivers(context, requirements, facts.emulators) };
}

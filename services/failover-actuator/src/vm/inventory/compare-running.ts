import {
  isSameJson,
  type NodeId,
  type QuorateError,
  runningDefinition,
  UNGATED_PROCESS_NOTE,
  type VmRecord,
} from "@quorate/contracts";
import type { RunningVm } from "@quorate/core-vm";
import { isHostLocalDisk, runningChanges } from "@quorate/host";
import { withOverlayDirectories } from "@quorate/host/resources";
import { hasGatedPorts } from "../gates/open-vswitch.ts";
import { gateNics, type NicDeps } from "../gates/added-nics.ts";
import type { VmStorage } from "../storage/vm-storage.ts";
import { type Definitions, relocatabilityOf, storagesOf } from "./definitions.ts";
import { withFormerImages } from "./former-images.ts";

export interface CompareOptions extends NicDeps {
  readonly definitions: Definitions;
  readonly storage: Pick<VmStorage, "host" | "confinements">;
  likelyHolders(): readonly NodeId[];
  found(running: RunningVm): void;
}

/**
 * Compares a running managed VM with its record, and reports a difference through `found`. Returns the reason why the
 * VM could not be restarted from its current state, or null if it could.
 */
export async function compareRunning(
  options: CompareOptions,
  record: VmRecord,
  live: string,
  hasUnhookedPort: boolean,
): Promise<QuorateError | null> {
  const gating = gateNics(options, record, live);
  // A NIC that could not be gated is recorded as such first. The failure then has the comparison repeated.
  const problem = await compare(options, record, live, {
    hasUnhookedPort,
    gatedTaps: await gating.catch(() => []),
  });
  await gating;
  return problem;
}

async function compare(
  options: CompareOptions,
  record: VmRecord,
  live: string,
  { hasUnhookedPort, gatedTaps }: { hasUnhookedPort: boolean; gatedTaps: readonly string[] },
): Promise<QuorateError | null> {
  const { definitions, ruleset, storage, likelyHolders, found } = options;
  const ran = await definitions.find(runningDefinition(record), likelyHolders());
  const next = await definitions.find(record.definition, likelyHolders());
  const { arrivedWith } = record.started ?? {};
  const arrived = arrivedWith === undefined ? null : await definitions.text(arrivedWith, likelyHolders());
  const { runs, starts, removed, given, unprepared, addedNics, doubts } = runningChanges(
    await storage.host.withRealPaths({ vm: record.vm, xml: ran.xml }, live),
    {
      ran: ran.xml,
      next: next.xml,
      isNextReadable: next.parsed !== null,
      arrived,
      removed: record.started?.removed ?? [],
    },
    gatedTaps,
  );
  const bypassesGates = given.ungated.length > 0;
  const doubtsFor = (definition: string) => (doubts.length === 0 ? null : { definition, disks: doubts });
  const isGiven =
    arrivedWith === undefined &&
    isSameJson(doubtsFor(record.definition), record.diskDoubts ?? null) &&
    unprepared.join() === (record.started?.unprepared ?? []).join() &&
    JSON.stringify(addedNics) === JSON.stringify(record.started?.addedNics ?? []) &&
    record.onlyByTool !== true &&
    removed.join() === (record.started?.removed ?? []).join() &&
    given.names.join() === (record.started?.given ?? []).join() &&
    JSON.stringify(given.size) === JSON.stringify(record.started?.size);
  const isBound = record.started?.gated === false;
  const needsConfining = ran.parsed !== null && storage.host.needsConfining({ vm: record.vm, xml: ran.xml });
  // An adopted instance has no client to be confined to, and is known to bypass the gates.
  const isUnconfined = needsConfining && !bypassesGates && storage.confinements.mayBypass(record);
  const noted = record.started?.ungated;
  const mayLoseGate =
    needsConfining ||
    bypassesGates ||
    gatedTaps.length > 0 ||
    noted !== undefined ||
    (ran.parsed !== null && hasGatedPorts(ran.parsed));
  if (runs === null && starts === null && isGiven && !mayLoseGate)
    return next.parsed === null ? next.problem : null;
  const [running, following] = [
    runs === null ? ran : await definitions.addLive(runs),
    starts === null ? next : await definitions.addLive(starts),
  ];
  // The gates use the last readable definition.
  const held = running.parsed === null ? ran : running;
  const problem = following.parsed === null ? following.problem : null;
  // XML that differs only in spelling, such as a storage given by name, completes to the same digest.
  const isSame = held.digest === ran.digest && following.digest === next.digest;
  const isBypassed = bypassesGates || hasUnhookedPort || isUnconfined;
  const gated = running.parsed !== null && relocatabilityOf(running.parsed).gated && !isBypassed;
  const devices = given.ungated.filter((device) => device !== UNGATED_PROCESS_NOTE);
  const ungated = [
    ...(running.parsed?.obstacles ?? []),
    ...devices.map((device) => `Quorate cannot cut off ${device}`),
  ];
  const isGatedAsBefore =
    !mayLoseGate ||
    (gated === (record.started?.gated ?? record.gated) && ungated.join() === (noted ?? ungated).join());
  if (isGiven && isSame && isGatedAsBefore && (running.parsed !== null || isBound)) return problem;
  // The next lease renewal loads these storages into the kernel.
  for (const { parsed } of [running, following]) if (parsed !== null) ruleset.addStorage(parsed);
  const { parsed } = following;
  const relocatability =
    parsed === null
      ? { storage: "local" as const, gated: false, snapshot: null, storages: record.storages }
      : { ...relocatabilityOf(parsed), storages: storagesOf(parsed) };
  const hasLocalDisk = running.parsed?.disks.some(
    (disk) => isHostLocalDisk(disk) && parsed?.disks.every(({ target }) => target !== disk.target),
  );
  const overlayDirectories = withOverlayDirectories(record.overlayDirectories ?? [], parsed?.disks ?? []);
  const formerImages =
    parsed && withFormerImages(record.formerImages, next.parsed?.disks ?? [], parsed.disks);
  found({
    vm: record.vm,
    seen: { definition: record.definition, started: record.started?.definition ?? null },
    ...(record.onlyByTool === true && { toolStart: record.placement }),
    next: {
      definition: following.digest,
      ...relocatability,
      diskDoubts: doubtsFor(following.digest) ?? undefined,
      ...(overlayDirectories.length > 0 && { overlayDirectories }),
      ...(formerImages && { formerImages }),
    },
    started: {
      definition: held.digest,
      gated,
      ...(held.parsed !== null && relocatabilityOf(held.parsed).fencedByStorage
        ? { fencedByStorage: true }
        : {}),
      ...(given.names.length === 0 ? {} : { given: [...given.names] }),
      ...(hasLocalDisk === true && { hasLocalDisk }),
      ...(ungated.length === 0 ? {} : { ungated }),
      ...(unprepared.length === 0 ? {} : { unprepared }),
      ...(addedNics.length === 0 ? {} : { addedNics }),
      ...(removed.length === 0 ? {} : { removed }),
      ...(given.size === undefined ? {} : { size: given.size }),
    },
  });
  return problem;
}

import type { DiskDoubt, NicLink } from "@quorate/contracts";
import { isBeingSwitched, withSwitchedDisks } from "../storage/replicated/definitions.ts";
import { doubtsAbout, mirroredDisks } from "./disk-doubts.ts";
import { type HotpluggedDevices, hotpluggedDevices } from "./hotplugged-devices.ts";
import { unpreparedDisks } from "./hotplugged-disks.ts";
import { removedDevices } from "./removed-devices.ts";
import { followDisks, runningDisks } from "./running-disks.ts";
import { addedNics } from "./running-nics.ts";

interface KnownDefinitions {
  /** The definition with which the VM was last known to run. */
  readonly ran: string;
  /** The definition of its next start. */
  readonly next: string;
  readonly isNextReadable: boolean;
  /** What a live migration has brought. Its target claims the VM with the next definition, which may differ. */
  readonly arrived: string | null;
  /** The notes about removed devices from the previous comparison. */
  readonly removed: readonly string[];
}

interface RunningChanges {
  /** What replaces `ran`, or null if that still describes the VM. */
  readonly runs: string | null;
  /** What replaces `next`, or null if that still starts the VM from its current disks. */
  readonly starts: string | null;
  readonly removed: string[];
  readonly given: HotpluggedDevices;
  readonly addedNics: NicLink[];
  readonly unprepared: string[];
  /** The disks of the next start that a job may switch to another image at any moment. */
  readonly doubts: DiskDoubt[];
}

/** Compares the XML of a running VM with its stored definitions. */
export function runningChanges(
  live: string,
  definitions: KnownDefinitions,
  gatedTaps: readonly string[],
): RunningChanges {
  const { ran, next } = definitions;
  const known = definitions.arrived ?? ran;
  const switched = withSwitchedDisks(ran, live);
  const runs = runningDisks(switched ?? ran, live) ?? switched;
  // An unreadable next definition came from the running VM, not from an operator, so it keeps following the VM.
  const starts = followDisks(next, live, definitions.isNextReadable ? known : next);
  const { notes, vacated } = removedDevices({
    live,
    next: starts ?? next,
    ran: known,
    noted: definitions.removed,
  });
  return {
    runs,
    starts,
    removed: notes,
    given: hotpluggedDevices(live, next, ran, vacated, gatedTaps),
    addedNics: addedNics(live, ran),
    unprepared: unpreparedDisks(live, runs ?? ran),
    // A switch to replicated disks copies only an empty overlay.
    doubts: isBeingSwitched(live) ? [] : doubtsAbout(starts ?? next, mirroredDisks(live, runs ?? ran)),
  };
}

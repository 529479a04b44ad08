/** `quorate node prepare-removal`, which the package runs before it stops the node for good. */
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { QuorateError, someNames } from "@quorate/contracts";
import { linesOf, type NodeDirs, statusOf, takeSnapshot } from "@quorate/queries";
import type { CommandResult } from "../../output.ts";
import { dumpDefinition } from "../vm/dumpxml.ts";
import { asFailure } from "../vm/outcomes.ts";
import { drain } from "./drain.ts";
import { harmOf, mustLeave, type Removal } from "./removal-obstacles.ts";

const BACKUPS = "/var/backups/quorate";
const DRAIN_MS = 3_600_000;
const OVERRIDE = "To remove it all the same, stop it first: systemctl stop quorate";

/** Moves this host's VMs away. Throws QuorateError UNSAFE if the removal would harm a VM. */
export async function prepareRemoval(
  paths: NodeDirs,
  progress: (text: string) => void,
): Promise<CommandResult> {
  const { removal, lines } = await survey(paths);
  const harms = [...Map.groupBy(lines, (line) => harmOf(removal, line))].flatMap(([harm, vms]) =>
    harm === null ? [] : `  ${someNames(vms.map(({ vm }) => vm))} ${harm}.`,
  );
  if (harms.length > 0) {
    const hint = `Hand them back to libvirt with quorate vm release. ${OVERRIDE}`;
    throw new QuorateError("UNSAFE", ["Without Quorate on this host:", ...harms].join("\n"), hint);
  }
  const moved = lines.filter((line) => mustLeave(removal, line)).map(({ vm }) => vm);
  if (moved.length > 0) await moveAway(paths, removal, progress);
  const saved = lines.flatMap(({ vm, keeper }) => (keeper === removal.node && !moved.includes(vm) ? vm : []));
  if (saved.length > 0) await saveDefinitions(paths, saved);
  const note = saved.length === 0 ? "" : `The XML of ${someNames(saved)} is kept in ${BACKUPS}.\n`;
  return { json: { moved, saved }, text: `No running VM needs Quorate on this host.\n${note}` };
}

/** A purge may delete their only copy. */
async function saveDefinitions(paths: NodeDirs, vms: readonly string[]): Promise<void> {
  await mkdir(BACKUPS, { recursive: true, mode: 0o700 });
  for (const vm of vms) await writeFile(join(BACKUPS, `${vm}.xml`), (await dumpDefinition(paths, vm)).text);
}

/** Stopping the node would move them too, but shuts down a VM whose migration fails. */
async function moveAway(paths: NodeDirs, removal: Removal, progress: (text: string) => void): Promise<void> {
  const drained = await drain(paths, String(removal.node), DRAIN_MS, {
    wait: true,
    leaveLocal: true,
    progress,
  }).catch(asFailure);
  const left = (await survey(paths)).lines.filter((line) => mustLeave(removal, line));
  if (left.length === 0) return;
  const why = drained instanceof QuorateError ? ` ${drained.message}` : "";
  const message = `${someNames(left.map(({ vm }) => vm))} could not leave this host.${why}`;
  throw new QuorateError(
    "UNSAFE",
    message,
    `To keep Quorate: quorate node undrain ${removal.node}. ${OVERRIDE}`,
  );
}

async function survey(paths: NodeDirs) {
  const snapshot = await takeSnapshot(paths);
  const { nodeId: node, machines } = snapshot;
  if (machines?.value === null)
    throw new QuorateError(
      "UNSAFE",
      "The node does not tell which VMs need it.",
      `Try again, or see quorate status. ${OVERRIDE}`,
    );
  const { quorate, losses } = statusOf(snapshot);
  const isKept = losses.find((each) => each.node === node)?.quorate === true;
  const quorum = isKept ? "kept" : "ends";
  const removal: Removal = { node, quorum: quorate === "yes" ? quorum : "none" };
  return { removal, lines: machines === null ? [] : linesOf(machines.value) };
}

/** Finds the disks that `vm replicate` concerns, and asks the VM's host about them. Calls throw QuorateError. */
import { QuorateError, type Replication } from "@quorate/contracts";
import { DISKS_MAXIMUM, type LocalDisk, localDisksOf } from "@quorate/host";
import type { Bus } from "@quorate/runtime";
import { survey, SURVEY_TIMEOUT_MS } from "./new-copy.ts";
import type { Subject } from "./subject.ts";

export function replicableDisks(
  { vm, known }: { vm: string; known: { xml: string } },
  { isFlattened = false } = {},
): LocalDisk[] {
  const local = localDisksOf(known.xml, vm, { isFlattened });
  if (local.length > 0 && local.length <= DISKS_MAXIMUM) return local;
  throw new QuorateError(
    "USAGE",
    local.length === 0
      ? `${vm} has no local disk, so there is nothing to replicate.`
      : `${vm} has ${local.length} local disks, and at most ${DISKS_MAXIMUM} can be replicated.`,
    "See where its disks are: quorate storage list",
  );
}

export async function measureDisks(
  bus: Bus,
  { vm, node }: Pick<Subject, "vm" | "node">,
  local: readonly LocalDisk[],
  { areMoved = false } = {},
): Promise<Replication["disks"]> {
  const { lacks, sizes } = await survey(bus, node, "/", local, areMoved);
  if (lacks.length > 0)
    throw new QuorateError(
      "TOOL_MISSING",
      `Node ${node} cannot replicate ${vm}. Nothing was changed.`,
      lacks.join(" "),
    );
  return local.map(({ target, path }, index) => ({ target, path, sizeBytes: sizes[index] ?? 0 }));
}

export function askAboutSwitch(
  bus: Bus,
  { vm, node, known }: Subject,
  disks: readonly { target: string; path: string }[],
) {
  const request = { vm, uuid: known.parsed.uuid, disks: [...disks] };
  return bus.request("failover-actuator", "replication-switch-obstacle", node, request, SURVEY_TIMEOUT_MS);
}

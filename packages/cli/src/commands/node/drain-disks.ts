/** The part of a drain that the command line carries out: it moves the VMs with local disks, one after the other. */
import { type NodeId, printable, QuorateError } from "@quorate/contracts";
import { diskMovesText, withDiskMoves } from "@quorate/maintenance";
import { ASK_LIMIT_MS, masterOf, type NodeDirs } from "@quorate/queries";
import type { Bus } from "@quorate/runtime";
import { moveVm } from "../vm/move.ts";

interface DiskDrain {
  readonly node: NodeId;
  readonly untilMs: number;
  readonly bandwidthMibPerS: number | undefined;
  readonly progress: (text: string) => void;
}

/** A VM whose move is refused or fails stays, and the reason is printed. */
export async function drainDisks(
  paths: NodeDirs,
  bus: Bus,
  { node, untilMs, bandwidthMibPerS, progress }: DiskDrain,
): Promise<void> {
  const forecast = async () => {
    const master = (await masterOf(bus)).node;
    const { leaving } = await bus.request(
      "failover-actuator",
      "machine-plan-drain",
      master,
      { node },
      ASK_LIMIT_MS,
    );
    return leaving.filter(({ disksTo }) => disksTo !== undefined);
  };
  const local = await forecast();
  const text = diskMovesText(await withDiskMoves(bus, local), bandwidthMibPerS);
  if (text !== null) progress(printable(`${text} After Ctrl-C, no further VM is moved with its disks.\n`));
  for (const { vm } of local) {
    if (Date.now() >= untilMs) return;
    // The moves before this one have taken memory and space.
    const [planned] = await withDiskMoves(
      bus,
      (await forecast()).filter((each) => each.vm === vm),
    );
    if (planned === undefined) continue;
    if (planned.dataMib === undefined) {
      progress(printable(`${planned.why}\n`));
      continue;
    }
    try {
      progress((await moveVm(paths, vm, String(planned.disksTo?.[0]), progress, { withDisks: true })).text);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      progress(printable(`${error.message}\n  what to do: ${error.hint}\n`));
    }
  }
}

import { fetchNamedVms, vmLines, type NodeDirs } from "@quorate/queries";
import type { CommandResult } from "../../output.ts";
import { DEFINE_LIMIT_MS } from "./define.ts";
import { withStamp } from "./definition-stamp.ts";
import { lineOf, withVms } from "./vms.ts";

/** Prints the definition from which the VM starts next, in a form that `vm define` accepts again. */
export async function dumpDefinition(paths: NodeDirs, name: string): Promise<CommandResult> {
  return withVms(paths, async (bus, { nodeId }) => {
    const { own, master } = await fetchNamedVms(bus, nodeId, [name]);
    const { vm } = lineOf(vmLines(own, master), name);
    const {
      xml: stored,
      record,
      copyId,
    } = await bus.request("failover-actuator", "machine-export", nodeId, { vm }, DEFINE_LIMIT_MS);
    const xml = withStamp(stored, copyId ?? record.definition.slice(0, 16));
    return { json: { vm, xml }, text: xml };
  });
}

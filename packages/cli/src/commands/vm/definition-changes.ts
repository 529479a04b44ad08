/** What `vm define` has changed, or would change with `--dry-run`. */
import type { DefinitionChange, DefinitionCopy, NodeId } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import type { ShowProgress } from "../../progress-bar.ts";
import { withDefinitionSource } from "./definition-file.ts";
import { definitionNotes, notesText } from "./definition-notes.ts";
import { COMMAND_LIMIT_MS, nodeToAsk } from "./pending.ts";
import { unmetNeeds } from "./unmet-needs.ts";

const CHANGE_TEXTS: Record<DefinitionChange, string> = {
  new: "it becomes managed",
  definition: "its definition, from its next start on",
  prio: "its priority",
  wanted: "it is shut down and stays off",
  autostart: "libvirt's autostart is turned off",
};

export function changesText(changes: readonly DefinitionChange[]): string {
  return changes.map((change) => CHANGE_TEXTS[change]).join("; ");
}

/** Checks each definition against the cluster as it is, not against the others. Throws the first refusal. */
export async function checkDefinitions(
  bus: Bus,
  node: NodeId,
  sources: readonly { readonly name: string; readonly xml: string; readonly copy?: DefinitionCopy }[],
  options: {
    readonly prio?: number;
    readonly stopped?: boolean;
    readonly force?: boolean;
    readonly onName?: (vm: string) => void;
    readonly onProgress?: ShowProgress;
  },
): Promise<CommandResult> {
  const via = await nodeToAsk(bus, bus.nodeId, node);
  const settings = {
    prio: options.prio ?? null,
    wanted: options.stopped === true ? ("stopped" as const) : null,
    force: options.force,
    ...(via === node ? {} : { node }),
  };
  const machines = [];
  const lines = [];
  for (const { name, xml, copy } of sources) {
    if (sources.length > 1) options.onProgress?.(machines.length, sources.length);
    const asked = bus.request(
      "failover-actuator",
      "machine-define-check",
      via,
      { xml, copy, ...settings },
      COMMAND_LIMIT_MS,
    );
    const {
      vm,
      changes,
      obstacles,
      replicable,
      elsewhere,
      warnings = [],
      replaces,
      outdated,
    } = await withDefinitionSource(name, asked);
    options.onName?.(vm);
    const lacking = await unmetNeeds(bus, via, xml);
    const notes = { obstacles, replicable, elsewhere, warnings, replaces, outdated, lacking };
    const changed = changes.length > 0;
    const effect = `${vm} ${changed ? `would change: ${changesText(changes)}` : "would not change"}.`;
    const preview = { effects: [effect], obstacles: definitionNotes({ vm, ...notes }) };
    machines.push({ vm, changed, changes, ...notes, preview });
    lines.push(`${effect}\n${notesText({ vm, ...notes })}`);
  }
  return {
    json:
      machines.length === 1 ? machines[0] : { changed: machines.some(({ changed }) => changed), machines },
    text: `${lines.join("")}Nothing was done (--dry-run).\n`,
  };
}

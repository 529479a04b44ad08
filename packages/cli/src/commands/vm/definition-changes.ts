/** What `vm define` has changed, or would change with `--dry-run`. */
import { type DefinitionChange, type DefinitionCopy, type NodeId, QuorateError } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import type { ShowProgress } from "../../progress-bar.ts";
import { withDefinitionSource } from "./definition-file.ts";
import { notesText } from "./definition-notes.ts";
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
    } = await withDefinitionSource(name, asked).catch((error: unknown) => explainSilence(error, via));
    options.onName?.(vm);
    const lacking = await unmetNeeds(bus, via, xml);
    const notes = { obstacles, replicable, elsewhere, warnings, replaces, outdated, lacking };
    machines.push({ vm, changed: changes.length > 0, changes, ...notes });
  }
  const lines = machines.map((checked) => {
    const outcome = checked.changed ? `would change: ${changesText(checked.changes)}` : "would not change";
    return `${checked.vm} ${outcome}.\n${notesText(checked)}`;
  });
  return {
    json:
      machines.length === 1 ? machines[0] : { changed: machines.some(({ changed }) => changed), machines },
    text: `${lines.join("")}Nothing was done (--dry-run).\n`,
  };
}

/** The bus does not tell a process that is down from one that does not know the request. */
function explainSilence(error: unknown, node: NodeId): never {
  if (!(error instanceof QuorateError) || error.code !== "BUS_UNREACHABLE") throw error;
  const message = `Node ${node} does not answer, or its version of Quorate has no --dry-run. Nothing was changed.`;
  throw new QuorateError(error.code, message, "See: quorate status -v", { cause: error });
}

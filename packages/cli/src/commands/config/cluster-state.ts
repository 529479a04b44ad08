/** Carries over what the cluster itself stores in the configuration: drains, `disarm` and swapped priorities. */
import type { ClusterConfig } from "@quorate/contracts";
import { prioPath, setDisarmedUntil, setMaintenanceUntil, setNodePrio } from "@quorate/corosync-conf";
import { localTime } from "@quorate/queries";
import { isSwap, type Origin, type Step } from "./revision-steps.ts";
import type { Configuration, Replacement } from "./revocations.ts";

/** A file neither begins nor ends a drain or `disarm`. */
export function withDrainsAndDisarm(
  file: Configuration,
  running: ClusterConfig,
  wallMs: number,
): Replacement {
  let { document } = file;
  const warnings: string[] = [];
  const pending = (until?: string) =>
    until !== undefined && Date.parse(until) > wallMs ? until.replace(".000Z", "Z") : null;
  for (const { id, maintenanceUntil } of running.nodes) {
    const [written, until] = [file.config.nodes.find((node) => node.id === id), pending(maintenanceUntil)];
    if (written === undefined || pending(written.maintenanceUntil) === until) continue;
    document = setMaintenanceUntil(document, id, until);
    warnings.push(
      until === null
        ? `Node ${id} stays undrained. To drain it: quorate node drain ${id}`
        : `Node ${id} stays drained until ${localTime(until)}. To end that: quorate node undrain ${id}`,
    );
  }
  const until = pending(running.disarmedUntil);
  if (pending(file.config.disarmedUntil) === until) return { document, warnings };
  const warning =
    until === null
      ? "Automatic failover stays on. To switch it off: quorate disarm --for 30m"
      : `Automatic failover stays off until ${localTime(until)}. To end that: quorate arm`;
  return { document: setDisarmedUntil(document, until), warnings: [...warnings, warning] };
}

/** A file's priorities, as its version's reason records them. */
export function prioritiesText({ nodes }: ClusterConfig): string {
  return nodes.map(({ id, prio }) => `${id}:${prio}`).join(" ");
}

/**
 * Keeps the priorities that new masters have swapped, if the file has them as they were before some of those swaps.
 * Otherwise the administrator has edited them, and the file's hold.
 */
export function withSwappedPriorities(
  file: Configuration,
  running: ClusterConfig,
  steps: readonly Step[],
  lastApply: Origin | undefined,
): Replacement {
  const written = new Map(file.config.nodes.map(({ id, prio }) => [id, prio]));
  const nodes = running.nodes.filter(({ id }) => written.has(id));
  const prioBefore = ({ changes }: Step, id: number) =>
    changes?.find(({ path }) => path === prioPath(id))?.from;
  const assigns = (step: Step, id: number) => prioBefore(step, id) != null && !isSwap(step);
  const kept = new Set<number>();
  // The file's last apply may have kept swaps that are no longer in the history.
  if (lastApply?.reason?.facts?.["filePriorities"] === prioritiesText(file.config)) {
    const later = steps.filter(({ version }) => version > lastApply.version);
    for (const { id } of nodes) if (!later.some((step) => assigns(step, id))) kept.add(id);
  }
  // Takes back one swap after the other. Earlier ones do not count for a node whose priority was set since.
  const unswapped = new Map<number, number>();
  let open = nodes;
  for (const step of steps) {
    open = open.filter(({ id }) => !assigns(step, id));
    for (const { id } of open)
      if (prioBefore(step, id) != null) unswapped.set(id, Number(prioBefore(step, id)));
    if (unswapped.entries().every(([id, prio]) => written.get(id) === prio))
      for (const id of unswapped.keys()) kept.add(id);
  }
  const differing = nodes.filter(({ id, prio }) => kept.has(id) && written.get(id) !== prio);
  const list = differing.map(({ id, prio }) => `node ${id} has ${prio}`).join(", ");
  const warning = `The priorities stay as new masters have swapped them: ${list}. To choose the master: quorate master move NODE`;
  return {
    document: differing.reduce((each, { id, prio }) => setNodePrio(each, id, prio), file.document),
    warnings: differing.length === 0 ? [] : [warning],
  };
}

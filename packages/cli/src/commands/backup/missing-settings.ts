import type { ClusterConfig } from "@quorate/contracts";
import { type ConfDocument, withMissingSettings } from "@quorate/corosync-conf";
import { type NodeDirs, parseConfiguration, requireVmRules } from "@quorate/queries";
import type { Bus } from "@quorate/runtime";
import { propose } from "../config/change.ts";

interface Configuration {
  readonly config: ClusterConfig;
  readonly document: ConfDocument;
}

/** The settings that a backup has and the cluster lacks. */
export class MissingSettings {
  /** The paths that differ in the backup, and are left as they are. */
  readonly kept: readonly string[];
  readonly #saved: ConfDocument;
  readonly #isSameHosts: boolean;
  #running: ConfDocument;
  #added: readonly string[] = [];

  constructor(running: Configuration, saved: Configuration) {
    [this.#running, this.#saved] = [running.document, saved.document];
    this.#isSameHosts = hostsOf(running.config) === hostsOf(saved.config);
    this.kept = withMissingSettings(this.#running, this.#saved, this.#isSameHosts).kept;
  }

  /** The paths that have been committed so far. */
  get added(): readonly string[] {
    return this.#added;
  }

  /** Throws QuorateError UNSAFE if a host would not follow the backup's rules for VMs. */
  async requireRules(bus: Bus): Promise<void> {
    const { text } = withMissingSettings(this.#running, this.#saved, this.#isSameHosts).document;
    const configOf = (each: string) => parseConfiguration(each, "running.conf").config;
    await requireVmRules(bus, bus.nodeId, { before: configOf(this.#running.text), after: configOf(text) });
  }

  /** Commits all that are still missing, except the rules of `withoutVms`. Throws QuorateError. */
  async add(paths: NodeDirs, file: string, withoutVms: readonly string[]): Promise<void> {
    const restored = (to: ConfDocument) =>
      withMissingSettings(to, this.#saved, this.#isSameHosts, new Set(withoutVms));
    const { document, added } = restored(this.#running);
    if (added.length === 0) return;
    const message = `The operator restored settings from ${file}.`;
    await propose(
      paths,
      { code: "operator_restore_backup", message },
      (now) => restored(now.document).document,
    );
    [this.#running, this.#added] = [document, [...new Set([...this.#added, ...added])]];
  }
}

function hostsOf({ nodes }: ClusterConfig): string {
  return nodes.map(({ id, addresses }) => `${id} ${addresses[0]}`).join();
}

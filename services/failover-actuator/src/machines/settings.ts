import { type ClusterConfig, drainLeftMs, type NodeId } from "@quorate/contracts";
import type { VmsSettings } from "@quorate/core-failover";

/** A wall clock that is set anew is noticed within this time. */
const LOOK_AGAIN_MS = 60_000;

/** What the newest configuration says by now: a maintenance ends by itself, and no document comes then. */
export class SettingsInForce {
  readonly #node: NodeId;
  readonly #apply: (settings: VmsSettings) => void;
  #timer: NodeJS.Timeout | undefined;
  #closed = false;

  constructor(node: NodeId, apply: (settings: VmsSettings) => void) {
    this.#node = node;
    this.#apply = apply;
  }

  /** From now on; it has the section `machines`. */
  follow(config: ClusterConfig): void {
    clearTimeout(this.#timer);
    // One reading for both: a maintenance that ends between two would never end for the settings.
    const wallMs = Date.now();
    const settings = settingsOf(config, this.#node, wallMs);
    if (settings === null || this.#closed) return;
    this.#apply(settings);
    const delayMs = lookAgainMs(config, wallMs);
    if (delayMs !== null) this.#timer = setTimeout(() => this.follow(config), delayMs);
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#timer);
  }
}

/** What the cluster's configuration says at this moment; null without the section `machines`. */
export function settingsOf(config: ClusterConfig, node: NodeId, wallMs: number): VmsSettings | null {
  const { machines, nodes, tokenMs } = config;
  if (machines === undefined) return null;
  return {
    node,
    nodes: nodes.map(({ id }) => id),
    tokenUs: tokenMs * 1000,
    machines,
    devices: (config.powerDevices ?? []).map((device) => device.node),
    devicesKey: JSON.stringify(config.powerDevices ?? []),
    watchdog: config.watchdog ?? null,
    blocked: nodes.flatMap((each) => (drainLeftMs(each, wallMs) > 0 ? [each.id] : [])),
  };
}

/** In how long a maintenance may be over, or a watchdog's driver loaded; null when neither can be. */
function lookAgainMs({ nodes, watchdog }: ClusterConfig, wallMs: number): number | null {
  const left = nodes.map((node) => drainLeftMs(node, wallMs)).filter((endsMs) => endsMs > 0);
  return left.length === 0 && watchdog === undefined ? null : Math.min(LOOK_AGAIN_MS, ...left);
}

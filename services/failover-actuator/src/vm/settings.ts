import { type ClusterConfig, drainLeftMs, type NodeId } from "@quorate/contracts";
import type { VmsSettings } from "@quorate/core-vm";

/** A step of the wall clock is noticed within this time. */
const POLL_MS = 60_000;

/** Applies the VM settings, and recomputes them over time, because a drain expires without a new config revision. */
export class SettingsWatch {
  readonly #node: NodeId;
  readonly #apply: (settings: VmsSettings) => void;
  #timer: NodeJS.Timeout | undefined;
  #closed = false;

  constructor(node: NodeId, apply: (settings: VmsSettings) => void) {
    this.#node = node;
    this.#apply = apply;
  }

  /** Switches to this configuration, which must have the section `machines`. */
  follow(config: ClusterConfig): void {
    clearTimeout(this.#timer);
    // Settings and timer share one clock reading. A drain that expired between two readings would never end in the
    // settings.
    const wallMs = Date.now();
    const settings = settingsOf(config, this.#node, wallMs);
    if (settings === null || this.#closed) return;
    this.#apply(settings);
    const delayMs = nextPollMs(config, wallMs);
    if (delayMs !== null) this.#timer = setTimeout(() => this.follow(config), delayMs);
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#timer);
  }
}

/** Returns the VM settings at the time `wallMs`, or null without the section `machines`. */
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

/**
 * Returns the delay after which a drain may have expired or a watchdog's driver been loaded, or null if neither can
 * happen.
 */
function nextPollMs({ nodes, watchdog }: ClusterConfig, wallMs: number): number | null {
  const left = nodes.map((node) => drainLeftMs(node, wallMs)).filter((endsMs) => endsMs > 0);
  return left.length === 0 && watchdog === undefined ? null : Math.min(POLL_MS, ...left);
}

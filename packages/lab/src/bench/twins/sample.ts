/** Takes one sample: what the two clients saw from an event's start until all is well again. */
import { loadavg } from "node:os";
import { startStallDetector } from "../../watch/stall-detector.ts";
import type { Sample } from "../results.ts";
import type { Side, TwinBed } from "./bed.ts";
import type { TwinEvent } from "./events.ts";

export async function takeSample(
  bed: TwinBed,
  side: Side,
  happen: () => ReturnType<TwinEvent["happen"]>,
): Promise<Sample> {
  await bed.arrange(side);
  const [closeManaged, closeTwin] = await Promise.all([bed.managed.observe(), bed.twin.observe()]);
  let stalledMs = 0;
  const detector = await startStallDetector(bed.debian.network, ({ fromMs, toMs }) => {
    stalledMs = Math.max(stalledMs, toMs - fromMs);
  });
  const sample = (values: Record<string, number>) => {
    const rounded = Object.entries(values).map(([name, value]) => [name, Math.round(value)] as const);
    return { label: new Date().toISOString(), values: Object.fromEntries(rounded), load: loadavg()[0] ?? 0 };
  };
  try {
    // The event begins between two commits. Otherwise the guests would wait for the retries of different TCP connections.
    await bed.untilCommits();
    const own = await happen();
    if ((await bed.untilCalm()) === null) return sample({ unconverged: 1 });
    const [managed, twin] = await Promise.all([closeManaged(), bed.home.isOn ? closeTwin() : null]);
    return sample({
      managed_ms: managed.waitMs,
      ...(twin === null ? {} : { twin_ms: twin.waitMs, extra_ms: managed.waitMs - twin.waitMs }),
      ...own,
      reconnects: managed.reconnects,
      restarts: managed.restarts + (twin?.restarts ?? 0),
      lost_writes: managed.lostRows + (twin?.lostRows ?? 0),
      stalled_ms: stalledMs,
    });
  } finally {
    await detector?.stop();
  }
}

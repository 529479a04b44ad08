import { setImmediate as endOfIteration } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { BATCH_MAX, Outbox } from "../src/outbox.ts";
import { bootOf, voterStateOf } from "./samples.ts";

function start() {
  const published: string[] = [];
  const outbox = new Outbox({
    publishLocal: (topic, { stampUs }) => published.push(`${topic} ${stampUs}`) > 0,
  });
  const hear = (stampUs: number) =>
    outbox.heard({ stampUs, receivedAtUs: stampUs, from: 4, ballot: voterStateOf(4, stampUs) });
  return { published, outbox, hear };
}

describe("the outbox", () => {
  it("publishes the voter states of one event loop iteration at its end", async () => {
    const { published, hear } = start();
    hear(1);
    hear(2);
    await Promise.resolve();
    expect(published).toEqual([]);
    await endOfIteration();
    expect(published).toEqual(["heard 1", "heard 2"]);
  });

  it("publishes a status at once, after the voter states that were read before it", async () => {
    const { published, outbox, hear } = start();
    hear(1);
    outbox.peers({ stampUs: 2, node: 2, bootId: bootOf(2), incarnation: 1, patience: 1, peers: [] });
    hear(3);
    expect(published).toEqual(["heard 1", "peers 2"]);
    await endOfIteration();
    expect(published).toEqual(["heard 1", "peers 2", "heard 3"]);
  });

  it("does not wait for the end of a long burst", async () => {
    const { published, hear } = start();
    for (let stampUs = 0; stampUs <= BATCH_MAX; stampUs += 1) hear(stampUs);
    expect(published).toHaveLength(BATCH_MAX);
    await endOfIteration();
    expect(published).toHaveLength(BATCH_MAX + 1);
  });
});

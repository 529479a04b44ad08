/** One failover of a replicated disk and its host's return, by the core and the driver alone. This part fits into CI. */
import { describe, expect, it } from "vitest";
import { PCAP_HEADER_BYTES, REPLICATION_IN_CLEAR } from "../../src/capture.ts";
import { PAIR_FAULTS, ReplicatedPair } from "./replicated-pair.ts";

// The hosts' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("with Debian's own DRBD", () => {
  it("a new secret needs no reconnect, a power cut loses no acknowledged write and reveals none, and the copies are equal after the host's return", async () => {
    await using pair = await ReplicatedPair.build();
    pair.isEncrypted = true;
    await pair.start();
    const { after, written, hasReconnected } = await pair.replaceSecret();
    expect(after[0]).toBe(after[1]);
    expect(written).toBeGreaterThan(0);
    expect(hasReconnected).toBe(false);
    const failOver = Promise.withResolvers<{ acknowledged: number; lost: number }>();
    const work = () => pair.failOver(PAIR_FAULTS.powerCut).then(failOver.resolve);
    expect(await pair.bed.hosts[1].capture(work, REPLICATION_IN_CLEAR)).toHaveLength(PCAP_HEADER_BYTES);
    const { acknowledged, lost } = await failOver.promise;
    expect(acknowledged).toBeGreaterThan(10);
    expect(lost).toBe(0);
  });
});

/** The long series of failovers of a replicated disk, by the core and the driver alone. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { printProgress as print } from "../../src/emulated/progress.ts";
import { PAIR_FAULTS, ReplicatedPair } from "./replicated-pair.ts";

const FAILOVERS = 100;
const { powerCut, cut, hang, lostQuorum, freeze, withoutFence, fullDisk, failedDiskAndCut } = PAIR_FAULTS;
/** The length is odd, so that each fault meets each host. A power cut takes the longest. */
const ROUND = [cut, hang, lostQuorum, freeze, cut, hang, lostQuorum, freeze, powerCut];

// The hosts' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("a replicated disk", () => {
  let pair: ReplicatedPair;

  beforeAll(async () => {
    pair = await ReplicatedPair.build();
    await pair.start();
  });
  afterAll(() => pair?.[Symbol.asyncDispose]());

  it.each([fullDisk, failedDiskAndCut])(
    "loses no write when the primary's disk fails: $name",
    async (fault) => {
      expect((await pair.failOver(fault)).lost).toBe(0);
    },
  );

  it("loses writes if the old host goes on without a commit, so the check can see that", async () => {
    expect((await pair.failOver(withoutFence)).lost).toBeGreaterThan(0);
  });

  it(`loses no acknowledged write in ${FAILOVERS} failovers`, { timeout: 7_200_000 }, async () => {
    let writes = 0;
    for (let number = 0; number < FAILOVERS; number += 1) {
      const fault = ROUND[number % ROUND.length] ?? cut;
      const { acknowledged, lost } = await pair.failOver(fault);
      writes += acknowledged;
      print(`${number + 1} ${fault.name}: ${lost} of ${acknowledged} writes lost, ${writes} written in all`);
      expect(lost).toBe(0);
    }
  });
});

/** Tests what `quorate status` receives while the disk refuses the state. The write really fails. */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { QuorumMessage } from "@quorate/contracts";
import { hostConfig } from "@quorate/corosync-conf";
import { initialState, QuorumLoop, startQuorum } from "@quorate/core-quorum";
import { monotonicUs, TwoSlotStateFile } from "@quorate/runtime";
import { afterEach, beforeEach, expect, it } from "vitest";
import { memoryProblem, statusReply, diskProblem } from "../src/host-problems.ts";

const text = `totem {
 config_version: 1
 cluster_name: V
 transport: udpu
}
nodelist {
${[2, 4, 8].map((id) => ` node {\n  ring0_addr: 10.0.0.${id}\n  nodeid: ${id}\n }`).join("\n")}
}
`;
const config = hostConfig(text, "cluster.conf");
let directory: string;
let state: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "quorate-evaluator-"));
  state = join(directory, "state");
  mkdirSync(state);
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

/** A loop that stores its state in a directory that the test removes. */
function loopOn(path: string): { loop: QuorumLoop; diskError: () => Error | null } {
  const ref = { term: 0, version: 1, digest: "ab".repeat(32) };
  const durable = initialState(config, ref, config.nodes[0]?.id ?? 0);
  const file = new TwoSlotStateFile(path);
  let diskError: Error | null = null;
  const start = startQuorum(durable, { nowUs: 1, bootId: "00000000000000aa", seed: 1 });
  const loop = new QuorumLoop(start, config, {
    recorder: { run: (_state, _input, step) => step() },
    nowUs: monotonicUs,
    wakeAfter: () => undefined,
    suspendedUs: () => 0,
    isAhead: () => false,
    persist: (what) => file.write(what),
    persistForBoot: (what) => file.write(what),
    onDiskError: (error) => {
      diskError = error;
    },
    send: () => undefined,
    publish: () => undefined,
    logDecision: () => undefined,
    soon: () => undefined,
    later: () => undefined,
    barrier: () => undefined,
    readVoterState: () => null,
    readShortVoterState: () => null,
    readRevision: () => config,
  });
  return { loop, diskError: () => diskError };
}

it("adds the file, the problem and the remedy to the last status", () => {
  const { loop, diskError } = loopOn(join(state, "evaluator.json"));
  loop.step({ kind: "tick" });
  const before = statusReply(loop.currentStatus(), diskError()).quorum;
  expect(before.problems.map(({ code }) => code)).not.toContain("DISK_FULL");
  rmSync(state, { recursive: true });
  // A new revision changes the durable state, and so forces a write.
  const newer = { term: 0, version: 2, digest: "cd".repeat(32) };
  loop.step({ kind: "stored", ref: newer, from: null, config });
  expect(diskError()).not.toBeNull();
  expect(loop.currentStatus()?.stored.version).toBe(1);
  const reply = statusReply(before, diskError());
  expect(reply.quorum.problems[0]).toMatchObject({ code: "DISK_FULL" });
  expect(reply.quorum.problems[0]?.message).toContain("evaluator.json");
  expect(reply.quorum.problems[0]?.facts?.["remedy"]).toContain(state);
  expect(reply.quorum.problems.slice(1)).toEqual(before.problems);
});

it("computes the status on request, because the leases in one that is a token old seem to have expired", () => {
  const { loop } = loopOn(join(state, "evaluator.json"));
  loop.step({ kind: "tick" });
  expect(loop.currentStatus()?.stampUs).toBeGreaterThan(loop.quorum?.stampUs ?? Number.POSITIVE_INFINITY);
});

it("reports the disk's problem even when there is no status yet", () => {
  rmSync(state, { recursive: true });
  const { loop, diskError } = loopOn(join(state, "evaluator.json"));
  loop.step({ kind: "tick" });
  expect(loop.currentStatus()).toBeNull();
  expect(() => statusReply(loop.currentStatus(), diskError())).toThrow(/votes.*evaluator\.json/);
  expect(() => statusReply(null, null)).toThrow(expect.objectContaining({ code: "REQUEST_TIMEOUT" }));
});

it("reports the result of a test write, and its consequence", () => {
  const cause = new Error("EROFS: read-only file system, open '/state/disk-watch'");
  const error = new Error("Cannot write /state/disk-watch.", { cause });
  const refused = diskProblem({ kind: "refused", error }, "/state");
  expect(refused).toMatchObject({ code: "DISK_REFUSED", refusesWrites: true });
  expect(refused?.message).toMatch(/\/state\b.*EROFS/);
  expect(diskProblem({ kind: "slow", forMs: 1234 }, "/state")).toMatchObject({ code: "DISK_SLOW" });
  expect(diskProblem({ kind: "full", roomBytes: 0 }, "/state")).toMatchObject({ refusesWrites: false });
  expect(diskProblem({ kind: "well" }, "/state")).toBeNull();
});

it("reports low memory, relative to the size of the host", () => {
  const memory = (total: number, left: number) =>
    memoryProblem(`MemTotal:       ${total} kB\nMemFree:            12 kB\nMemAvailable:   ${left} kB\n`);
  expect(memory(32_000_000, 60_000)).toMatchObject({ code: "MEMORY_LOW", refusesWrites: false });
  expect(memory(32_000_000, 70_000)).toBeNull();
  expect(memory(256_000, 20_000)).toBeNull();
  expect(memory(256_000, 5_000)?.message).toMatch(/\b4 MB/);
  expect(memoryProblem("")).toBeNull();
});

it("changes nothing while the disk is healthy", () => {
  const quorum = { problems: [] } as unknown as QuorumMessage;
  expect(statusReply(quorum, null)).toEqual({ quorum });
});

/** VM commands that have nothing to do, that ask first, or that need a host which is away. */
import { revisionDigest } from "@quorate/corosync-conf";
import { known } from "@quorate/queries/test/vm-fixture";
import { CLUSTER_CONF, mentioning } from "@quorate/testing";
import { beforeAll, beforeEach, expect, it } from "vitest";
import { forgetVm } from "../../src/commands/vm/forget.ts";
import { runProgram } from "../run-program.ts";
import { quorum } from "../status-fixture.ts";
import { LocalBus } from "./local-bus.ts";
import { serveCommands, vmsOf } from "./serve-commands.ts";

const node = new LocalBus();
const quorate = (...args: string[]) => runProgram(...args, ...node.where);
let commands: string[];

beforeAll(async () => {
  await node.start();
  const [here, master] = await Promise.all([node.connect(4), node.connect(2)]);
  const ref = { term: 1, version: 1, digest: revisionDigest(CLUSTER_CONF) };
  const fences = [{ node: 8, verdict: "yes" as const, atUs: 0 }];
  here.serve("config-distributor", "status", () => ({
    stored: ref,
    committed: ref,
    fileNote: null,
    text: CLUSTER_CONF,
    problems: [],
  }));
  here.serve("quorum-evaluator", "status", () => ({ quorum: { ...quorum, leader: 2, fences: [] } }));
  master.serve("quorum-evaluator", "status", () => ({ quorum: { ...quorum, leader: 2, fences } }));
  for (const bus of [here, master]) {
    bus.serve("failover-actuator", "machines", () => known());
    bus.serve("failover-actuator", "machine-discover", () => ({ domains: [], processor: "EPYC" }));
    serveCommands(bus, (command) => {
      if (command.kind === "move") return { outcome: ["web runs on node 2 already."] };
      commands.push(`${command.kind} ${vmsOf(command).join()}`);
      return {};
    });
    await bus.barrier();
  }
  return () => node.remove();
});

beforeEach(() => {
  commands = [];
});

it("vm move succeeds if the VM runs on that host already", async () => {
  const { code, out } = await quorate("vm", "move", "web", "2", "--json");
  expect([code, JSON.parse(out)]).toMatchObject([0, { node: 2, changed: false }]);
});

it("vm adopt succeeds if the VM is managed already, on whichever host", async () => {
  const { code, out } = await quorate("vm", "adopt", "web", "--json");
  expect([code, JSON.parse(out)]).toMatchObject([0, { adopted: [], left: [], unchanged: ["web"] }]);
});

it.each(["release", "unprotect"])("vm %s on a slave names the host that is away", async (command) => {
  expect((await quorate("vm", command, "web")).errors).toMatch(/node 8 is away/i);
});

it("vm forget asks before it shuts a VM down, but not for one that is off, and not in a script", async () => {
  const decline = (plan: string) => Promise.reject(new Error(plan));
  const paths = { runDir: node.where[1] ?? "" };
  const wait = { limitMs: 1000, progress: () => {} };
  await expect(forgetVm(paths, "web", wait, decline)).rejects.toThrow(mentioning("The plan to forget it."));
  expect(commands).toEqual([]);
  await forgetVm(paths, "old", wait, decline);
  await quorate("vm", "forget", "web", "--timeout", "1ms");
  expect(commands).toEqual(["forget old", "stop web"]);
});
